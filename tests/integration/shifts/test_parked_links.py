"""While everybody stands, no bearing becomes more certain, and the odds of the hypotheses stay as they are."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Range, Status
from tests.support.driven import estimates_of, is_accurate
from tests.support.errands import circles, errand_log, rest

FIXED = {"motion": {"heading_per_second": 1e-5, "position_per_second": 1e-5}}
"""Without noise at rest, nothing hides a gain of certainty."""


def test_no_bearing_becomes_more_certain_during_a_break():
    log = errand_log([[circles(k, 30), rest(140)] for k in range(3)])
    early, late = estimates_of(log, [40.0, 170.0], **FIXED)
    for name, peer in late.items():
        assert peer.status is Status.TRACKED
        assert peer.bearing_sigma > 0.98 * early[name].bearing_sigma
        assert (
            np.linalg.eigvalsh(peer.covariance[:2, :2])[0] > 0.8 * np.linalg.eigvalsh(early[name].covariance[:2, :2])[0]
        )


def test_an_obstacle_between_parked_robots_may_stay():
    log = errand_log([[circles(k, 30), rest(140)] for k in range(3)])
    blocked = {m for m in log.measurements if isinstance(m, Range) and m.peer == "r2" and m.stamp > 29.0}
    log = replace(
        log, measurements=tuple(replace(m, range=m.range + 0.5) if m in blocked else m for m in log.measurements)
    )
    (estimate,) = estimates_of(log, [170.0])
    assert estimate["r2"].status is Status.TRACKED
    assert is_accurate(log, estimate, "r2", 0.25)


@pytest.mark.long
def test_a_break_does_not_decide_a_flip_ambiguity():
    log = errand_log([[(12, 0.3 + 0.1 * k, 0.0), rest(130)] for k in range(3)])
    early, late = (each["r2"] for each in estimates_of(log, [25.0, 140.0]))
    assert late.status is Status.AMBIGUOUS
    assert late.probability == pytest.approx(early.probability, abs=0.1)
