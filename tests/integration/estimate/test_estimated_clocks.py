"""With ``clock: estimated``, robots with unsynchronized clocks are localized as well as with a shared clock."""

import random
from dataclasses import replace
from functools import cache
from math import sqrt

import numpy as np
import pytest
from hypothesis import given
from hypothesis import settings as hypothesis_settings
from hypothesis import strategies as st

from dgorl import Localizer, Odometry, Status, Team, se2
from dgorl.live.agent.estimator import create_team
from dgorl.live.clocks.team_time import ClockedTeam
from dgorl.measurements import ClockReading, known_at
from dgorl.replay import known_starts
from tests.support.own_clocks import (
    Clock,
    all_pairs,
    author,
    chain_pairs,
    clock_key,
    clock_measurements,
    clocks_of,
    long_delay,
    restamp,
    short_delay,
    with_local_timestamps,
)
from tests.support.sweeps import slow
from tests.support.teams import settings, simulated

pytestmark = pytest.mark.long

LOCATED = (Status.TRACKED, Status.POSITION)


def configured(log, **changes):
    return settings(log, clock="estimated", **changes)


def arrivals(log, clocks, clock_data, delay_seed=None):
    """Return (true arrival time, measurement or clock measurement, its clock) in order of arrival.

    With ``delay_seed``, each item is delayed randomly by up to 12 s.
    """
    rng = random.Random(delay_seed)
    items = [
        (known_at(m), raw, clock)
        for m, (clock, raw) in zip(log.measurements, with_local_timestamps(log, clocks), strict=True)
    ]
    items += [(true, clock_measurement, None) for true, clock_measurement in clock_data]
    if delay_seed is not None:
        items = [(true + rng.uniform(0, 12.0), *rest) for true, *rest in items]
    items.sort(key=lambda item: item[0])
    starts = [(-1.0, restamp(m, clocks[m.robot]), clock_key(m.robot)) for m in known_starts(log)]
    return starts + items


def add_to_team(team, item, clock):
    if isinstance(item, ClockReading):
        team.add_reading(item)
    else:
        team.add(item, clock)


def estimates_on(team, log, clock, items, stamps, home="r1"):
    """Return every robot's estimate at the true ``stamps``, as computed on robot ``home``, and the team times."""
    result, times = {}, []
    waiting = iter([*items, (np.inf, None, None)])
    true, item, item_clock = next(waiting)
    for stamp in stamps:
        while true <= stamp:
            add_to_team(team, item, item_clock)
            true, item, item_clock = next(waiting)
        now = team.team_now(*clock_key(home), clock.at(stamp))
        state = team.update(now)
        times.append(now)
        result |= {(float(stamp), ego): team.view(ego, state, now) for ego in log.robots}
    return result, times


def exact_values(estimates):
    return {
        (*at, peer): (
            e.status,
            e.pose is not None and e.pose.tobytes(),
            e.covariance is not None and e.covariance.tobytes(),
        )
        for at, estimate in estimates.items()
        for peer, e in estimate.items()
    }


def errors(log, estimates):
    """Return the relative position errors [m] of located peers by (timestamp, ego, peer)."""

    def at(robot, stamp):
        t, x, y, theta = log.truth[robot].T
        return np.array([np.interp(stamp, t, x), np.interp(stamp, t, y), np.interp(stamp, t, np.unwrap(theta))])

    result = {}
    for (stamp, ego), estimate in estimates.items():
        for peer in log.robots:
            if peer in estimate and estimate[peer].status in LOCATED:
                true = se2.compose(se2.inverse(at(ego, stamp)), at(peer, stamp))
                result[stamp, ego, peer] = float(np.hypot(*(estimate[peer].pose - true)[:2]))
    return result


def rmse(position_errors, common):
    return sqrt(sum(position_errors[k] ** 2 for k in common) / len(common))


