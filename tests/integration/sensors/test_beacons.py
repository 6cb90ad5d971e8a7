"""Beacons at known and unknown positions: initialization, the world frame, ambiguities and settings."""

import random
from dataclasses import replace

import numpy as np
import pytest

from dgorl import WORLD, Configuration, Displacement, Localizer, Range, ReasonCode, Status, localize, se2
from dgorl.configuration import merge
from dgorl.errors import ConfigurationError
from dgorl.logs.log import Log
from dgorl.replay import replay
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.metrics import position_nees
from dgorl.tools.evaluation.records import collect
from dgorl.tools.plotting.frames import team_view
from tests.support.driven import CALIBRATED

SCENARIO = Scenario(robots=2, area=12, beacons=4, sensors=("range", "bearing"), steps=40, comm_range=30, seed=3)


def settings(log: Log) -> Configuration:
    return merge(Configuration(), log.configuration, "the log")


def localizer_of(log: Log, measurements: object = None) -> Localizer:
    localizer = Localizer("r1", settings(log))
    for measurement in measurements or log.measurements:  # type: ignore[attr-defined]
        localizer.add(measurement)
    return localizer


@pytest.mark.long
def test_beacon_with_range_and_bearing_is_located_quickly_and_has_no_heading() -> None:
    log = simulate(SCENARIO)
    ticks = list(replay(log, settings(log), initial="unknown"))
    assert set(ticks[0].estimates) == {"r1", "r2"}  # a beacon is never an ego
    records = collect(ticks, log.truth)
    for beacon in SCENARIO.places:
        record = records.pairs["r1", beacon]
        assert Status.TRACKED not in record.status
        assert record.located[6:].all()  # from 3 s on
        error = np.hypot(*(record.pose - record.truth)[record.located, :2].T)
        assert np.sqrt(np.mean(error**2)) < 0.3
        assert (record.pose[record.located, 2] == 0).all()
        assert np.sqrt(record.covariance[record.located, 2, 2]).min() > 1.5  # the heading is unknown
    assert records.pairs["r1", "r2"].having(Status.TRACKED)[-1]


def test_robots_without_a_direct_link_are_located_through_beacons() -> None:
    log = simulate(SCENARIO)
    indirect = [m for m in log.measurements if {getattr(m, "robot", ""), getattr(m, "peer", "")} != {"r1", "r2"}]
    indirect = [m for m in indirect if {getattr(m, "observer", ""), getattr(m, "target", "")} != {"r1", "r2"}]
    estimate = localizer_of(log, indirect).update(20.0)
    assert estimate["r2"].status == Status.TRACKED
    truth = se2.between(log.truth["r1"][-1, 1:], log.truth["r2"][-1, 1:])
    np.testing.assert_allclose(estimate["r2"].pose, truth, atol=0.3)


@pytest.mark.long
def test_known_beacon_positions_define_the_world_frame() -> None:
    """Ranges alone, without initial poses, locate the robots in the frame of the surveyed positions."""
    log = simulate(replace(SCENARIO, sensors=("range",), surveyed=True, steps=80))
    records = collect(replay(log, settings(log), initial="unknown", egos=("r1",)), log.truth)
    assert team_view(records, "r1").note == "world frame, as estimated by r1"  # no initial pose is known
    record = records.pairs["r1", WORLD]
    # Random beacons can lie close together, and the world's origin is then not located all the time.
    assert np.isfinite(record.pose[-1]).all()
    assert position_nees(record)[-1] < 25.0
    assert np.hypot(*(se2.inverse(record.pose[-1]) - se2.inverse(record.truth[-1]))[:2]) < 1.5


