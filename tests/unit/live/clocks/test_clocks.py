"""Clock synchronization from messages with unknown delays."""

import random
from dataclasses import dataclass, replace
from itertools import pairwise
from math import inf, sqrt

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from dgorl.errors import MeasurementError
from dgorl.live.clocks.clocks import Chain, Clocks
from dgorl.live.clocks.lines import fit
from dgorl.measurements import ClockReading
from tests.support.own_clocks import (
    Clock,
    all_pairs,
    chain_pairs,
    clock_key,
    clock_measurements,
    clocks_of,
    long_delay,
    short_delay,
)
from tests.support.sweeps import slow

HISTORY = 180.0
NAMES = ("r1", "r2", "r3", "r4")


@dataclass(frozen=True)
class Jumping(Clock):
    """A clock that jumps by ``jump`` seconds at the true time ``when``."""

    when: float = inf
    jump: float = 0.0

    def at(self, true):
        return super().at(true) + (self.jump if true >= self.when else 0.0)


def run(clocks, readings, stamps, home="r1", births=()):
    """Return the clock estimates of ``home`` after an update at each of the true times ``stamps``.

    Each clock sample is added when it arrives.
    """
    result = Clocks(clock_key(home), HISTORY)
    for robot, stamp in births:
        result.add_birth(clock_key(robot), stamp)
    waiting = iter([*readings, (inf, None)])
    true, reading = next(waiting)
    for now in stamps:
        while true <= now:
            result.add(reading)
            true, reading = next(waiting)
        result.advance(clocks[home].at(now))
    return result


def every(last, first=0.5, step=0.5):
    return [first + step * k for k in range(int((last - first) / step) + 1)]


def error(result, clocks, robot, true):
    """Return the error of ``robot``'s team time against the reference clock, in seconds."""
    team = result.chain.team(clock_key(robot), clocks[robot].at(true))
    return None if team is None else team - clocks[result.chain.reference[0]].at(true)


@settings(deadline=None, max_examples=30)
@given(
    seed=st.integers(0, 2**32 - 1),
    offset=st.floats(-1e9, 1e9),
    drift=st.floats(-2e-4, 2e-4),
    worst=st.sampled_from([0.002, 0.05, 0.5]),
)
def test_the_offset_error_is_below_half_the_largest_delay(seed, offset, drift, worst):
    """Delays are uniform from 0 to ``worst``. The offset and drift errors must also be within 5 σ."""
    rng = random.Random(seed)
    there, back = [], []
    for k in range(120):
        x = 0.5 * k
        there.append((x, x + offset + drift * x + rng.uniform(0, worst)))
        back.append((x + rng.uniform(0, worst), x + offset + drift * x))
    back.sort()
    result = fit(there, back, 30.0, 30.0 + offset)
    wrong = abs(result.offset - drift * 30.0)
    assert wrong < worst / 2 + 1e-3
    assert wrong < 5 * sqrt(result.covariance[0])
    assert abs(result.drift - drift) < 5 * sqrt(result.covariance[2])


def test_a_fit_needs_samples_in_both_directions():
    readings = [(float(k), float(k)) for k in range(10)]
    assert fit(readings, [], 0.0, 0.0) is None
    assert fit([], readings, 0.0, 0.0) is None


@pytest.mark.long
@settings(deadline=None, max_examples=15)
@given(seed=st.integers(0, 2**32 - 1), offset=st.sampled_from([0.01, 5.0, 1e4]), ppm=st.floats(0, 200))
def test_fast_links_synchronize_every_clock_within_5_ms(seed, offset, ppm):
    rng = random.Random(seed)
    clocks = clocks_of(NAMES, rng, offset, ppm)
    readings = clock_measurements(all_pairs(NAMES), clocks, (0.0, 60.0), rng)
    for last in (14.0, 60.0):
        result = run(clocks, readings, every(last))
        wrong = [error(result, clocks, name, last) for name in NAMES]
        assert max(abs(e) for e in wrong) < 0.005
    rates = {name: result.chain.pieces[clock_key(name)][-1][1].drift for name in NAMES}
    for name in NAMES:
        own, reference = 1.0 + clocks[name].drift, 1.0 + clocks[result.chain.reference[0]].drift
        assert abs(rates[name] - (reference / own - 1.0)) < 5e-6


