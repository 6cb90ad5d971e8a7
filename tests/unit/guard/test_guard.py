"""The guard's promises for single estimates, and for scripted encounters without an estimator."""

from cmath import rect
from dataclasses import replace
from math import hypot, inf, nan, pi

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import (
    WORLD,
    ConfigurationError,
    Estimate,
    FreshData,
    Guard,
    Localizer,
    Permit,
    ReasonCode,
    Status,
    StopReason,
)
from dgorl.estimate import NO_DATA_ESTIMATE
from dgorl.guard import lookout
from dgorl.guard.range_history import RangeHistory
from tests.support.guard_estimates import STEP_S, Base, estimate_of, in_world, tracked

SQUARE = [(0, 0), (6, 0), (6, 6), (0, 6)]


def permit_of(reason: StopReason, speed_limit: float | None = None, *, has_world_frame: bool = True) -> Permit:
    return Permit(reason, "because", speed_limit, 100.0, None, (), has_world_frame)


def drive(guard: Guard, observe, goal: complex, seconds: float, start: complex = 0j) -> list[complex]:
    """Steer an ideal robot to a goal, and return its path. ``observe`` gets the time, its pose and its twist."""
    path, heading, v, omega = [start], 0.0, 0.0, 0.0
    for k in range(round(seconds / STEP_S)):
        ahead = (goal - path[-1]) * rect(1.0, -heading)
        wanted = min(max(ahead.real, 0.0), 0.5 * max(ahead.real, 0.0) / abs(ahead)), np.clip(2 * np.angle(ahead), -1, 1)
        v, omega = guard.filter(observe(k * STEP_S, path[-1], heading, (v, 0.0, omega)), *wanted)
        path.append(path[-1] + rect(v * STEP_S, heading + omega * STEP_S / 2))
        heading += omega * STEP_S
    return path


def test_a_safe_command_passes_unchanged() -> None:
    guard = Guard()
    assert guard.filter(estimate_of(peers={"r2": tracked(-1.5, 0.5), "r3": tracked(9.0, 0.0)}), 0.5, 0.2) == (0.5, 0.2)
    assert guard.intervention is None


def test_a_robot_brakes_for_a_peer_ahead_gives_way_to_the_right_and_names_it() -> None:
    guard = Guard()
    v, omega = guard.filter(estimate_of(peers={"r2": tracked(0.75, 0.0), "r3": tracked(-2.0, 0.0)}), 0.6, 0.0)
    assert 0 <= v < 0.3
    assert omega < 0
    assert (guard.intervention.cause, guard.intervention.peer) == ("peer", "r2")
    assert guard.intervention.reason == "r2 is 0.75 m away"


def test_a_reversing_robot_minds_what_is_behind_it() -> None:
    assert Guard().filter(estimate_of(peers={"r2": tracked(0.7, 0.0)}), -0.5, 0.0) == (-0.5, 0.0)
    assert abs(Guard().filter(estimate_of(peers={"r2": tracked(-0.7, 0.0)}), -0.5, 0.0)[0]) < 0.3


def test_weak_brakes_an_old_estimate_and_an_oncoming_peer_each_lower_the_speed() -> None:
    def allowed(guard: Guard, velocity: float = 0.0, age: float = 0.0) -> float:
        base = Base()
        for k in range(40):  # A new guard assumes a slow base, for which the brakes matter less.
            base.step(*guard.filter(base.estimate(), 0.5 * (k < 20), 0.0))
        peers = {"r2": tracked(1.5, 0.0, (velocity, 0.0, 0.0))}
        return guard.filter(estimate_of(base.now, peers, age=age), 3.0, 0.0)[0]

    usual = allowed(Guard())
    assert max(allowed(Guard(deceleration=0.3)), allowed(Guard(), age=0.8), allowed(Guard(), -0.8)) < 0.8 * usual


coordinates = st.floats(-3.0, 3.0)


