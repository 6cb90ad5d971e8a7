"""The reported reason names the actual cause: missing odometry, clock offsets or uninformative odometry."""

from dataclasses import replace
from math import inf

import pytest

from dgorl import Localizer, Odometry, Range, RelativePose, Rssi, Status
from dgorl.configuration import Configuration, merge
from dgorl.measurements import Displacement
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.support.driven import estimates_of, random_walk_log


def add_odometry(localizer: Localizer, robot: str, begin: float, seconds: int = 20) -> None:
    for k in range(2 * seconds):
        localizer.add(Odometry(robot, begin + k / 2, begin + k / 2 + 0.5, 0.4, 0.1 if robot < "b" else -0.2))


@pytest.mark.parametrize(
    "measurement",
    [
        Range("a", "quiet", 3.0, 4.0, 0.1),
        Rssi("quiet", "a", 3.0, -60.0),
        Range("quiet", "b", 3.0, 4.0, 0.1),
        RelativePose("world", "quiet", 0.0, 1.0, 2.0, 0.0, (1.0, 0.0, 0.0, 1.0, 0.0, 1.0), prior=True),
    ],
)
def test_robot_that_only_appears_in_measurements_is_isolated_for_lack_of_odometry(
    measurement: Range | Rssi | RelativePose,
) -> None:
    localizer = Localizer("a")
    add_odometry(localizer, "a", 0.0)
    add_odometry(localizer, "b", 0.0)
    assert "quiet" not in localizer.update(2.0)  # no measurement refers to it yet
    localizer.add(measurement)
    peer = localizer.update(10.0)["quiet"]
    assert (peer.status, peer.pose, peer.age) == (Status.ISOLATED, None, inf)
    assert peer.reason == "no odometry from quiet, and its odometry type is not `none`"
    assert peer.resolve_by == "send the odometry of quiet, or declare it a tag with the odometry type `none`"
    add_odometry(localizer, "quiet", 10.0)
    assert localizer.update(15.0)["quiet"].reason != peer.reason


def test_ego_without_odometry_gives_that_as_the_reason_for_its_peers() -> None:
    localizer = Localizer("quiet")
    add_odometry(localizer, "a", 0.0)
    localizer.add(Range("quiet", "a", 3.0, 4.0, 0.1))
    assert localizer.update(10.0)["a"].reason == "this robot has no odometry of its own"
    assert "quiet" not in localizer.update(10.0)


def test_unknown_robot_raises_a_key_error_that_lists_the_peers() -> None:
    localizer = Localizer("a")
    add_odometry(localizer, "a", 0.0)
    add_odometry(localizer, "b", 0.0)
    with pytest.raises(KeyError, match="a knows no robot 'z' at 5 s; its peers are: b"):
        localizer.update(5.0)["z"]
    assert localizer.update(5.0).get("z") is None
    assert "z" not in localizer.update(5.0)


@pytest.mark.parametrize("offset", [-130.0, 95.0, 7200.0])
@pytest.mark.parametrize("offset_robot", ["a", "b"])
def test_clock_offset_is_given_as_the_reason(offset: float, offset_robot: str) -> None:
    """One robot's odometry timestamps are offset from those of its ranges, and both robots report the offset."""
    localizer = {name: Localizer(name) for name in "ab"}
    for each in localizer.values():
        for name in "ab":
            add_odometry(each, name, offset if name == offset_robot else 0.0)
        for k in range(40):
            each.add(Range("a", "b", k / 2, 5.0, 0.1))
    for now in (20.0, 20.0 + offset) if offset > 0 else (20.0 + offset, 20.0):
        last = {name: each.update(now) for name, each in localizer.items()}
    reason = f"the clocks differ by {abs(offset):.0f} s: {offset_robot} is measured at times when it has no odometry"
    assert last["a"]["b"].reason == last["b"]["a"].reason == reason
    assert last["a"]["b"].status == Status.ISOLATED


@pytest.mark.long
@pytest.mark.parametrize("too_fast", ["v", "omega"])
@pytest.mark.parametrize("since", [0.0, 30.0])
def test_rejected_odometry_is_not_reported_as_missing(too_fast: str, since: float) -> None:
    """The odometry is in millimeters or degrees, either from the start or from a later time."""
    localizer = Localizer("r1")
    add_odometry(localizer, "r1", 0.0, 60)
    for k in range(60):
        v, omega = (0.3, 0.1) if k < since else (300.0, 0.1) if too_fast == "v" else (0.3, 17.0)
        localizer.add(Odometry("r2", float(k), k + 1.0, v, omega))
        localizer.add(Range("r1", "r2", k + 0.5, 3.0, 0.1))
    peer = localizer.update(60.0)["r2"]
    assert peer.status is Status.ISOLATED
    assert peer.reason == "the odometry of r2 is rejected: it is far faster than the limits of 1 m/s and 2 rad/s"
    assert "`motion.maximum_speed`" in peer.resolve_by


