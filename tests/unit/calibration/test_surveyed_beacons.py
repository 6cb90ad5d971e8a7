"""The surveyed positions of beacons serve as their ground truth."""

from math import cos, dist, sin
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from dgorl.errors import LogError
from dgorl.logs.log import Log
from dgorl.measurements import Range
from dgorl.tools.calibration.recording import fit_recording

ANCHORS = {"a1": (0.0, 0.0, 2.4), "a2": (12.0, 0.0, 2.4), "a3": (12.0, 9.0, 2.4), "a4": (0.0, 9.0, 2.4)}
SCALE, OFFSET = 1.02, -0.3


def log_with(beacons: dict[str, Any]) -> Log:
    truth = np.array([(k / 2, 6 + 4 * cos(k / 8), 4.5 + 3 * sin(k / 6), 0.0) for k in range(100)])
    noise = np.random.default_rng(0)
    ranges = tuple(
        Range("bob", name, t, (dist(at, (x, y, 1.2)) - OFFSET) / SCALE + noise.uniform(-0.01, 0.01))
        for t, x, y, _ in truth.tolist()
        for name, at in ANCHORS.items()
    )
    settings = {"beacons": beacons, "odometry": {"bob": "none"}, "antennas": {"bob": [0, 0, 1.2]}}
    return Log(Path("log"), (), ranges, {"bob": truth}, configuration=settings)


@pytest.mark.parametrize(
    ("changes", "rows", "note"),
    [
        ({}, 400, ""),
        ({"a3": (3.0, 9.0, 2.4)}, 300, "The positions of a3 are not used"),
        ({"a3": None}, 300, "neither ground truth nor a position under `beacons` for a3"),
    ],
)
def test_ranges_to_anchors_are_fitted(changes: dict[str, Any], rows: int, note: str) -> None:
    fit = fit_recording(log_with(ANCHORS | changes))[0]
    assert (fit.section, fit.rows) == ("ranging", rows)
    assert (fit.values["scale"].value, fit.values["offset"].value) == pytest.approx((SCALE, OFFSET), abs=0.01)
    assert note in " ".join(fit.notes)


def test_anchors_in_another_frame_are_named_as_the_reason() -> None:
    with pytest.raises(LogError, match=r"a1, a2, a3, a4 are not used.*same frame"):
        fit_recording(log_with({name: (x + 30, y, z) for name, (x, y, z) in ANCHORS.items()}))
