"""Which frame a team uses, when a robot has a pose in it, and what counts as a jump."""

from math import inf, pi
from types import SimpleNamespace

import numpy as np
import pytest

from dgorl import Configuration, Odometry, PeerEstimate, ReasonCode, Status
from dgorl.configuration import merge
from dgorl.estimate import Estimate, TeamFrameStatus
from dgorl.estimator.optimization.graph.propagation import move_covariance
from dgorl.estimator.output.chain import UncertainPose
from dgorl.estimator.output.team_frame import TeamFrame, cancelling_noise, compose_team_pose, current_segment, step_from
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.output.world_verdict import hear_witnesses
from dgorl.estimator.store.segments import odometry
from dgorl.estimator.store.store import MeasurementStore
from dgorl.measurements import WORLD, FramePose

NOW = 20.0
SMALL = 1e-4 * np.eye(3)
UPPER = (0.04, 0.001, 0.002, 0.03, 0.003, 0.005)
BOTH = (("a", 0, NOW), ("b", 0, NOW))
SURVEYED = {"beacons": {"x": [0.0, 0.0], "y": [9.0, 0.0], "z": [0.0, 9.0]}}


class Scene:
    """Robots that drive straight at 0.5 m/s. A drive is a name, a start, an end and optionally an epoch."""

    def __init__(self, drives=BOTH, announced=(), world_since=inf, has_gyro=False, **settings):
        self.store = MeasurementStore(merge(Configuration(), settings, "the test"))
        for name, start, end, *epoch in drives:
            starts = np.arange(start, end, 0.5).tolist()
            self.store.extend(Odometry(name, t, t + 0.5, 0.5, 0.0, *epoch, gyro_aided=has_gyro) for t in starts)
        self.store.accept(NOW, True)
        self.frame = TeamFrame()
        self.frame.world_since = world_since
        for pose in announced:
            self.frame.add_bundle(pose)

    def segment(self, name="a"):
        return current_segment(self.store.view, name, NOW)

    def locate(self, ego="b", peers=None, **team):
        state = TeamNow((), (), **team)
        own = self.segment(ego)
        testimony = hear_witnesses(self.store.view, state, ego, own and own.key, NOW)
        found = self.frame.locate(
            self.store.view, state, Estimate(ego, NOW, peers or {}, {}, SimpleNamespace), testimony
        )
        return found() if callable(found) else found

    def carrier(self, **team):
        return self.frame.carrier(self.store.view, TeamNow((), (), **team), self.segment(), NOW)

    def jumps(self, peers=(), now=NOW, **team):
        estimate = Estimate("b", now, dict.fromkeys(peers, seen()), {}, SimpleNamespace)
        return self.frame.count_jumps(self.store.view, TeamNow((), (), **team), estimate)

    def forget(self, before):
        self.frame.forget(self.store.view, before)
        self.store.forget(before)


def seen(status=Status.TRACKED, code=ReasonCode.NONE, covariance=SMALL):
    """Return a peer that is 2 m to the left."""
    pose = np.array([0.0, 2.0, 0.0])
    return PeerEstimate(pose, covariance, status, 1.0, 0.0, tangent_covariance=covariance, reason_code=code)


def at(stamp, x=100.0, robot="a", **more):
    return FramePose(robot, stamp, x, 0.0, 0.0, **more)


def parameters(**values):
    return SimpleNamespace(value=lambda name, _: values.get(name, 0.0))


@pytest.mark.parametrize(("settings", "reference", "other"), [({}, "a", "b"), ({"reference": "b"}, "b", "a")])
def test_the_frame_is_the_odometry_of_the_configured_or_first_robot(settings, reference, other):
    scene = Scene(**settings)
    assert scene.locate(reference).pose == pytest.approx([10.0, 0.0, 0.0])
    found = scene.locate(other, {reference: seen(), WORLD: seen()})
    assert (found.frame, found.jumps) == (f"{reference}/odom", 0)
    assert found.pose == pytest.approx([10.0, -2.0, 0.0])
    assert found.tangent_covariance[2, 2] == pytest.approx(1e-4)


@pytest.mark.parametrize("world", [{"world_since": NOW}, SURVEYED])
@pytest.mark.parametrize("ego", ["a", "b"])
def test_a_known_pose_or_surveyed_beacons_give_the_world_frame(world, ego):
    found = Scene(announced=[None] if ego == "b" else [], **world).locate(ego, {WORLD: seen()})
    assert found.frame == WORLD
    assert found.pose == pytest.approx([0.0, -2.0, 0.0])