@pytest.mark.slow
@pytest.mark.parametrize(("pairs", "most"), [(all_pairs, 0.02), (chain_pairs, 0.045)])
def test_slow_and_lossy_links_synchronize_clocks(pairs, most):
    """With delays of 0 to 0.5 s and 50 % loss, the errors are small and consistent with the reported σ."""
    wrong, claimed = [], []
    for seed in range(5):
        rng = random.Random(seed)
        clocks = clocks_of(NAMES, rng)
        result = run(clocks, clock_measurements(pairs(NAMES), clocks, (0.0, 150.0), rng, long_delay, 0.5), every(150.0))
        for name in NAMES:
            if clock_key(name) != result.chain.reference:
                wrong.append(error(result, clocks, name, 150.0))
                claimed.append(result.chain.pieces[clock_key(name)][-1][1].sigma)
    # The largest of so many errors depends on the seed, so the bound is on all but the two largest.
    assert sorted(map(abs, wrong))[-3] < most
    normalized = sum((e / s) ** 2 for e, s in zip(wrong, claimed, strict=True)) / len(wrong)
    assert 0.1 < normalized < 3.0


def test_links_without_any_fast_message_still_synchronize_clocks():
    """Every message takes at least 60 ms, so the error could be half of that. It stays below 20 ms."""
    rng = random.Random(1)
    clocks = clocks_of(NAMES, rng)
    readings = clock_measurements(
        all_pairs(NAMES), clocks, (0.0, 30.0), rng, lambda rng: 0.06 + rng.expovariate(20.0), 0.3
    )
    result = run(clocks, readings, every(30.0))
    wrong = [error(result, clocks, name, 30.0) for name in NAMES]
    assert None not in wrong
    assert max(map(abs, wrong)) < 0.02


@pytest.mark.slow
@settings(deadline=None, max_examples=4)
@given(seed=st.integers(0, 2**32 - 1))
@example(seed=1297)  # The earliest sample arrives late, which moves the first checkpoint back.
def test_reordered_late_and_duplicate_samples_give_the_same_result(seed):
    rng = random.Random(seed)
    clocks = clocks_of(NAMES, rng)
    readings = clock_measurements(chain_pairs(NAMES), clocks, (0.0, 60.0), rng, long_delay, 0.3)
    expected = run(clocks, readings, every(90.0)).chain.pieces
    late = sorted(((true + rng.uniform(0, 25), reading) for true, reading in readings), key=lambda item: item[0])
    assert run(clocks, late, every(90.0)).chain.pieces == expected
    assert run(clocks, [*late, *late], [*every(90.0)[::7], 90.0]).chain.pieces == expected
    shuffled = [(0.0, reading) for _, reading in readings] * 2
    rng.shuffle(shuffled)
    assert run(clocks, shuffled, [90.0]).chain.pieces == expected


@pytest.mark.long
def test_later_samples_do_not_change_earlier_clock_mappings():
    """At any time, the result is the same whether all samples are added in advance or as they arrive."""
    rng = random.Random(3)
    clocks = clocks_of(NAMES, rng)
    readings = clock_measurements(chain_pairs(NAMES), clocks, (0.0, 40.0), rng, short_delay, 0.3)
    for now in every(40.0, step=1.5):
        once = run(clocks, [(0.0, reading) for _, reading in readings], [now])
        assert once.chain.pieces == run(clocks, readings, every(now)).chain.pieces


def test_all_robots_compute_exactly_the_same_team_time():
    rng = random.Random(4)
    clocks = clocks_of(NAMES, rng)
    readings = clock_measurements(chain_pairs(NAMES), clocks, (0.0, 60.0), rng)
    chains = [run(clocks, readings, every(60.0), home).chain for home in NAMES]
    assert {chain.reference for chain in chains} == {clock_key("r1")}
    for stamp in every(58.0, 20.0):
        local = clocks["r3"].at(stamp)
        assert len({chain.team(clock_key("r3"), local) for chain in chains}) == 1


def test_team_time_never_runs_backward():
    rng = random.Random(5)
    clocks = clocks_of(NAMES, rng)
    result = run(clocks, clock_measurements(all_pairs(NAMES), clocks, (0.0, 120.0), rng, long_delay, 0.5), every(120.0))
    for name in NAMES:
        teams = [result.chain.team(clock_key(name), clocks[name].at(0.01 * k)) for k in range(12000)]
        steps = [b - a for a, b in pairwise(teams)]
        assert min(steps) > 0.0098
        assert max(steps) < 0.0102


