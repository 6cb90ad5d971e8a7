"""Trajectory segments when odometry has gaps or jumps, or when old odometry is discarded."""

from random import Random

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl import Displacement, Odometry, _core
from dgorl.estimator.store.segments import Trajectory, motion_values
from tests.unit.core.test_segments import MOTION, trajectory_of

LIMITS = motion_values(MOTION)


@pytest.mark.parametrize("gap", [0.5, 1.0])
def test_short_gaps_are_bridged(gap: float) -> None:
    segment = trajectory_of([Odometry("r1", 0, 1, 0.5, 0.0), Odometry("r1", 1 + gap, 2 + gap, 0.5, 0.0)]).segments[0]
    delta, _ = _core.odometry([segment], [2], [int(2 * (1 + gap))])
    assert _core.chain(np.zeros(3), delta)[-1][0] == pytest.approx(0.5 * gap, rel=0.04)  # A turn would shorten it.
    assert _core.chain(np.zeros(3), delta)[-1] == pytest.approx(_core.unknown_motion((0.5, 0, 0), gap, LIMITS)[0])


@given(st.floats(0.01, 60.0), st.randoms())
def test_a_gap_ends_the_segment_in_any_arrival_order(gap: float, rng: Random) -> None:
    """The motion during a gap is unknown, so a new segment begins after it until late rows fill the gap."""
    before = [Odometry("r1", k / 4, (k + 1) / 4, 0.5, 0.1) for k in range(9)]
    after = [Odometry("r1", 2.25 + gap + k / 4, 2.5 + gap + k / 4, 0.5, 0.1) for k in range(9)]
    rows = [*before, *after]
    rng.shuffle(rows)
    trajectory = Trajectory("r1", MOTION)
    for row in rows:
        trajectory.add([row])
    begins = [0.0] if 2.25 + gap - 2.25 <= 1.0 else [0.0, 2.25 + gap]
    assert [segment.key.begin for segment in trajectory.segments] == begins
    trajectory.add([Odometry("r1", 2.25, 2.25 + gap, 0.5, 0.1)])
    assert [segment.key.begin for segment in trajectory.segments] == [0.0]


@given(st.integers(3, 20), st.booleans(), st.randoms())
def test_a_jump_ends_the_segment_in_any_arrival_order(at: int, turns: bool, rng: Random) -> None:
    """An encoder reset or a spike of the turn rate far exceeds the limits of 2 m/s and 1 rad/s."""
    rows: list[Odometry | Displacement] = [Odometry("r1", k / 10, (k + 1) / 10, 1.0, 0.2) for k in range(25)]
    span = at / 10, (at + 1) / 10
    rows[at] = Odometry("r1", *span, 1.0, -25.0) if turns else Displacement("r1", *span, -7.0, 0.4, 0.0)
    rng.shuffle(rows)
    trajectory = Trajectory("r1", MOTION)
    for row in rows:
        trajectory.add([row])
    assert trajectory.jumps == 1
    assert [(t.key.begin, t.end) for t in trajectory.segments] == [(0.0, at / 10), ((at + 1) / 10, 2.5)]


def test_rows_with_bunched_timestamps_are_not_jumps() -> None:
    """A 0.1 s row with timestamps 2 ms apart only appears fast. An extra 2π of heading is not a jump either."""
    rows = [Displacement("r1", 0.0, 0.1, 0.2, 0.0, 0.0), Displacement("r1", 0.1, 0.102, 0.2, 0.0, 0.0)]
    rows.append(Displacement("r1", 0.102, 0.3, 0.2, 0.0, 2 * np.pi + 0.1))
    trajectory = Trajectory("r1", MOTION)
    trajectory.add(rows)
    assert (len(trajectory.segments), trajectory.jumps) == (1, 0)


@pytest.mark.parametrize("gap", [1.5, 7.0])
def test_a_gap_is_detected_after_all_earlier_odometry_is_discarded(gap: float) -> None:
    """A fully discarded segment is rebuilt empty, and the rows after the gap must not extend it."""
    rows = [Odometry("r1", k / 4, (k + 1) / 4, 0.5, 0.1) for k in range(20)]
    later = [Odometry("r1", 5.0 + gap + k / 4, 5.25 + gap + k / 4, 0.5, 0.1) for k in range(8)]
    trajectory = Trajectory("r1", MOTION)
    trajectory.add(rows)
    trajectory.forget(12)
    trajectory.add([*later[:3], *later[4:]])
    assert trajectory.add([later[3]]) == -np.inf
    assert [segment.key.begin for segment in trajectory.segments if segment.core.covered_until(99.0) > 5.0] == [
        5.0 + gap
    ]


