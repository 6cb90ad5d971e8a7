"""Another simulator gets the estimates of a closed loop from its true poses, and both can have perfect ones."""

from math import nan

import numpy as np
import pytest

from dgorl import (
    WORLD,
    ClosedLoop,
    ConfigurationError,
    DeadBand,
    Guard,
    Person,
    PowerLoss,
    SimulatedLocalization,
    Status,
    Wheels,
    se2,
)

STARTS = {"r1": (1.0, 2.0, 0.5), "r2": (4.0, 0.0, 2.0)}


def circle(estimate):
    return 0.5, 0.4 if estimate.robot == "r1" else -0.7


@pytest.mark.parametrize("perfect", [False, True])
def test_the_true_poses_of_a_closed_loop_give_its_estimates(perfect):
    options = {"known_starts": True, "gyros": True, "troubles": [PowerLoss("r2", 5.0)], "perfect": perfect}
    team = SimulatedLocalization(STARTS, seed=3, **options)
    for step in ClosedLoop(STARTS, seed=3, **options).run(circle, 6.0):
        estimates = team.step(step.truth)
        assert estimates.keys() == step.estimates.keys()
    assert estimates["r1"]["r2"].pose == pytest.approx(step.estimates["r1"]["r2"].pose, abs=1e-4)
    assert estimates["r1"]["r2"].age == pytest.approx(1.0)


@pytest.mark.parametrize(
    ("known_starts", "frame", "origin"), [(True, WORLD, (0, 0, 0)), (False, "r1/odom", STARTS["r1"])]
)
def test_perfect_estimates_are_the_truth_in_the_frame_that_the_team_would_have(known_starts, frame, origin):
    loop = ClosedLoop(STARTS, known_starts=known_starts, perfect=True, people={"anna": Person([(0, 5), (9, 5)])})
    *_, before, step = loop.run(circle, 3.0)
    estimate = step.estimates["r2"]
    assert estimate["r1"].pose == pytest.approx(se2.between(step.truth["r2"], step.truth["r1"]))
    assert estimate["r1"].velocity == pytest.approx(
        10 * (estimate["r1"].pose - before.estimates["r2"]["r1"].pose), abs=0.2
    )
    assert (estimate["r1"].status, estimate["anna"].status) == (Status.TRACKED, Status.POSITION)
    assert estimate.team_pose.frame == frame
    assert estimate.team_pose.pose == pytest.approx(se2.between(np.array(origin, float), step.truth["r2"]))
    assert estimate.permit.may_drive == known_starts


def test_a_guard_with_perfect_estimates_passes_a_dead_peer():
    guard = Guard()
    loop = ClosedLoop({"r1": (0, 0, 0), "r2": (3, 0, 0)}, perfect=True, troubles=[PowerLoss("r2", 0.0)])
    *_, last = loop.run(lambda estimate: guard.go_to(estimate, 6.0, 0.0, 0.5, frame="team"), 20.0)
    assert (last.contacts, guard.progress) == (0, "arrived")


def test_a_robot_that_is_put_elsewhere_has_no_odometry_of_that():
    team = SimulatedLocalization(STARTS)
    team.step(STARTS)
    assert team.step(STARTS | {"r1": (9.0, 9.0, 0.0)})["r1"].twist == (0.0, 0.0, 0.0)


def test_a_pose_may_be_a_column_that_the_simulator_changes_in_place():
    poses = {name: np.array(pose)[:, None] for name, pose in STARTS.items()}
    team = SimulatedLocalization(poses, perfect=True)
    for _ in range(2):
        poses["r2"][2] += 0.1
        estimates = team.step(poses)
    assert estimates["r2"].twist == pytest.approx((0.0, 0.0, 1.0))


@pytest.mark.parametrize(
    "poses", [{"r1": (0, 0, 0)}, STARTS | {"r2": (0, 0)}, STARTS | {"r2": (nan, 0, 0)}, [(0, 0, 0)]]
)
def test_a_missing_or_invalid_pose_is_refused_by_name(poses):
    with pytest.raises(ValueError, match="r2"):
        SimulatedLocalization(STARTS).step(poses)


@pytest.mark.parametrize("options", [{"wheels": Wheels()}, {"troubles": [DeadBand("r1", 0.0, 0.1)]}])
def test_options_of_the_physics_are_refused(options):
    with pytest.raises(ConfigurationError, match="model it in your simulator"):
        SimulatedLocalization(STARTS, **options)
