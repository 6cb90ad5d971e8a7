"""A robot is merged while stationary, with an unknown heading, and then starts moving."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl.localizer import Team
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Start, start_priors
from dgorl.replay import replay
from dgorl.tools.evaluation.metrics import position_error, position_nees
from dgorl.tools.evaluation.records import PairRecord, collect
from tests.support.driven import PERIOD, log_of, walks
from tests.support.sweeps import slow

pytestmark = pytest.mark.long

MOVES_AT_S = 62.0
"""The time [s] at which the robot starts moving."""


def delayed_start_log(seed: int, robots: int, index: int, others_stop: bool) -> Log:
    """Return a log in which robot ``index`` is stationary, drives straight for 12 s, and then wanders.

    With ``others_stop``, the other robots are stationary during those 12 s.
    """
    starts, twists = walks(np.array([[0.0, 0.0], [9.0, 0.0], [4.0, 8.0]])[:robots], 210, radius=3.0, seed=seed)
    first_step = round(MOVES_AT_S / PERIOD)
    if others_stop:
        twists[first_step : first_step + 24] = 0.0
    twists[:first_step, index], twists[first_step : first_step + 24, index] = (0.0, 0.0), (0.4, 0.0)
    return log_of(starts, twists, seed=seed)


def assert_never_wrong(log: Log, exempt: str = "") -> list[PairRecord]:
    """Assert that no located pose is wrong, and that every ego except ``exempt`` eventually locates its peers."""
    pairs = list(collect(replay(log, log.settings({"period": 1.0}), initial="unknown"), log.truth).between_robots())
    for pair in pairs:
        wrong = pair.located & (position_nees(pair) > 25.0) & (np.hypot(*position_error(pair).T) > 2.0)
        assert not wrong.any(), (pair.ego, pair.t[wrong])
        assert pair.ego == exempt or pair.located[pair.t > MOVES_AT_S + 25.0].any()
        assert not any(reason.startswith("inconsistent") for reason in pair.reason)
    return pairs


@pytest.mark.slow
@pytest.mark.parametrize("others_stop", [True, False])
@pytest.mark.parametrize(("robots", "index"), [(2, 0), (3, 0), *slow((2, 1))])
def test_robot_is_not_located_on_a_wrong_path(robots: int, index: int, others_stop: bool) -> None:
    seed = 0
    assert_never_wrong(delayed_start_log(seed, robots, index, others_stop))


def test_heading_search_starts_with_the_first_step() -> None:
    starts, twists = walks(np.array([[0.0, 0.0], [9.0, 0.0], [4.0, 8.0]]), 130, radius=3.0, seed=0)
    twists[: round(MOVES_AT_S / PERIOD), 2], twists[round(MOVES_AT_S / PERIOD) :, 2] = (0.0, 0.0), (0.25, 0.0)
    team = Team()
    for measurement in log_of(starts, twists, seed=0).measurements:
        team.add(measurement)
    assert not team.update(MOVES_AT_S + PERIOD).hypothesis_sets
    (track,) = team.checkpoint.tracks
    runs = (track.run(team.history.view, (), now) for now in (MOVES_AT_S, MOVES_AT_S + PERIOD))
    before, after = (run.core.odometry_noise()[0] for run in runs)
    assert len(after) >= min(len(before) + 7, 24)


@pytest.mark.parametrize("index", [0, *slow(2)])
@pytest.mark.parametrize("second_prior_at", [52.0, *slow(40.0, 82.0)])
def test_late_known_pose_of_a_stationary_robot_does_not_rotate_the_team(index: int, second_prior_at: float) -> None:
    seed = 0
    starts, twists = walks(np.array([[0.0, 0.0], [9.0, 0.0], [4.0, 8.0]]), 210, radius=3.0, seed=seed)
    twists[:, index] = 0.0
    log = log_of(starts, twists, seed=seed)
    known_poses = {
        name: Start(t, tuple(log.truth[name][round(t / PERIOD), 1:]))
        for name, t in ((f"r{index + 1}", 40.0), ("r2", second_prior_at))
    }
    assert_never_wrong(
        replace(log, measurements=(*log.measurements, *start_priors(known_poses))),
        exempt=f"r{index + 1}" if second_prior_at > 75.0 else "",
    )


def with_jitter(log: Log, seed: int) -> Log:
    """Return the log with a few tenths of a millimeter of noise on the odometry of stationary robots."""
    rng = np.random.default_rng(seed)
    stationary = [m for m in log.measurements if isinstance(m, Displacement) and not m.dx]
    moved = {m: replace(m, dx=rng.normal(0.0, 3e-4), dtheta=rng.normal(0.0, 3e-4)) for m in stationary}
    return replace(log, measurements=tuple(moved.get(m, m) for m in log.measurements))


@pytest.mark.slow
@pytest.mark.parametrize("known", [False, True], ids=["no start known", "the others' starts known"])
@pytest.mark.parametrize("index", [0, *slow(2)])
def test_stationary_robot_is_located_but_locates_no_peer_until_it_moves(index: int, known: bool) -> None:
    seed = 0
    log, name = with_jitter(delayed_start_log(seed, 3, index, others_stop=False), seed), f"r{index + 1}"
    others = {robot: Start(0.0, tuple(log.truth[robot][0, 1:])) for robot in log.robots if known and robot != name}
    log = replace(log, measurements=(*start_priors(others), *log.measurements))
    for pair in assert_never_wrong(log):
        share = pair.located[(pair.t > 30.0) & (pair.t < MOVES_AT_S)].mean()
        assert share == 0.0 if pair.ego == name else share > 0.7, (seed, pair.ego, pair.peer)