@cache
def reference_run(steps, seed, clock_seed):
    """Return a log of four robots, their clocks, the update times, and the position errors with a perfect clock.

    In the simulator, odometry, measurements and updates share timestamps, so a clock error of 0.1 ms would make the
    newest measurement miss its update. To compare fairly, the log keeps the measurements of every other step, and the
    updates lie between them. The perfect clock is that of r1.
    """
    log = simulated(robots=4, steps=steps, seed=seed, sensors=("rssi", "range"))
    log = replace(log, measurements=[m for m in log.measurements if hasattr(m, "end") or m.stamp == round(m.stamp)])
    clocks, stamps = clocks_of(log.robots, random.Random(clock_seed)), np.arange(1.52, steps / 2, 1.0)
    shared_clocks = dict.fromkeys(log.robots, clocks["r1"])
    perfect, _ = estimates_on(Team(settings(log)), log, clocks["r1"], arrivals(log, shared_clocks, ()), stamps)
    return log, clocks, stamps, errors(log, perfect)


def compare_with_perfect_clock(reference, clock_data):
    """Return the RMSE with estimated clocks, the RMSE with a perfect clock, and the share located in both runs."""
    log, clocks, stamps, perfect = reference
    team = ClockedTeam(configured(log), clock_key("r1"))
    estimates, _ = estimates_on(team, log, clocks["r1"], arrivals(log, clocks, clock_data), stamps)
    assert team.restarts == 0
    estimated = errors(log, estimates)
    common = estimated.keys() & perfect.keys()
    return rmse(estimated, common), rmse(perfect, common), len(common) / len(perfect)


@pytest.fixture(scope="module")
def log():
    return simulated()


@pytest.mark.slow
def test_estimated_clocks_match_perfect_clocks_on_fast_links():
    """With offsets of ± 5 s and drifts of 50 ppm, the RMSE is unchanged unless another hypothesis is chosen."""
    ratios = []
    for seed in range(4):
        log, clocks, *_ = reference = reference_run(100, seed, clock_seed=seed)
        clock_data = clock_measurements(all_pairs(log.robots), clocks, (0.0, 50.0), random.Random(seed))
        estimated, perfect, share = compare_with_perfect_clock(reference, clock_data)
        ratios.append(estimated / perfect)
        assert share > 0.7
    assert np.median(ratios) == pytest.approx(1.0, abs=0.005)
    assert max(ratios) < 1.2


@pytest.mark.slow
@pytest.mark.parametrize(("pairs", "seeds"), [(all_pairs, 1), *slow((all_pairs, 4), (chain_pairs, 4))])
def test_estimated_clocks_work_on_slow_and_lossy_links(pairs, seeds):
    """Delays are 0 to 0.5 s and half of the messages are lost, in a fully connected network and in a chain."""
    squares = np.zeros(2)
    for seed in range(2, 2 + seeds):
        log, clocks, *_ = reference = reference_run(160, seed, clock_seed=7)
        clock_data = clock_measurements(pairs(log.robots), clocks, (0.0, 80.0), random.Random(7), long_delay, 0.5)
        estimated, perfect, share = compare_with_perfect_clock(reference, clock_data)
        squares += estimated**2, perfect**2
        assert share > (0.6 if pairs is all_pairs else 0.15)
    estimated, perfect = np.sqrt(squares)
    assert estimated < 1.15 * perfect


@pytest.mark.slow
def test_late_shuffled_and_duplicated_arrival_gives_the_same_estimate(log):
    """Half a minute after the last message, the estimate is independent of arrival times and order."""
    seed = 0
    clocks = clocks_of(log.robots, random.Random(seed))
    clock_data = clock_measurements(chain_pairs(log.robots), clocks, (0.0, 30.0), random.Random(seed), long_delay, 0.3)
    final_times = [58.0, 63.3]
    stamps = [*np.arange(1.0, 30.0, 0.5), *np.arange(31.0, 58.0, 1.5), *final_times]

    def run(items, stamps):
        team = ClockedTeam(configured(log), clock_key("r1"))
        estimates, times = estimates_on(team, log, clocks["r1"], items, stamps)
        return {k: v for k, v in exact_values(estimates).items() if k[0] in final_times}, times[-2:]

    in_time = arrivals(log, clocks, clock_data)
    expected = run(in_time, stamps)
    assert len(expected[0]) >= 12
    assert run(arrivals(log, clocks, clock_data, seed), stamps) == expected
    shuffled = [(0.0, *rest) for _, *rest in in_time * 2]
    random.Random(seed).shuffle(shuffled)
    assert run(shuffled, final_times) == expected