@settings(max_examples=60, deadline=None)
@given(st.lists(st.tuples(*[coordinates] * 4, st.booleans(), st.booleans()), min_size=1, max_size=15))
def test_it_is_never_faster_than_wanted_and_a_stop_stays_a_stop(steps: list) -> None:
    wheeled, sideways = Guard(), Guard()
    for k, (x, y, a, b, is_located, wants_stop) in enumerate(steps):
        peers = {"r2": tracked(x, y) if is_located else NO_DATA_ESTIMATE}
        estimate = estimate_of(k * STEP_S, peers, fresh={"r2": FreshData(((0.0, hypot(x, y)),))})
        wanted = (0.0, 0.0) if wants_stop else (a, b)
        command, velocity = wheeled.filter(estimate, *wanted), sideways.filter_velocity(estimate, *wanted)
        assert abs(command[0]) <= abs(wanted[0])
        assert np.isfinite(command[1])
        assert hypot(*velocity) <= hypot(*wanted) + 1e-12
        assert not wants_stop or command == velocity == (0.0, 0.0)


@pytest.mark.parametrize("wanted", [(nan, 0.0), (0.3, nan), (inf, 0.0)])
def test_a_command_that_is_not_finite_gives_a_stop(wanted: tuple[float, float]) -> None:
    guard = Guard()
    assert guard.filter(estimate_of(), *wanted) == guard.filter_velocity(estimate_of(), *wanted) == (0.0, 0.0)
    assert guard.intervention.cause == "invalid_command"


@pytest.mark.parametrize(
    "estimate",
    [
        None,
        estimate_of(age=1.2),
        estimate_of(twist=(nan, 0.0, 0.0)),
        estimate_of(fresh={"r1": FreshData(twist=(0.0, 0.0, 0.0), twist_age=2.0)}),
        Localizer("r1").predict(0.0),
        Localizer("r1").update(0.0),
    ],
)
def test_a_missing_or_stale_estimate_gives_a_stop(estimate: Estimate | None) -> None:
    guard = Guard()
    assert guard.filter(estimate, 0.3, 0.5) == (0.0, 0.0)
    assert guard.intervention.cause == "stale_estimate"


def test_an_estimate_that_is_never_renewed_goes_stale(monkeypatch) -> None:
    guard = Guard()
    for now, stamp, expected in ((50.0, 0.0, 0.3), (50.9, 0.0, 0.3), (51.1, 0.0, 0.0), (60.0, 0.1, 0.3)):
        monkeypatch.setattr(lookout.time, "monotonic", lambda now=now: now)
        assert guard.filter(estimate_of(stamp), 0.3, 0.0) == (expected, 0.0)


@pytest.mark.parametrize(
    ("permit", "expected"),
    [
        (permit_of(StopReason.NONE), (0.5, 1.0)),
        (permit_of(StopReason.NONE, 0.1), (0.1, 0.2)),
        (permit_of(StopReason.NO_POSE), (0.0, 0.0)),
        (permit_of(StopReason.NO_POSE, has_world_frame=False), (0.5, 1.0)),
        (permit_of(StopReason.CARRIED, has_world_frame=False), (0.0, 0.0)),
        (replace(permit_of(StopReason.NONE), valid_until=-1.0), (0.0, 0.0)),
    ],
)
def test_it_obeys_the_permit(permit: Permit, expected: tuple[float, float]) -> None:
    guard = Guard()
    assert guard.filter(estimate_of(permit=permit), 0.5, 1.0) == pytest.approx(expected)
    assert expected == (0.5, 1.0) or guard.intervention.cause == "permit"


def test_beacons_and_the_world_frame_are_no_obstacles() -> None:
    beacon = replace(tracked(0.5, 0.0), status=Status.POSITION, reason_code=ReasonCode.BEACON)
    assert Guard().filter(estimate_of(peers={"a1": beacon, WORLD: tracked(0.5, 0.0)}), 0.5, 0.0) == (0.5, 0.0)


@pytest.mark.parametrize("falls_silent", [False, True])
def test_a_robot_passes_a_peer_in_its_way_even_after_that_has_fallen_silent(falls_silent: bool) -> None:
    place = 3 + 0j
    causes = set()

    def observe(now: float, position: complex, heading: float, twist: tuple) -> Estimate:
        causes.add(guard.intervention and guard.intervention.cause)
        seen = (place - position) * rect(1.0, -heading)
        velocity = -twist[0] - 1j * twist[2] * seen
        peer = tracked(seen.real, seen.imag, (velocity.real, velocity.imag, 0.0))
        return estimate_of(now, {"r2": NO_DATA_ESTIMATE if falls_silent and now > 0.5 else peer}, twist=twist)

    guard = Guard()
    path = drive(guard, observe, 6 + 0j, 30.0)
    assert min(abs(each - place) for each in path) > 0.5
    assert abs(path[-1] - 6) < 0.3
    assert causes == {None, "silent_peer" if falls_silent else "peer"}