def test_the_world_frame_comes_through_the_first_located_peer_that_announces_it():
    announced = [at(NOW, x, name, covariance=UPPER) for x, name in enumerate("edca")]
    scene = Scene([(name, 0, NOW) for name in "bcde"], announced, world_since=0.0)
    found = scene.locate("b", {"d": seen(), "e": seen()})
    assert found.pose == pytest.approx([1.0, -2.0, 0.0])
    assert found.covariance[0, 0] > UPPER[0]


@pytest.mark.parametrize(
    ("ends", "peer", "status"),
    [
        ((20, 5), seen(), TeamFrameStatus.OWN_ODOMETRY_LATE),
        ((20, 18), seen(Status.AMBIGUOUS), TeamFrameStatus.OWN_ODOMETRY_LATE),
        ((5, 20), seen(), TeamFrameStatus.NO_REFERENCE),
        ((18, 20), seen(), TeamFrameStatus.NO_REFERENCE),
        ((20, 20), seen(Status.AMBIGUOUS), TeamFrameStatus.NOT_LOCATED),
        ((20, 20), seen(Status.POSITION, ReasonCode.TAG), TeamFrameStatus.NOT_LOCATED),
        ((20, 20), seen(Status.POSITION, covariance=np.eye(3)), TeamFrameStatus.UNCERTAIN),
    ],
)
def test_the_status_says_why_there_is_no_pose(ends, peer, status):
    assert Scene([("a", 0, ends[0]), ("b", 0, ends[1])]).locate("b", {"a": peer}) is status


@pytest.mark.parametrize(
    ("code", "status"),
    [(ReasonCode.NONE, TeamFrameStatus.NOT_LOCATED), (ReasonCode.OWN_ODOMETRY_LATE, TeamFrameStatus.OWN_ODOMETRY_LATE)],
)
def test_an_uncertain_world_pose_is_not_published(code, status):
    assert Scene(world_since=0.0).locate("b", {WORLD: seen(Status.UNOBSERVABLE, code)}) is status


@pytest.mark.parametrize("verdict", ["suspects", "excluded"])
def test_a_faulty_robot_has_no_pose(verdict):
    scene = Scene()
    faulty = {verdict: {scene.segment("b").key}}
    assert scene.locate("b", {"a": seen()}, **faulty) is TeamFrameStatus.INCONSISTENT
    assert Scene(announced=[None]).locate("b", **faulty) is TeamFrameStatus.NO_REFERENCE


@pytest.mark.parametrize("announced", [None, at(20.01), at(-0.01), at(10.0, epoch=1)])
@pytest.mark.parametrize("ego", ["a", "b"])
def test_a_live_team_needs_an_announced_pose_within_the_odometry(announced, ego):
    assert Scene(announced=[announced]).locate(ego, {"a": seen()}) is TeamFrameStatus.NO_REFERENCE


@pytest.mark.parametrize(("stamp", "x"), [(-0.001, 110.0), (10.2, 104.9), (20.001, 100.0)])
def test_odometry_continues_an_announced_pose(stamp, x):
    assert Scene(announced=[at(stamp)]).carrier().pose == pytest.approx([x, 0.0, 0.0])


def test_an_announced_pose_needs_the_odometry_that_follows_it():
    old, recent = Scene(announced=[at(7.0)]), Scene(announced=[at(12.0)])
    old.forget(10.0)
    recent.forget(10.0)
    assert old.carrier() is None
    assert recent.carrier().pose[0] == pytest.approx(104.0)


@pytest.mark.parametrize(("covariance", "x"), [(None, 103.75), (UPPER, 104.0)])
def test_the_clock_offset_shifts_all_announced_poses_and_the_lag_those_of_odometry(covariance, x):
    scene = Scene(announced=[at(10.0, covariance=covariance)], motion={"lag": 0.5})
    assert scene.carrier(clocks={"a": SimpleNamespace(offset=2.0)}).pose[0] == pytest.approx(x)


def test_the_drift_between_the_two_newest_announced_poses_is_extrapolated():
    carrier = Scene(announced=[at(14.0, 101.1), at(12.0), at(14.0, 101.1), at(3.0)]).carrier()
    assert carrier.pose[0] == pytest.approx(104.1)
    assert carrier.tangent == pytest.approx(np.diag([0.3**2, 0.0, 0.0]))
    assert not Scene(announced=[at(12.0), at(12.0, 101.0)]).carrier().tangent.any()