def test_a_robot_that_joins_late_does_not_shift_the_other_clocks():
    rng = random.Random(6)
    clocks = clocks_of(NAMES, rng)
    others = clock_measurements(all_pairs(NAMES[:3]), clocks, (0.0, 80.0), rng)
    joining = clock_measurements([("r1", "r4"), ("r2", "r4")], clocks, (60.0, 80.0), rng)
    readings = sorted([*others, *joining], key=lambda item: item[0])
    assert clock_key("r4") not in run(clocks, readings, every(60.0)).chain.pieces
    without, result = run(clocks, others, every(72.0)), run(clocks, readings, every(72.0))
    assert abs(error(result, clocks, "r4", 72.0)) < 0.005
    assert result.chain.reference == without.chain.reference == clock_key("r1")
    for name in NAMES[:3]:
        assert abs(error(result, clocks, name, 72.0) - error(without, clocks, name, 72.0)) < 0.002
    assert abs(error(run(clocks, readings, every(72.0), "r4"), clocks, "r4", 72.0)) < 0.005


@pytest.mark.parametrize("home", ["r1", "r4", *slow("r2", "r3")])
def test_the_older_clock_remains_the_reference_when_groups_meet(home):
    """r3 and r4 start first, r1 and r2 start 30 s later, and the groups meet at 70 s."""
    rng = random.Random(7)
    clocks = clocks_of(NAMES, rng)
    old = clock_measurements([("r3", "r4")], clocks, (0.0, 100.0), rng)
    young = clock_measurements([("r1", "r2")], clocks, (30.0, 100.0), rng)
    meeting = clock_measurements([("r2", "r3")], clocks, (70.0, 100.0), rng)
    readings = sorted([*old, *young, *meeting], key=lambda item: item[0])
    apart = [r for r in readings if {r[1].robot, r[1].peer} <= ({"r1", "r2"} if home in ("r1", "r2") else {"r3", "r4"})]
    before = run(clocks, apart, every(70.0), home).chain
    assert before.reference == (clock_key("r1") if home in ("r1", "r2") else clock_key("r3"))
    result = run(clocks, readings, every(100.0), home)
    assert result.chain.reference == clock_key("r3")
    for name in NAMES:
        assert abs(error(result, clocks, name, 100.0)) < 0.005
    if home == "r4":  # The older group's team time is unchanged.
        local = clocks["r4"].at(69.0)
        assert abs(result.chain.team(clock_key("r4"), local) - before.team(clock_key("r4"), local)) < 1e-3


def test_a_late_joiner_chooses_the_oldest_clock_as_reference():
    """r4 has only the samples of its own links, so it needs the clocks' start times to agree with the team."""
    rng = random.Random(8)
    clocks = clocks_of(NAMES, rng)
    readings = [
        r for r in clock_measurements(all_pairs(NAMES), clocks, (300.0, 330.0), rng) if "r4" in (r[1].robot, r[1].peer)
    ]
    births = [(name, clocks[name].at(true)) for name, true in zip(NAMES, (200.0, 100.0, 0.0, 299.0), strict=True)]
    assert run(clocks, readings, every(330.0, 300.0), "r4").chain.reference == clock_key("r1")
    assert run(clocks, readings, every(330.0, 300.0), "r4", births).chain.reference == clock_key("r3")


@pytest.mark.long
def test_team_time_continues_after_the_reference_leaves():
    """The reference r1 leaves at 60 s. The others extrapolate its clock with the last estimated drift."""
    rng = random.Random(9)
    clocks = clocks_of(NAMES, rng)
    with_it = clock_measurements(all_pairs(NAMES), clocks, (0.0, 60.0), rng)
    without = clock_measurements(all_pairs(NAMES[1:]), clocks, (60.0, 400.0), rng)
    result = run(clocks, [*with_it, *without], every(400.0), "r2")
    assert result.chain.reference == clock_key("r1")
    wrong = [error(result, clocks, name, 400.0) for name in NAMES[1:]]
    assert max(wrong) - min(wrong) < 0.002
    assert max(map(abs, wrong)) < 340.0 * 1e-5


