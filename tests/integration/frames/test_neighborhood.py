"""Estimating only a neighborhood changes nothing for small teams and stays deterministic for large ones."""

import random
from functools import cache

import numpy as np
import pytest

from dgorl import Localizer, ReasonCode, Team, localize
from dgorl.estimate import Estimate
from dgorl.estimator.pipeline import checkpoint_cache
from dgorl.estimator.pipeline.algorithm_3 import advance
from dgorl.measurements import known_at
from dgorl.sensing.kinds import robots_of
from tests.support.driven import LOCATED, exact_values, is_accurate, random_walk_log, update_times
from tests.support.teams import settings, simulated

STAMPS = update_times(5.0, 60.0)
CENTERS = [(20.0 * x, 20.0 * y) for y in range(2) for x in range(4)]
"""The points around which eight robots wander: r1 to r4 in one row, r5 to r8 in the next."""


def in_range(a: str, b: str, stamp: float) -> bool:
    """Return whether two robots are in range, which they are if their CENTERS are adjacent, including diagonally."""
    one, other = (CENTERS[int(name[1:]) - 1] for name in (a, b))
    return max(abs(one[0] - other[0]), abs(one[1] - other[1])) <= 20.0


@pytest.fixture(scope="module")
def log():
    return random_walk_log(CENTERS, 61.0, in_range=in_range, seed=1)


def estimates_of(log, ego: str, arrival_times=None, stamps=STAMPS, **changes) -> list[Estimate]:
    """Return the estimates of ``ego``. Measurement k arrives at ``arrival_times[k]`` [s], by default undelayed."""
    localizer = Localizer(ego, settings(log, **changes))
    arrival = [known_at(m) for m in log.measurements] if arrival_times is None else arrival_times
    waiting = sorted(range(len(arrival)), key=lambda k: (arrival[k], k), reverse=True)
    result = []
    for now in stamps:
        while waiting and arrival[waiting[-1]] <= now:
            localizer.add(log.measurements[waiting.pop()])
        result.append(localizer.update(float(now)))
    return result


@pytest.fixture(scope="module")
def undelayed(log):
    """Return a cached function that gives an ego's estimates for a neighborhood size, without delayed data."""
    return cache(lambda ego, size: estimates_of(log, ego, neighbourhood=size))


@pytest.mark.long
def test_the_limit_does_not_affect_teams_within_it():
    log = simulated(robots=4, steps=50, sensors=("range",))
    unlimited, limited = (
        estimates_of(log, "r2", stamps=update_times(2.5, 25.0)),
        estimates_of(log, "r2", stamps=update_times(2.5, 25.0), neighbourhood=4),
    )
    assert [exact_values(estimate) for estimate in limited] == [exact_values(estimate) for estimate in unlimited]
    assert any(peer.pose is not None for peer in unlimited[-1].values())


@pytest.mark.long
def test_a_robot_estimates_its_neighbors_and_reports_the_others_as_isolated(log, undelayed):
    last = undelayed("r1", 4)[-1]
    assert list(last) == [f"r{k}" for k in range(2, 9)]
    inside = {name for name, peer in last.items() if peer.pose is not None}
    assert inside == {"r2", "r5", "r6"}
    assert all(is_accurate(log, last, name, 2.0) for name in inside)
    for name in last.keys() - inside:
        explanation = last[name].status, last[name].reason, last[name].resolve_by
        assert explanation == (
            "isolated",
            "the peer is outside the neighborhood that this robot estimates",
            "come into range, or raise `neighbourhood`",
        )
        assert last[name].age < 1.0, "its data is still received"
    assert last.formation.robots == ("r1", "r2", "r5", "r6")


@pytest.mark.slow
def test_the_estimate_does_not_depend_on_the_order_of_arrival(log, undelayed):
    """This includes late data: the final estimate depends only on the set of measurements."""
    expected = undelayed("r1", 5)[-1]
    rng = random.Random(4)
    delays = [rng.choice((0.0, 0.0, 3.0, 12.0, 20.0)) for _ in log.measurements]
    arrival_times = [min(known_at(m) + late, 59.0) for m, late in zip(log.measurements, delays, strict=True)]
    assert exact_values(estimates_of(log, "r1", arrival_times, neighbourhood=5)[-1]) == exact_values(expected)
    at_once = [0.0] * len(log.measurements)
    rng.shuffle(at_once)
    assert exact_values(estimates_of(log, "r1", at_once, stamps=[60.0], neighbourhood=5)[-1]) == exact_values(expected)


@pytest.mark.long
def test_late_data_from_outside_the_neighborhood_recomputes_no_checkpoint(log, undelayed, monkeypatch):
    """r4 and r8 are outside the neighborhood when their backlog arrives, so the estimate stays bit-identical."""
    expected = undelayed("r1", 4)
    checkpoints = []
    monkeypatch.setattr(
        checkpoint_cache, "advance", lambda *arguments: checkpoints.append(arguments[0].stamp) or advance(*arguments)
    )
    arrival_times = [
        44.0 if robots_of(m)[0] in ("r4", "r8") and known_at(m) < 44.0 else known_at(m) for m in log.measurements
    ]
    result = estimates_of(log, "r1", arrival_times, neighbourhood=4)
    assert exact_values(result[-1]) == exact_values(expected[-1])
    assert len(checkpoints) == len(set(checkpoints)) > 10


@pytest.mark.slow
def test_a_replay_gives_each_ego_its_own_neighborhood(log, undelayed):
    ticks = {tick.stamp: tick for tick in localize(log, {"neighbourhood": 5, "period": 5.0}, egos=["r1", "r8"])}
    for ego in ("r1", "r8"):
        for estimate in undelayed(ego, 5):
            assert exact_values(ticks[estimate.stamp].estimates[ego]) == exact_values(estimate)
    located = {ego: {n for n, p in ticks[60.0].estimates[ego].items() if p.pose is not None} for ego in ("r1", "r8")}
    assert located["r1"] != located["r8"]


@pytest.mark.long
def test_a_shared_team_estimates_all_robots(log):
    team = Team(settings(log, neighbourhood=4))
    for measurement in log.measurements:
        team.add(measurement)
    estimate = Localizer("r1", team=team).update(60.0)
    assert not any(peer.reason_code is ReasonCode.OUTSIDE_NEIGHBORHOOD for peer in estimate.values())


@pytest.mark.long
def test_remaining_peers_stay_accurate_when_robots_leave_the_neighborhood(log):
    """r5 to r8 go silent halfway through. r1 keeps its estimate of r2, and r3 takes a free slot."""
    silent = {"r5", "r6", "r7", "r8"}
    remaining = [m for m in log.measurements if known_at(m) <= 30.0 or not silent.intersection(robots_of(m))]
    localizer = Localizer("r1", settings(log, neighbourhood=4))
    for measurement in remaining:
        localizer.add(measurement)
    sigma = {}
    for now in (30.0, 60.0):
        estimate = localizer.update(now)
        sigma[now] = {n: np.sqrt(p.covariance[0, 0]) for n, p in estimate.items() if p.pose is not None}
        # A robot can enter with a σ of 3 m, so a limit in meters would hold only by chance.
        located = (name for name in sigma[now] if estimate[name].status in LOCATED)
        assert all(is_accurate(log, estimate, name, np.inf) for name in located)
    assert sigma[30.0].keys() == {"r2", "r5", "r6"}
    assert sigma[60.0].keys() >= {"r2", "r3"}
    assert sigma[60.0].keys() <= {"r2", "r3", "r4"}