def test_an_announced_world_pose_becomes_less_certain_with_driving():
    scene = Scene(announced=[at(3.0), at(12.0, covariance=UPPER)])
    stated = np.array([[0.04, 0.001, 0.002], [0.001, 0.03, 0.003], [0.002, 0.003, 0.005]])
    noise = np.linalg.inv(odometry([scene.segment()], [24], [40])[1]).sum(axis=0)
    expected = move_covariance(stated, np.array([4.0, 0.0, 0.0])) + noise + np.diag([0.2**2, 0.0, 0.0])
    assert scene.carrier().tangent == pytest.approx(expected)


@pytest.mark.parametrize("count", [31, 32])
def test_only_the_newest_announced_poses_and_epochs_are_kept(count):
    for later in ([at(30.0 + k) for k in range(count)], [at(30.0, epoch=1 + k) for k in range(count)]):
        assert (Scene(announced=[at(10.0), *later]).carrier() is None) == (count == 32)


@pytest.mark.parametrize("start", [0, 12])
def test_dropping_old_odometry_does_not_move_the_frame(start):
    scene = Scene([("a", start, NOW)])
    for before in (5.0, 10.0, 15.0):
        scene.forget(before)
        assert scene.carrier().pose[0] == pytest.approx((NOW - start) / 2)


def test_a_restart_of_the_reference_is_a_jump_even_after_its_odometry_is_dropped():
    scene = Scene([("a", 0, 4), ("a", 6, NOW, 1), ("b", 0, NOW)])
    assert (scene.jumps(now=5.0), scene.jumps(now=6.0)) == (0, 1)
    scene.forget(19.0)
    assert scene.jumps() == 1


@pytest.mark.parametrize(
    ("given", "robots", "jumps"),
    [
        ({}, "", 1),
        ({}, "ab", 0),
        ({"reference": "a"}, "", 0),
        ({"announced": [at(9.0)]}, "", 0),
        ({"announced": [at(9.0), at(1.0, robot="b")]}, "ab", 1),
        ({"announced": [None]}, "", 0),
        ({"reference": "c"}, "", 0),
    ],
)
def test_a_late_reference_is_a_jump_only_if_another_robot_gave_the_frame_before(given, robots, jumps):
    scene = Scene([("a", 5, NOW), ("b", 0, NOW)], **given)
    scene.frame.robots.update(robots)
    assert scene.jumps() == jumps


@pytest.mark.parametrize(
    ("given", "peers", "jumps"),
    [
        ({}, ["a", "c"], 2),
        ({"world_since": 0.0}, [WORLD, "a"], 4),
        (SURVEYED, [WORLD, "a"], 4),
        ({"world_since": 0.0}, ["a", "c"], 2 + 4 + 8),
        # The counter of a world pose begins at those of its robot, so the reference does not count again.
        ({"world_since": 5.0}, [WORLD], 1 + 4),
    ],
)
def test_relocalizations_count_if_the_frame_can_pass_through_them(given, peers, jumps):
    assert Scene(**given).jumps(peers, jumps={("a", "b"): 2, ("b", WORLD): 4, ("b", "c"): 8}) == jumps


@pytest.mark.parametrize(
    ("values", "has_gyro", "error", "lag"),
    [
        ({"lag": -0.2, "gyro_scale": 0.5}, False, 0.05, 0.0),
        ({"lag": 0.2, "turn_scale": -0.5}, False, 0.5, 0.2),
        ({"gyro_scale": 0.2, "turn_scale": 0.5}, True, 0.2, 0.0),
        ({"speed_scale": 1.5}, False, 1.0, 0.0),
    ],
)
def test_predicted_motion_cancels_except_for_the_odometry_error(values, has_gyro, error, lag):
    scene = Scene([("a", 0, 19)], has_gyro=has_gyro)
    view = scene.store.view
    noise = cancelling_noise(view, TeamNow((), (), parameters=parameters(**values)), scene.segment(), NOW)
    assert noise == pytest.approx((1 - error**2) * scene.segment().core.prediction_covariance(NOW - lag, view.motion))


@pytest.mark.parametrize(("cancelling", "left"), [(0.4e-4, 0.6e-4), (1e-4, 1e-4), (2e-4, 1e-4)])
def test_noise_cancels_only_if_the_covariance_contains_it(cancelling, left):
    assert step_from(seen(), np.diag([0.0, 0.0, cancelling])).tangent[2, 2] == pytest.approx(left)


def test_the_covariance_is_in_the_axes_of_the_frame():
    steps = [UncertainPose(np.zeros(3), np.diag([9.0, 4.0, 0.0]))]
    found = compose_team_pose("a/odom", 0, None, np.array([0.0, 0.0, pi / 2]), steps)
    assert np.diag(found.covariance) == pytest.approx([4.0, 9.0, 0.0])