def test_rejected_ego_odometry_is_not_reported_as_missing() -> None:
    localizer = Localizer("r1")
    add_odometry(localizer, "r2", 0.0, 20)
    for k in range(20):
        localizer.add(Odometry("r1", float(k), k + 1.0, 0.3, 50.0))
        localizer.add(Range("r1", "r2", k + 0.5, 3.0, 0.1))
    assert localizer.update(20.0)["r2"].reason.startswith("the odometry of r1 is rejected: it is far faster")


def test_initial_pose_alone_does_not_indicate_a_clock_offset() -> None:
    """An initial pose does not count as a measurement whose timestamp is compared with the odometry."""
    localizer = Localizer("a")
    for robot, x in (("a", 0.0), ("b", 3.0)):
        localizer.add(RelativePose("world", robot, 0.0, x, 0.0, 0.0, (0.1, 0.0, 0.0, 0.1, 0.0, 0.1), prior=True))
    add_odometry(localizer, "a", 0.0, 40)
    add_odometry(localizer, "b", 0.0, 8)
    assert localizer.update(40.0)["b"].reason == "no odometry from b for 32 s"


@pytest.mark.slow
def test_robot_that_starts_later_is_not_reported_as_a_clock_offset() -> None:
    localizer = Localizer("a")
    add_odometry(localizer, "a", 0.0, 300)
    add_odometry(localizer, "b", 200.0, 100)
    for k in range(100):
        localizer.add(Range("a", "b", 200.0 + k, 5.0, 0.1))
    assert "clocks" not in localizer.update(250.0)["b"].reason
    assert "clocks" not in localizer.update(320.0)["b"].reason


@pytest.mark.slow
def test_uninformative_odometry_is_not_reported_as_straight_driving() -> None:
    """The robots drive curves, but their odometry has a standard deviation of 30 m."""
    log = simulate(Scenario(robots=3, area=15.0, sensors=("range",), steps=100, odometry_noise=0.2, seed=4))
    vague = [
        replace(m, covariance=(900.0, 0.0, 0.0, 900.0, 0.0, 400.0)) if isinstance(m, Displacement) else m
        for m in log.measurements
    ]
    localizer = Localizer("r1")
    for m in vague:
        localizer.add(m)
    estimates = [localizer.update(k / 2) for k in range(1, 101)][40:]
    ambiguous = [peer.reason for estimate in estimates for peer in estimate.values() if peer.status == Status.AMBIGUOUS]
    assert len(ambiguous) == sum(len(estimate) for estimate in estimates)
    assert not any("driven straight" in reason for reason in ambiguous)
    assert sum("too uncertain to show the turns" in reason for reason in ambiguous) > len(ambiguous) / 2


@pytest.mark.parametrize(("gap_s", "is_mentioned"), [(12.0, True), (100.0, False), (200.0, False)])
def test_reason_for_an_odometry_gap_does_not_depend_on_update_times(gap_s: float, is_mentioned: bool) -> None:
    """A gap that began more than ``history`` seconds ago may have been discarded, so no reason mentions it."""
    configuration = merge(Configuration(), {"history": 30.0}, "test")
    resumed_at = 10.0 + gap_s
    reasons = set()
    for offset in (0.0, 1.1, 2.3, 3.7):
        localizer = Localizer("a", configuration)
        add_odometry(localizer, "a", 0.0, 10)
        add_odometry(localizer, "b", 0.0, int(resumed_at) + 4)
        for k in range(1, int(resumed_at // 5) + 1):
            localizer.update(5.0 * k + offset)
        add_odometry(localizer, "a", resumed_at, 4)
        localizer.add(Range("a", "b", resumed_at + 2.0, 4.0, 0.1))
        reasons.add(localizer.update(resumed_at + 4.0)["b"].reason)
    assert len(reasons) == 1
    assert ("no odometry from a for" in reasons.pop()) == is_mentioned


def test_unknown_path_loss_model_is_given_as_the_reason_with_rssi() -> None:
    log = random_walk_log([(0.0, 0.0), (12.0, 0.0)], 40.0, sensor="rssi")
    peer = estimates_of(log, [40.0], radio={"reciprocity": 0.0})[0]["r2"]
    assert (peer.reason, peer.resolve_by) == ("the path-loss model is still being estimated", "r2: drive away and back")
