"""A run warns of a faulty robot only if the suspicion was not cleared."""

import numpy as np
import pytest

from dgorl import ReasonCode, Status
from dgorl.tools.evaluation.records import PairRecord
from dgorl.tools.evaluation.suspicions import describe_suspicions, find_suspicions

STATES = {
    "t": (Status.TRACKED, ReasonCode.NONE),
    "s": (Status.UNOBSERVABLE, ReasonCode.SUSPECTED),
    "x": (Status.AMBIGUOUS, ReasonCode.INCONSISTENT),
    "a": (Status.AMBIGUOUS, ReasonCode.SEVERAL_HYPOTHESES),
}


@pytest.mark.parametrize(
    ("states", "jumps", "faulty"),
    [
        ("tsstt", "00000", {}),
        ("tsstt", "00011", {"r2": 1.0}),
        ("tsxtt", "00000", {"r2": 1.0}),
        ("tssat", "00000", {"r2": 1.0}),
        ("tstts", "00000", {"r2": 4.0}),
    ],
    ids=["cleared", "relocalized", "excluded", "searched again", "open at the end"],
)
def test_only_a_cleared_suspicion_is_omitted(states: str, jumps: str, faulty: dict[str, float]) -> None:
    status, codes = zip(*map(STATES.get, states), strict=True)
    poses, zeros, texts = np.zeros((5, 3)), np.zeros(5), ("contradiction: r2 is set aside",) * 5
    rows = np.arange(5.0), poses, np.zeros((5, 3, 3)), status, zeros, zeros, texts, texts, poses
    record = PairRecord("r1", "r2", *rows, reason_code=codes, jumps=tuple(map(int, jumps)))
    assert find_suspicions([record]) == {"r2": 1.0}
    assert find_suspicions([record], with_cleared=False) == faulty


def test_a_beacon_has_no_odometry_to_blame() -> None:
    assert [each.what for each in describe_suspicions({"b1": 7.0, "r2": 3.0}, ["b1"])] == [
        "the measurements contradicted the odometry of r2 (first at t = 3.0 s)",
        "the measurements contradicted the fixed position of b1 (first at t = 7.0 s)",
    ]