@pytest.mark.slow
@pytest.mark.parametrize("surveyed", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_ranges_to_one_beacon_do_not_locate_robots_relative_to_each_other(surveyed: bool) -> None:
    """Ranges to one fixed point never determine the angle between two robots around it."""
    scenario = Scenario(robots=3, area=15, beacons=1, sensors=("range",), steps=160, comm_range=40, seed=3)
    log = simulate(replace(scenario, surveyed=surveyed))
    indirect = tuple(m for m in log.measurements if not isinstance(m, Range) or "b1" in (m.robot, m.peer))
    log = replace(log, measurements=indirect)
    records = collect(replay(log, settings(log), initial="unknown", egos=("r1",)), log.truth)
    for robot in ("r2", "r3"):
        record = records.pairs["r1", robot]
        errors = np.hypot(*(record.pose - record.truth)[:, :2].T)
        assert not (record.located & (errors > 2.0)).any()


@pytest.mark.long
def test_order_and_duplicates_do_not_matter() -> None:
    log = simulate(SCENARIO)
    shuffled = [*log.measurements, *log.measurements[::7]]
    random.Random(0).shuffle(shuffled)
    one, other = localizer_of(log).update(20.0), localizer_of(log, shuffled).update(20.0)
    for peer, peer_estimate in one.items():
        np.testing.assert_array_equal(peer_estimate.pose, other[peer].pose)
        np.testing.assert_array_equal(peer_estimate.covariance, other[peer].covariance)


@pytest.mark.long
def test_odometry_of_a_beacon_is_rejected() -> None:
    log = simulate(SCENARIO)
    localizer = localizer_of(log, [*log.measurements, Displacement("b1", 1.0, 1.5, 0.4, 0.0, 0.0)])
    estimate = localizer.update(20.0)
    assert estimate.rejected == {"odometry of b1, a beacon": 1}
    np.testing.assert_array_equal(estimate["b1"].pose, localizer_of(log).update(20.0)["b1"].pose)


@pytest.mark.parametrize("beacons", [{"a/b": None}, {"world": None}, {"b1": [1.0]}, {"b1": "here"}, ["b1"]])
def test_invalid_beacon_settings_are_rejected(beacons: object) -> None:
    with pytest.raises(ConfigurationError, match="beacons"):
        merge(Configuration(), {"beacons": beacons}, "team.yaml")


def test_error_for_an_invalid_beacon_position_names_the_beacon() -> None:
    expected = r"a list of 2 numbers within ±1e\+10 like \[1, 2\] or a list of 3 .* or null"
    with pytest.raises(ConfigurationError, match=rf"`beacons.door` must be {expected}, got \['0', '1'\]"):
        merge(Configuration(), {"beacons": {"door": ["0", "1"]}}, "team.yaml")


@pytest.mark.slow
def test_a_single_known_beacon_position_has_no_effect() -> None:
    """One point does not fix the orientation of a frame, so the beacon is treated as if its position were unknown."""
    log = simulate(Scenario(robots=3, area=20, beacons=1, surveyed=True, sensors=("range",), steps=80, seed=1))
    estimates = []
    for position in ([3.0, 4.0], None):
        configuration = merge(settings(log), {"beacons": {"b1": position}}, "team.yaml")
        last = list(replay(log, configuration, initial="unknown", egos=("r1",)))[-1].estimates["r1"]
        assert last["b1"].status == Status.POSITION
        estimates.append(last)
    np.testing.assert_array_equal(estimates[0]["b1"].pose, estimates[1]["b1"].pose)
    np.testing.assert_array_equal(estimates[0]["r2"].pose, estimates[1]["r2"].pose)


@pytest.mark.slow
@pytest.mark.parametrize("since", [30.0, 1e9])
def test_robots_are_located_while_only_one_of_several_surveyed_beacons_is_in_range(since: float) -> None:
    """Surveyed positions are used once a second beacon is measured. Until then, they must not block initialization."""
    log = simulate(Scenario(robots=3, area=20, beacons=3, surveyed=True, sensors=("range",), steps=160, seed=4))
    kept = tuple(
        m
        for m in log.measurements
        if not (isinstance(m, Range) and m.stamp < since and {m.robot, m.peer} & {"b2", "b3"})
    )
    log = replace(log, measurements=kept)
    records = collect(replay(log, settings(log), initial="unknown", egos=("r1",)), log.truth)
    assert records.pairs["r1", "r2"].located[60:].mean() > 0.8
    world = records.pairs["r1", WORLD].located if ("r1", WORLD) in records.pairs else np.zeros(1, bool)
    assert world[-1] == (since < 80.0)


@pytest.mark.slow
@pytest.mark.parametrize("turning", ["", "r1", "r2"])
@pytest.mark.parametrize("seed", [4])
def test_beacon_passed_in_a_straight_line_keeps_its_flip_ambiguity(seed: int, turning: str) -> None:
    """A second robot that measures only the beacon may be anywhere around it, so it cannot resolve the ambiguity."""
    rng, side = np.random.default_rng(seed), 4.0 if seed % 2 else -4.0
    localizer = Localizer("r1", Configuration(beacons={"a": None}, priors=CALIBRATED))
    poses = {"r1": np.zeros(3), "r2": np.array([-2.5, 0.0, 0.0])}
    located = 0
    for k in range(90):
        t = k / 2
        for robot, pose in poses.items():
            distance = float(np.hypot(*(pose[:2] - (10.0, side))))
            if distance < 12.0:
                localizer.add(Range(robot, "a", t, abs(distance + rng.normal(0, 0.1)), 0.1))
        for robot, pose in poses.items():
            turn = 0.175 * np.sin(t / 3) if robot == turning else 0.0
            noise = rng.normal(0, 0.004, 3)
            localizer.add(Displacement(robot, t, t + 0.5, 0.25 + noise[0], noise[1], turn + noise[2]))
            poses[robot] = se2.compose(pose, se2.exp(np.array([0.25, 0.0, turn])))
        if k > 20 and (peer_estimate := localizer.update(t + 0.5).get("a")) and peer_estimate.status is Status.POSITION:
            assert np.hypot(*(se2.transform(poses["r1"], peer_estimate.pose[:2]) - (10.0, side))) < 3.0
            located += 1
    # Once the beacon is out of range, the covariance also covers that the odometry may be worse than configured.
    # The update in which that ends the status is a matter of chance, but an ambiguous beacon must never be located.
    assert located >= 15 if turning == "r1" else located == 0


@pytest.mark.slow
def test_the_reason_of_an_uncertain_beacon_names_no_heading() -> None:
    log = simulate(Scenario(robots=3, gyro=True, beacons=3))
    beacons = [peer for e in list(localize(log))[-1].estimates.values() for name, peer in e.items() if name[0] == "b"]
    reasons = [peer.reason for peer in beacons if peer.reason_code is ReasonCode.POSITION_UNCERTAIN]
    assert reasons
    assert not any("heading" in reason for reason in reasons)