def test_every_robot_computes_the_same_estimate(log):
    """The results on r1, r2 and r3 are bit-identical, although each robot has its own clock."""
    clocks = clocks_of(log.robots, random.Random(1))
    clock_data = clock_measurements(all_pairs(log.robots), clocks, (0.0, 30.0), random.Random(1))
    result = {}
    for home in log.robots:
        team = ClockedTeam(configured(log), clock_key(home))
        items = arrivals(log, clocks, clock_data)
        random.Random(home).shuffle(items)
        for _, item, clock in items:
            add_to_team(team, item, clock)
        assert team.team_now(*clock_key(home), clocks[home].at(25.0)) is not None
        team.update(25.0 + clocks["r1"].offset)
        now = 29.5 + clocks["r1"].offset
        state = team.update(now)
        result[home] = exact_values({(0.0, ego): team.view(ego, state, now) for ego in log.robots})
        assert team.clocks.chain.reference == clock_key("r1")
    assert result["r1"] == result["r2"] == result["r3"]
    assert len(result["r1"]) == 9  # two peers and the world each


def rewinds_after_a_partition(log, seed) -> int:
    """Deliver the messages of r3 from 10 s to 24 s at once, assert that this changes no result, and count rewinds."""
    clocks = clocks_of(log.robots, random.Random(seed))
    clock_data = clock_measurements(all_pairs(log.robots), clocks, (0.0, 30.0), random.Random(seed))
    items = arrivals(log, clocks, clock_data)

    def by_r3(item):
        return item.robot == "r3" if isinstance(item, ClockReading) else author(item) == "r3"

    partitioned = [((24.0 if 10.0 < true < 24.0 and by_r3(item) else true), item, clock) for true, item, clock in items]
    partitioned.sort(key=lambda item: item[0])
    stamps = [*np.arange(1.0, 46.0, 0.5)]
    late, in_time = (ClockedTeam(configured(log), clock_key("r1")) for _ in range(2))
    result, _ = estimates_on(late, log, clocks["r1"], partitioned, stamps)
    expected, _ = estimates_on(in_time, log, clocks["r1"], items, stamps)
    assert in_time.rewinds == 0
    assert exact_values({k: v for k, v in result.items() if k[0] > 45}) == exact_values(
        {k: v for k, v in expected.items() if k[0] > 45}
    )
    return late.rewinds


def test_network_partition_causes_rewinds_and_converges_to_the_same_estimate(log):
    """With most clocks, the late messages change mappings that were already used."""
    assert any(rewinds_after_a_partition(log, seed) for seed in range(3, 9))


def test_robot_with_an_unknown_clock_offset_is_isolated_with_a_reason(log):
    clocks = clocks_of(log.robots, random.Random(4))
    team = ClockedTeam(configured(log), clock_key("r1"))
    clock_data = [
        r
        for r in clock_measurements(all_pairs(log.robots), clocks, (0.0, 30.0), random.Random(4))
        if r[1].robot != "r3"
    ]
    result, _ = estimates_on(team, log, clocks["r1"], arrivals(log, clocks, clock_data), np.arange(1.0, 20.0, 0.5))
    estimate = result[19.5, "r1"]
    assert estimate["r2"].pose is not None
    assert estimate["r3"].status is Status.ISOLATED
    assert "clock" in estimate["r3"].reason
    assert estimate["r3"].resolve_by
    assert set(estimate.clocks) == {"r1", "r2"}
    state = estimate.clocks["r2"]
    true = clocks["r1"].offset - clocks["r2"].offset
    assert state.offset == pytest.approx(true, abs=0.005)
    assert state.drift == pytest.approx(clocks["r1"].drift - clocks["r2"].drift, abs=5e-5)
    assert 0 < state.sigma < 0.02
    assert estimate.clocks["r1"].offset == 0.0


