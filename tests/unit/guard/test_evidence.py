"""Less knowledge never allows more speed: late, frozen and missing data, unusual bases, walls and heights."""

from dataclasses import replace
from math import cos, inf

import numpy as np
import pytest
from benchmarks.troubled_teams import STUCK_M, run_troubled_team

from dgorl import Configuration, FreshData, Guard, Localizer, Odometry, Permit, Range, StopReason
from dgorl.estimate import NO_DATA_ESTIMATE
from dgorl.guard.blockage import Blockage
from dgorl.guard.peer_list import PeerList
from dgorl.guard.response import Response
from tests.support.guard_estimates import STEP_S, Base, estimate_of, tracked

HARMLESS = 0.15 + 1e-9


def steer(guard, base, estimate, goal, **options):
    angle = float(np.angle(base.see(goal)))
    base.step(*guard.filter(estimate, 0.6 * max(cos(angle), 0.0), float(np.clip(2.5 * angle, -1.5, 1.5)), **options))


def test_a_robot_creeps_until_the_first_ranges_have_had_time_to_arrive():
    guard, peers = Guard(), {"r2": NO_DATA_ESTIMATE}
    speeds = [guard.filter(estimate_of(k * STEP_S, peers), 0.8, 0.0)[0] for k in range(40)]
    assert max(speeds[:29]) <= HARMLESS
    assert speeds[-1] == 0.8


@pytest.mark.parametrize("late_s", [0.0, 1.5, 4.0])
@pytest.mark.parametrize("ends_at", [0.5, inf])
def test_a_peer_with_late_or_ended_ranges_is_never_hit_hard(late_s, ends_at):
    guard, base, place, arrived = Guard(), Base(), 3 + 0j, []
    for _ in range(500):
        if base.now < ends_at:
            arrived.append((base.now, abs(base.see(place))))
        ranges = tuple((base.now - t, d) for t, d in arrived if late_s - 0.01 <= base.now - t <= 10.0)[-3:]
        steer(guard, base, base.estimate({"r2": NO_DATA_ESTIMATE}, {"r2": FreshData(ranges)}), 9 + 0j)
        assert abs(base.position - place) > 0.4 or abs(base.velocity) <= HARMLESS
    assert abs(base.position) > 2.5  # It goes around all places that the peer can have reached.


def test_a_link_that_repeats_itself_is_told_from_one_that_has_ended():
    def fresh_after(values):
        localizer = Localizer("r1", Configuration(), robots=["r1", "r2"])
        for k in range(1, 151):
            localizer.add(Odometry("r1", (k - 1) * STEP_S, k * STEP_S, 0.1, 0.0))
            localizer.add(Odometry("r2", (k - 1) * STEP_S, k * STEP_S, 0.0, 0.0))
            if k <= len(values):
                localizer.add(Range("r1", "r2", k * STEP_S, values[k - 1]))
        updated = localizer.update(14.95).fresh.get("r2", FreshData())
        predicted = localizer.predict(15.0).fresh.get("r2", FreshData())
        assert (updated.repeats, bool(updated.ranges)) == (predicted.repeats, bool(predicted.ranges))
        return predicted

    sound = [3.0 - 0.01 * k for k in range(150)]
    assert fresh_after(sound).ranges
    assert not fresh_after(sound).repeats
    assert fresh_after(sound[:20] + sound[19:20] * 130).repeats
    assert not fresh_after(sound[:20]).repeats


