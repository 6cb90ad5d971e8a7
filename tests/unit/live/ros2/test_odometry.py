"""Live odometry gives the same steps as a recording of the same messages."""

from __future__ import annotations

from collections import Counter
from itertools import accumulate

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl.live.ros2.odometry import RATE_SAMPLES, PoseSteps, TwistSteps
from dgorl.logs.bags.poses import Poses, displacements
from dgorl.logs.text import Row, Twist, twists_to_odometry

START = 1_700_000_000_000_000_000
MS = 1_000_000


def poses(stamps: list[int]) -> list[tuple[int, float, float, float]]:
    return [(stamp, 0.01 * k, 0.001 * k * k, 0.02 * k) for k, stamp in enumerate(stamps)]


def as_poses(rows: list[tuple[int, float, float, float]]) -> Poses:
    result = Poses()
    for stamp, *values in rows:
        result.stamps.append(stamp)
        result.values.extend(values)
    return result


@pytest.mark.parametrize(("period", "even"), [(4, False), (20, False), (20, True)])
@settings(max_examples=25)
@given(jitter=st.lists(st.integers(0, MS), min_size=RATE_SAMPLES, max_size=40), batch_size=st.integers(1, 7))
def test_steps_match_those_of_a_recording(period: int, even: bool, jitter: list[int], batch_size: int) -> None:
    rows = poses(list(accumulate((period * MS + j for j in jitter), initial=START)))
    whole = list(displacements("r1", as_poses(rows), Counter(), even=even))
    live, result = PoseSteps("r1", Counter(), always_sum=even), []
    for k in range(0, len(rows), batch_size):
        result += live.consume(as_poses(rows[k : k + batch_size]))
    assert result == whole


def test_late_and_repeated_poses_are_skipped() -> None:
    rows = poses([START + 20 * MS * k for k in range(20)])
    skipped: Counter[str] = Counter()
    live = PoseSteps("r1", skipped, always_sum=False)
    result = list(live.consume(as_poses([*rows[:15], rows[3], rows[14], *rows[15:]])))
    assert result == list(displacements("r1", as_poses(rows), Counter(), even=False))
    assert sum(skipped.values()) == 2


def test_a_twist_is_held_until_the_next_one() -> None:
    rows = [Twist(Row("odom", k + 1, ("v",), []), 0.05 * k, 0.1 * k, 0.2) for k in range(10)]
    live = TwistSteps("r1")
    result = [step for twist in rows for step in live.consume([twist])]
    assert result == list(twists_to_odometry("r1", rows))