@pytest.mark.parametrize("place", [0.6 + 0j, 0.6j, -0.6 + 0j, 2 + 0.1j])
def test_a_robot_passes_a_peer_of_which_it_has_only_ranges(place: complex) -> None:
    random = np.random.default_rng(0)

    def observe(now: float, position: complex, heading: float, twist: tuple) -> Estimate:
        ranges = ((0.0, abs(place - position) + random.normal(0.0, 0.03)),)
        fresh = {"r2": FreshData(ranges, twist=(0.0, 0.0, 0.0))}
        return estimate_of(now, {"r2": NO_DATA_ESTIMATE}, twist=twist, fresh=fresh)

    path = drive(Guard(), observe, 5 + 0j, 60.0)
    assert min(abs(each - place) for each in path) > 0.4
    assert abs(path[-1] - 5) < 0.3


def test_a_robot_that_moves_sideways_slides_around_a_peer() -> None:
    guard, position, closest = Guard(), 0j, inf
    for k in range(200):
        wanted = (4 - position) / max(abs(4 - position), 1.0)
        estimate = estimate_of(k * STEP_S, {"r2": tracked(2 - position.real, -position.imag)})
        position += STEP_S * complex(*guard.filter_velocity(estimate, wanted.real, wanted.imag))
        closest = min(closest, abs(position - 2))
    assert closest > 0.5
    assert abs(position - 4) < 0.1


@pytest.mark.parametrize("corners", [SQUARE, SQUARE[::-1]])
@pytest.mark.parametrize("goal", [9 + 3j, 9 + 9j, -4 + 2j])
def test_a_robot_stays_inside_its_boundary(corners: list, goal: complex) -> None:
    path = np.array(drive(Guard(boundary=corners), in_world, goal, 30.0, start=3 + 3j))
    margin = min(path.real.min(), path.imag.min(), 6 - path.real.max(), 6 - path.imag.max())
    assert 0.2 < margin < 0.8


def test_a_robot_outside_its_boundary_may_only_return() -> None:
    assert Guard(boundary=SQUARE).filter_velocity(in_world(0.0, 7 + 3j, 0.0, (0, 0, 0)), 0.5, 0.0)[0] <= 0
    assert Guard(boundary=SQUARE).filter(in_world(0.0, 7 + 3j, pi, (0, 0, 0)), 0.5, 0.0) == (0.5, 0.0)


def test_a_boundary_needs_a_world_pose() -> None:
    guard = Guard(boundary=SQUARE)
    assert guard.filter(estimate_of(), 0.5, 0.0) == (0.0, 0.0)
    assert guard.intervention.cause == "no_world_pose"


@pytest.mark.parametrize(
    "arguments",
    [{"radius": 0}, {"deceleration": nan}, {"peer_radius": "1"}, {"boundary": SQUARE[:2]}, {"boundary": [1, 2, 3]}],
)
def test_invalid_settings_are_refused(arguments: dict) -> None:
    with pytest.raises(ConfigurationError, match=next(iter(arguments))):
        Guard(**arguments)


def test_a_guard_serves_one_robot() -> None:
    guard = Guard()
    guard.filter(estimate_of(), 0.1, 0.0)
    with pytest.raises(ValueError, match="give each robot its own Guard"):
        guard.filter(replace(estimate_of(), robot="r2"), 0.1, 0.0)


def test_a_range_that_grows_without_motion_is_believed_only_slowly() -> None:
    history, distances = RangeHistory(), []
    for k, value in enumerate([1.0] * 10 + [0.2] + [1.0] * 9 + [1.6] * 150):
        history.move(0.0, STEP_S)
        history.take(FreshData(((0.0, value),)), k * STEP_S)
        distances.append(history.distance)
    assert distances[10] > 0.9  # a single outlier
    assert distances[23] < 1.2
    assert distances[-1] == pytest.approx(1.6, abs=0.01)