@pytest.mark.long
@pytest.mark.parametrize(
    ("home", "jump"),
    [
        *(("r1", 0.06), ("r1", -2.0), ("r1", 3600.0), ("r2", 0.5)),
        *slow(("r1", 0.5), ("r1", 2.0), ("r1", -0.5), ("r1", 20.0), ("r2", -0.5)),
    ],
)
def test_a_stepped_clock_is_synchronized_again(home, jump):
    """Within 30 s the new offset fully replaces the old one, and the other clocks are unaffected."""
    rng = random.Random(10)
    clocks = clocks_of(NAMES, rng)
    clocks["r2"] = Jumping(clocks["r2"].offset, clocks["r2"].drift, 100.0, jump)
    readings = clock_measurements(all_pairs(NAMES), clocks, (0.0, 200.0), rng)
    result = run(clocks, readings, [*every(130.0)], home)
    assert abs(error(result, clocks, "r2", 130.0)) < 0.005
    for name in ("r1", "r3", "r4"):
        assert abs(error(result, clocks, name, 130.0)) < 0.005
    result = run(clocks, readings, every(200.0), "r1")
    assert abs(error(result, clocks, "r2", 200.0)) < 0.002


@pytest.mark.long
def test_a_suspended_clock_is_synchronized_again():
    """A monotonic clock stops while its computer sleeps."""
    rng = random.Random(13)
    clocks = clocks_of(NAMES, rng)
    clocks["r2"] = Jumping(clocks["r2"].offset, clocks["r2"].drift, 100.0, -40.0)
    readings = [
        (true, r)
        for true, r in clock_measurements(all_pairs(NAMES), clocks, (0.0, 170.0), rng)
        if not (100.0 <= true < 140.0 and "r2" in (r.robot, r.peer))
    ]
    result = run(clocks, readings, every(170.0))
    for name in NAMES:
        assert abs(error(result, clocks, name, 170.0)) < 0.005


def test_a_long_gap_does_not_increase_memory_use():
    """The clock is set from 1970 to the present, with no samples in between."""
    result = Clocks(clock_key("r1"), HISTORY)
    result.add(ClockReading(*clock_key("r1"), *clock_key("r2"), 2.0, 2.001))
    result.add(ClockReading(*clock_key("r2"), *clock_key("r1"), 2.5, 2.501))
    result.advance(10.0)
    result.advance(1.8e9)
    assert result.chain.team(clock_key("r1"), 1.8e9) == 1.8e9
    assert len(result.chain.pieces[clock_key("r1")]) < 40


@pytest.mark.slow
def test_samples_older_than_the_history_are_rejected_and_counted():
    rng = random.Random(11)
    clocks = {name: Clock() for name in NAMES}
    readings = clock_measurements(all_pairs(NAMES), clocks, (0.0, 300.0), rng)
    result = run(clocks, readings, every(300.0))
    result.add(ClockReading(*clock_key("r2"), *clock_key("r1"), 50.0, 50.01))
    result.advance(310.0)
    assert result.rejected["clock reading too late"] == 1


@pytest.mark.slow
def test_memory_is_bounded():
    rng = random.Random(12)
    clocks = clocks_of(NAMES[:2], rng)
    result = run(clocks, clock_measurements([("r1", "r2")], clocks, (0.0, 1500.0), rng), every(1500.0, step=5.0))
    assert len(result.chain.pieces[clock_key("r2")]) < 80
    assert len(result._pairs[clock_key("r1")][clock_key("r2")].there) < 2 * (HISTORY + 200)


def test_timestamps_of_the_reference_clock_are_unchanged():
    chain = Chain(("r1", 1))
    chain.advance(1000.0, {})
    for stamp in (0.1, 0.3, 1.7e9 + 0.123, -5.5):
        assert chain.team(("r1", 1), stamp) == stamp


@pytest.mark.parametrize(
    "wrong", [{"peer": "r1"}, {"epoch": -1}, {"peer_epoch": 2**64}, {"sent": float("nan")}, {"received": 1e11}]
)
def test_invalid_samples_are_refused(wrong):
    with pytest.raises(MeasurementError):
        replace(ClockReading("r1", 1, "r2", 2, 0.0, 1.0), **wrong)