@pytest.mark.parametrize("delay_steps", [0, 3, 6, 10, 15])
def test_the_latency_is_measured(delay_steps):
    response, base = Response(), Base(delay_steps=delay_steps)
    for k in range(200):
        response.take(base.estimate(), STEP_S, 1.0)
        command = complex(0.2 + 0.4 * (k // 25 % 2))
        response.note_command(command, 0.0)
        base.step(command)
    assert response.latency.seconds == pytest.approx(delay_steps * STEP_S, abs=0.15)


@pytest.mark.parametrize("base", [{"delay_steps": 10}, {"dead_band": 0.15}, {"reverses": False}], ids=str)
@pytest.mark.parametrize("place", [0.7 + 0j, 2.5 + 0j])
def test_an_unusual_base_passes_a_peer(base, place):
    guard, base, closest = Guard(), Base(**base), inf
    while base.position.real < 4.0:
        steer(guard, base, base.estimate({"r2": base.track(place)}), 6 + 0j)
        closest = min(closest, abs(base.position - place))
        assert base.now < 45.0
    assert closest > 0.5


def test_a_detour_keeps_off_the_mapped_walls():
    guard, base = Guard(), Base()
    walls = tuple((0.1 * k, -0.5) for k in range(-10, 70))
    while base.position.real < 4.5:
        steer(guard, base, base.estimate({"r2": base.track(2.5 + 0.1j)}, walls=walls), 6 + 0j)
        assert base.position.imag > -0.3
        assert abs(base.position - 2.5 - 0.1j) > 0.5
        assert base.now < 40.0


def test_given_points_stop_a_robot_and_cause_no_detour():
    guard, base = Guard(), Base()
    for _ in range(100):
        seen = base.see(2 + 0j)
        steer(guard, base, base.estimate(), 6 + 0j, points=[(seen.real, seen.imag), (inf, 0.0)])
    assert base.position == pytest.approx(1.68, abs=0.05)
    assert guard.intervention.cause == "point"
    with pytest.raises(ValueError, match=r"rows \(x, y\)"):
        guard.filter(base.estimate(), 0.1, 0.0, points=[1.0, 2.0])


def test_a_drone_does_not_sink_onto_a_peer():
    guard = Guard()
    below = replace(tracked(0.1, 0.0), z=-0.7, z_sigma=0.05)
    estimate = estimate_of(peers={"r2": below}, fresh={"r2": FreshData(((0.0, 0.1),))})
    guard.filter_velocity(estimate, 0.0, 0.0)
    assert guard.filter_climb(estimate, 0.5) == 0.5
    assert guard.filter_climb(estimate, -0.5) == 0.0
    assert guard.intervention.reason == "r2 may be right below"


def test_only_a_link_that_scatters_more_than_before_counts_as_blocked():
    random, blockage = np.random.default_rng(0), Blockage()
    for k in range(200):
        blockage.add(0, 2.0 + 0.01 * k + random.normal(0.0, 0.05))
    assert blockage.excess_m == 0.0
    for _ in range(40):
        blockage.add(0, 5.5 + random.normal(0.0, 0.2))
    assert blockage.excess_m > 1.5


@pytest.mark.long
@pytest.mark.parametrize("seed", range(8))
def test_a_team_with_random_troubles_touches_nothing_hard_and_keeps_moving(seed):
    outcome = run_troubled_team(seed)
    assert (outcome.impact or 0.0) <= HARMLESS, outcome
    assert outcome.least_travel_m > STUCK_M, outcome


def test_a_robot_does_not_back_far_from_a_peer_that_it_wants_to_reach():
    guard, base, backed = Guard(radius=1.2), Base(), 0.0
    for _ in range(300):
        steer(guard, base, base.estimate({"r2": base.track(2.7 + 0j)}), 2.7 + 0j)
        backed = backed - STEP_S * base.velocity.real if base.velocity.real < 0 else 0.0
        assert backed < 0.8
    assert 2.4 < abs(base.position - 2.7) < 4.0


def test_a_base_that_ignores_slow_turns_on_the_spot_still_turns():
    guard, base = Guard(), Base()
    for _ in range(100):
        v, omega = guard.filter(base.estimate(), 0.0, 1.0)
        base.step(v, omega if abs(omega) > 1.2 else 0.0)
    assert 7.0 < base.heading < 10.5


def test_late_odometry_does_not_turn_the_place_of_a_silent_peer():
    """The estimate keeps the last turn rate for as long as no odometry arrives, although the robot has stopped."""
    guard, base = Guard(), Base()
    for _ in range(20):
        guard.filter(base.estimate({"r2": base.track(2 + 0j)}), 0.0, 0.0)
        base.step(0.0)
    for k in range(4, 44):
        late = {"r1": FreshData(twist=(0.0, 0.0, 0.8), twist_age=0.1 * k)}
        guard.filter(replace(base.estimate({"r2": NO_DATA_ESTIMATE}, late), twist=(0.0, 0.0, 0.8)), 0.0, 0.0)
        base.step(0.0)
    closest = inf
    for _ in range(150):
        steer(guard, base, base.estimate({"r2": NO_DATA_ESTIMATE}), 4 + 0j)
        closest = min(closest, abs(base.position - 2))
    assert closest > 0.4


@pytest.mark.parametrize(("margin", "is_slowed"), [(4.0, True), (1.0, False)], ids=["default", "ignored by the user"])
def test_a_slow_base_brakes_for_the_margin_of_a_wall_before_its_permit_does(margin, is_slowed):
    estimate = Base().estimate(walls=((1.2, 0.0),), permit=Permit(StopReason.NONE, "", None, 9.0, margin, ()))
    estimate = replace(estimate, team_pose=replace(estimate.team_pose, covariance=0.3**2 * np.eye(3)))
    assert (Guard().filter(estimate, 0.5, 0.0)[0] < 0.3) == is_slowed


def test_a_late_range_allows_for_the_travel_of_a_peer_that_has_stopped_since():
    peers = PeerList(lambda *_: 0.4)
    for k in range(41):
        speed = 0.5 if k < 40 else 0.0
        peers.take(
            estimate_of(
                k / 10,
                {"r2": NO_DATA_ESTIMATE},
                fresh={"r2": FreshData(((2.0, 5.0 - k / 20),), 0.0, (speed, 0.0, 0.0))},
            )
        )
    assert peers.records["r2"].least_distance == pytest.approx(2.05, abs=0.1)
