"""The status and the hypotheses of a tag."""

import numpy as np
import pytest

from dgorl import Configuration, Range, ReasonCode, Status
from dgorl.estimator.optimization.graph.propagation import Relative, TagState
from dgorl.estimator.output.tags import estimate_tag, explain_unfound_tags
from dgorl.estimator.output.tuning import OUTPUT
from tests.support.steps import driving, step_with

COVERED = 1.0 - OUTPUT.missed_mode_probability


def seen_at(x, y, sigma):
    return Relative(np.array([x, y, 0.0]), sigma**2 * np.eye(3), sigma**2 * np.eye(3))


def estimate(relative, shares, *, is_confirmed=True):
    modes = [(share, 0.0, 0.0) for share in shares]
    tag = TagState("t1", 9.0, 2, is_confirmed=is_confirmed, is_contradicted=False, can_flip=True, modes=modes)
    return estimate_tag(tag, relative, "r1", (0.0, 0.0, 0.0), Configuration(), 10.0)[0]


def test_an_unconfirmed_tag_leaves_some_probability_for_a_missed_mode():
    found = estimate([seen_at(3.0, 1.0, 0.1)], [1.0], is_confirmed=False)
    assert (found.status, found.reason_code) == (Status.AMBIGUOUS, ReasonCode.UNCONFIRMED)
    assert [each.probability for each in found.hypotheses] == [found.probability] == [COVERED]


def test_a_tag_with_a_mirror_image_has_the_position_of_its_likelier_mode():
    found = estimate([seen_at(3.0, 1.6, 4.0), seen_at(3.0, 4.0, 0.1), seen_at(3.0, -4.0, 0.1)], [1.0, 0.7, 0.3])
    assert (found.status, found.reason_code) == (Status.AMBIGUOUS, ReasonCode.FLIP_AMBIGUITY)
    assert (*found.pose[:2], found.probability) == pytest.approx((3.0, 4.0, 0.7 * COVERED))
    assert [each.probability for each in found.hypotheses] == pytest.approx([0.7 * COVERED, 0.3 * COVERED])


def test_a_tag_without_a_position_has_the_age_of_its_last_measurement():
    ranges = [Range("r1", "t1", stamp, 3.0 + stamp / 10) for stamp in (8.0, 9.5)]
    view = step_with([*driving("r1", 0.0, 10.0), *ranges], 10.0, odometry={"t1": "none"}).view
    status, reason, age = explain_unfound_tags(view, {"t1"}, "r1", 10.0)["t1"]
    assert (status, reason.code, age) == (Status.AMBIGUOUS, ReasonCode.ONE_ANTENNA, 0.5)