def test_discarding_near_a_jump_keeps_the_rows_needed_to_rebuild() -> None:
    rows: list[Odometry | Displacement] = [Odometry("r1", k / 4, (k + 1) / 4, 0.5, 0.1) for k in range(40)]
    rows[20] = Displacement("r1", 5.0, 5.25, 0.0, -9.0, 0.0)
    whole = Trajectory("r1", MOTION)
    whole.add(rows)
    for before in range(8, 14):
        cut = Trajectory("r1", MOTION)
        cut.add(rows[:30])
        cut.forget(before)
        cut.add([*rows[30:36], *rows[37:]])
        assert cut.add([rows[36]]) == -np.inf
        assert cut.segments[-1].key == whole.segments[-1].key
        span = [cut.segments[-1].core.first], [19]
        found, expected = (_core.odometry([trajectory.segments[-1].core], *span) for trajectory in (cut, whole))
        np.testing.assert_array_equal(found[0], expected[0])
    only = Trajectory("r1", MOTION)
    only.add(rows[20:21])
    only.forget(12)
    assert only.segments == []


def test_a_rebuild_after_discarding_gives_the_same_keyframes() -> None:
    """A late odometry measurement makes the trajectory rebuild its segments from the measurements that it kept."""
    rows = [Odometry("r1", k / 4, (k + 1) / 4, 0.5, 0.1 * k) for k in range(40)]
    whole, cut = Trajectory("r1", MOTION), Trajectory("r1", MOTION)
    whole.add(rows)
    assert cut.add(rows[:30]) == 0.0  # The start of the segment.
    cut.forget(8)
    assert cut.add(rows[31:]) == np.inf
    assert cut.add([rows[30]]) == -np.inf
    (a,), (b,) = whole.segments, cut.segments
    assert a.key == b.key
    assert b.core.first == 8
    for expected, found in zip(_core.odometry([a.core], [8], [20]), _core.odometry([b.core], [8], [20]), strict=True):
        np.testing.assert_array_equal(found, expected)


def test_discarding_keeps_a_long_row_that_spans_shorter_ones() -> None:
    rows = [Odometry("r1", 0.0, 9.0, 0.5, 0.1), *(Odometry("r1", k, k + 0.5, 0.4, 0.0) for k in range(1, 8))]
    trajectory = Trajectory("r1", MOTION)
    trajectory.add(rows)
    trajectory.forget(16)
    trajectory.add([Odometry("r1", 9.0, 10.0, 0.5, 0.1)])
    expected = _core.odometry([trajectory.segments[0].core], [16], [18])
    assert trajectory.add([Odometry("r1", 8.5, 8.75, 0.4, 0.0)]) == -np.inf  # Redundant, but triggers a rebuild.
    for known, found in zip(expected, _core.odometry([trajectory.segments[0].core], [16], [18]), strict=True):
        np.testing.assert_allclose(found, known, rtol=1e-12)


@pytest.mark.parametrize("cut", [16, 17, 18])
def test_discarding_inside_a_bridged_gap_keeps_the_rows_needed_to_rebuild(cut: int) -> None:
    rows = [Odometry("r1", k / 4, (k + 1) / 4, 0.5, 0.1) for k in (*range(33), *range(37, 57))]
    whole, part = Trajectory("r1", MOTION), Trajectory("r1", MOTION)
    whole.add(rows)
    part.add(rows[:-2])
    part.forget(cut)
    part.add(rows[-1:])
    assert part.add(rows[-2:-1]) == -np.inf
    (a,), (b,) = whole.segments, part.segments
    assert (a.key, a.core.last) == (b.key, b.core.last)
    span = [b.core.first], [b.core.last]
    for expected, found in zip(_core.odometry([a.core], *span), _core.odometry([b.core], *span), strict=True):
        np.testing.assert_array_equal(found, expected)
