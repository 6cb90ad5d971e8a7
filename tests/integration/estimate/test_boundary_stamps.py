"""Measurements exactly on an odometry or epoch boundary give the same estimate for any schedule of updates."""

from collections import deque
from collections.abc import Sequence

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import Bearing, Configuration, Localizer, Odometry, Range, RelativePose, Team
from dgorl.measurements import WORLD, Measurement, known_at
from tests.support.driven import exact_values
from tests.support.sweeps import slow

pytestmark = pytest.mark.long

ROBOTS = ("r1", "r2", "r3")
END = 22.0
CONTIGUOUS_S = 1e-6
"""Odometry intervals that are closer in time than this [s] count as contiguous."""

Discontinuity = tuple[float, str]
"""An odometry discontinuity: its time, and either ``epoch`` or the length of a gap [s]."""


def odometry(robot: str, step: float, discontinuities: Sequence[Discontinuity]) -> list[Odometry]:
    """Return a robot's odometry in intervals of ``step`` [s], split at the discontinuities."""
    rows, epoch, at, k = [], 0, 0.0, 0
    waiting = deque(sorted(discontinuities))
    while at < END:
        if waiting and at >= waiting[0][0]:
            _, kind = waiting.popleft()
            epoch += kind == "epoch"
            at += 0.0 if kind == "epoch" else float(kind)
            continue
        k += 1
        end = min(k * step, waiting[0][0] if waiting else END, END)
        if end > at:
            rows.append(Odometry(robot, at, end, 0.5, 0.3 * (1 + ROBOTS.index(robot)), epoch))
            at = end
    return rows


def link_measurements(stamps: Sequence[float]) -> list[Measurement]:
    """Return ranges and bearings between all robots at each timestamp, as if no robot moved."""
    result: list[Measurement] = []
    for k, (i, j) in enumerate(((0, 1), (1, 2), (2, 0))):
        for stamp in stamps:
            result.append(Range(ROBOTS[i], ROBOTS[j], stamp, 4.0 + 0.1 * np.sin(stamp + k), 0.1))
            result.append(Bearing(ROBOTS[i], ROBOTS[j], stamp, float(np.cos(stamp + k)), 0.3))
    return result


def starts() -> list[Measurement]:
    cov = (0.01, 0.0, 0.0, 0.01, 0.0, 0.01)
    return [RelativePose(WORLD, r, 0.0, 4.0 * k, float(k % 2), 0.5 * k, cov, True) for k, r in enumerate(ROBOTS)]


def final_estimates(measurements: Sequence[Measurement], times: Sequence[float], configuration: Configuration) -> dict:
    """Update at each of ``times`` with the measurements available then, and return every robot's last estimate."""
    team = Team(configuration)
    waiting = deque(sorted(measurements, key=known_at))
    for now in times:
        while waiting and known_at(waiting[0]) <= now:
            team.add(waiting.popleft())
        state = team.update(now)
    return {robot: exact_values(team.view(robot, state, now)) for robot in ROBOTS}


def assert_independent_of_updates(
    discontinuities: dict[str, list[Discontinuity]], step: float, times: list[float], shift: float, window: float
) -> None:
    """Assert that updating at ``times`` with reversed input gives the same final estimate as a single update.

    The links are measured ``shift`` seconds after each boundary of an odometry interval.
    """
    rows = [row for robot in ROBOTS for row in odometry(robot, step, discontinuities.get(robot, ()))]
    boundaries = {at + shift for row in rows for at in (row.start, row.end)} | {float(k) for k in range(1, int(END), 2)}
    measurements = [*starts(), *rows, *link_measurements(sorted(s for s in boundaries if s > 0))]
    now = END + 0.5
    configuration = Configuration(window=window)
    expected = final_estimates(measurements, [now], configuration)
    assert final_estimates(measurements[::-1], [*sorted(times), now], configuration) == expected


event_times = st.sampled_from([5.0, 7.5, 8.25, 10.0, 11.3, 12.5, 15.0, 16.0])
events = st.tuples(event_times, st.sampled_from(["epoch", "0.4", "1.0", "2.5", "6.0", "7.5"]))


@pytest.mark.slow
@settings(deadline=None, max_examples=6)
@given(
    discontinuities=st.dictionaries(st.sampled_from(ROBOTS), st.lists(events, max_size=3, unique_by=lambda b: b[0])),
    step=st.sampled_from([0.5, 0.25, 1.0, 0.7]),
    times=st.lists(st.one_of(event_times, st.sampled_from([5.5, 8.0, 11.5, 13.0, 16.5, 20.0, 21.3])), max_size=6),
    shift=st.sampled_from([0.0, 0.0, 0.0, CONTIGUOUS_S / 2, -CONTIGUOUS_S / 2]),
    window=st.sampled_from([5.0, 10.0]),
)
def test_estimate_does_not_depend_on_earlier_update_times(discontinuities, step, times, shift, window) -> None:
    assert_independent_of_updates(discontinuities, step, times, shift, window)


@pytest.mark.slow
@pytest.mark.parametrize("at", [10.0, 11.3, *slow(12.5)])
@pytest.mark.parametrize("shift", [0.0, -CONTIGUOUS_S / 2])
def test_measurement_at_the_start_of_an_epoch_belongs_to_the_new_epoch(at: float, shift: float) -> None:
    """This also holds if an update ran before the new epoch was known."""
    times = [at, at + 0.1, 14.0, 17.0]
    assert_independent_of_updates({"r2": [(at, "epoch")]}, 0.5, times, shift, 10.0)


def test_localizer_estimate_does_not_depend_on_earlier_update_times() -> None:
    rows = [row for robot in ROBOTS for row in odometry(robot, 0.5, [(10.0, "epoch")] if robot == "r2" else [])]
    measurements = [*starts(), *rows, *link_measurements([k / 2 for k in range(1, 40)])]
    result = []
    for times in ([20.5], [10.0, 10.1, 10.5, 20.5]):
        localizer = Localizer("r1", Configuration(window=10.0))
        waiting = deque(sorted(measurements, key=known_at))
        for now in times:
            while waiting and known_at(waiting[0]) <= now:
                localizer.add(waiting.popleft())
            estimate = localizer.update(now)
        result.append(exact_values(estimate))
    assert result[0] == result[1]