def test_change_of_reference_clock_restarts_the_estimator(log):
    """r1 and r2 start 20 s before r3. When r3 meets them, it adopts their reference clock and continues."""
    clocks = clocks_of(log.robots, random.Random(5))
    clock_data = clock_measurements([("r1", "r2")], clocks, (-20.0, 30.0), random.Random(5))
    clock_data += clock_measurements([("r2", "r3")], clocks, (10.0, 30.0), random.Random(6))
    items = arrivals(log, clocks, sorted(clock_data, key=lambda item: item[0]))
    items.sort(key=lambda item: item[0])
    team = ClockedTeam(configured(log), clock_key("r3"))
    result, times = estimates_on(team, log, clocks["r3"], items, np.arange(1.0, 29.0, 0.5), "r3")
    assert team.restarts == 1
    assert team.clocks.rejected is team.history.rejected  # the rejection counts survive the restart
    assert team.clocks.chain.reference == clock_key("r1")
    assert times[0] == clocks["r3"].at(1.0)
    assert times[-1] == pytest.approx(clocks["r1"].at(28.5), abs=0.005)
    assert all(result[28.5, "r3"][peer].pose is not None for peer in ("r1", "r2"))


def test_shared_clock_mode_ignores_clock_readings(log):
    team = create_team(settings(log), clock_key("r1"))
    assert type(team) is Team
    assert type(create_team(configured(log), clock_key("r1"))) is ClockedTeam
    localizer = Localizer("r1", team=team)
    team.add(Odometry("r2", 0.0, 0.5, 1.0, 0.0), clock=("r2", 5))
    team.add_reading(ClockReading("r1", 1, "r2", 5, 0.0, 100.0))
    team.add_birth(("r2", 5), 0.0)
    assert team.team_now("r1", 1, 0.5) == 0.5
    assert set(localizer.update(0.5)) == {"r2"}
    assert not localizer.update(0.5).clocks


def test_clock_correction_preserves_the_odometry_displacement():
    """A fast clock stretches the duration of an odometry interval, but not the distance or the rotation."""
    clocks = {"r1": Clock(), "r2": Clock(0.0, 4e-4)}
    configuration = settings(simulated(), clock="estimated")
    team = ClockedTeam(configuration, clock_key("r1"))
    for _, clock_measurement in clock_measurements([("r1", "r2")], clocks, (0.0, 40.0), random.Random(0), short_delay):
        team.add_reading(clock_measurement)
    raw = Odometry("r2", 0.0, 40.0 * 1.0004, 1.0, 0.5)
    team.add(raw, clock_key("r2"))
    team.update(40.1)
    mapped = team._converted[clock_key("r2")][0][1]
    assert mapped.end == pytest.approx(40.0, abs=1e-3)
    assert mapped.v * (mapped.end - mapped.start) == pytest.approx(raw.v * (raw.end - raw.start), rel=1e-12)
    assert mapped.omega * (mapped.end - mapped.start) == pytest.approx(raw.omega * (raw.end - raw.start), rel=1e-12)


@hypothesis_settings(deadline=None, max_examples=20)
@given(data=st.data())
def test_update_never_raises_for_arbitrary_clock_readings_and_times(data):
    team = ClockedTeam(settings(simulated(), clock="estimated"), ("r1", 1))
    times = st.one_of(st.floats(-1e10, 1e10), st.floats(0, 60))
    robots = st.sampled_from(["r1", "r2", "r3"])
    for _ in range(data.draw(st.integers(0, 25))):
        a, b = data.draw(robots), data.draw(robots)
        if a != b:
            team.add_reading(ClockReading(a, 1, b, 1, data.draw(times), data.draw(times)))
        start = data.draw(times)
        if start + 1 > start and start + 1 <= 1e10:
            team.add(Odometry(a, start, start + 1.0, 1.0, 0.1), (a, 1))
    now = data.draw(st.floats(-1e9, 1e9))
    for k in range(3):
        assert team.update(now + 6.0 * k) is not None
