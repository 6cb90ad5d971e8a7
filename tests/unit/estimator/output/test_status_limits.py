"""A peer's status follows from the long axis of its ellipse and from its heading."""

from math import degrees, inf, nan, radians
from types import SimpleNamespace

import numpy as np
import pytest

from dgorl import Configuration, ReasonCode, Status, se2
from dgorl.configuration import StatusLimits
from dgorl.estimator.optimization.graph.propagation import Relative
from dgorl.estimator.output.status import blame_own_odometry, classify, is_heading_outdated, is_tracked
from dgorl.geometry.ellipse import major_sigma
from dgorl.measurements import WORLD

SETTINGS = Configuration(status=StatusLimits(heading=degrees(0.5)))
NEAR = np.array([3.0, 0.0, 0.0])
FAR = np.array([12.0, 16.0, 0.0])


def covariance(xx=0.01, xy=0.0, yy=0.01, tt=0.01):
    return np.array([[xx, xy, 0.0], [xy, yy, 0.0], [0.0, 0.0, tt]])


def test_the_major_axis_is_the_root_of_the_largest_eigenvalue():
    assert major_sigma(7.0, -2.0, 1.5) ** 2 == pytest.approx(np.linalg.eigvalsh([[7.0, -2.0], [-2.0, 1.5]])[1])
    assert major_sigma(-1e-20, 0.0, -1e-20) >= 0.0


@pytest.mark.parametrize(
    ("pose", "entries", "status"),
    [
        (NEAR, {"xx": 1.0, "yy": 1.0, "tt": 0.25}, Status.TRACKED),
        (NEAR, {"tt": -1e-20}, Status.TRACKED),
        (NEAR, {"tt": 0.26}, Status.POSITION),
        (NEAR, {"xx": 1.01}, Status.UNOBSERVABLE),
        (NEAR, {"yy": 1.01}, Status.UNOBSERVABLE),
        (NEAR, {"xx": 0.7, "yy": 0.7, "xy": 0.4}, Status.UNOBSERVABLE),
        (NEAR, {"xx": nan}, Status.UNOBSERVABLE),
        (NEAR, {"tt": inf}, Status.UNOBSERVABLE),
        (FAR, {"xx": 8.9}, Status.TRACKED),
        (FAR, {"xx": 9.1}, Status.UNOBSERVABLE),
    ],
)
def test_the_status_changes_at_its_limits(pose, entries, status):
    assert classify("a", pose, covariance(**entries), SETTINGS)[0] is status
    assert is_tracked(pose, covariance(**entries), SETTINGS.status) == (status is Status.TRACKED)


@pytest.mark.parametrize(("distance", "limit"), [(0.0, 1 / 3), (0.48, 1 / 3), (1.3, 0.65), (2.5, 1.0)])
def test_a_close_peer_is_located_only_if_its_side_is_known(distance, limit):
    pose = np.array([0.0, distance, 0.0])
    assert classify("a", pose, covariance(xx=(0.99 * limit) ** 2), SETTINGS)[0] is Status.TRACKED
    assert classify("a", pose, covariance(xx=(1.01 * limit) ** 2), SETTINGS)[0] is Status.UNOBSERVABLE
    assert classify("a", pose, covariance(xx=0.99), SETTINGS, is_world=True)[0] is Status.TRACKED
    assert classify(WORLD, pose, covariance(xx=0.99), SETTINGS)[0] is Status.TRACKED


def test_the_distance_from_the_origin_of_the_world_allows_no_larger_error():
    assert classify(WORLD, FAR, covariance(xx=1.1), SETTINGS)[0] is Status.UNOBSERVABLE


@pytest.mark.parametrize(("linear", "direction"), [(None, "its distance from a"), (covariance(), "its bearing from a")])
def test_the_reason_names_the_weak_direction_of_the_linear_covariance(linear, direction):
    assert direction in classify("a", NEAR, covariance(xx=4.0), SETTINGS, linear)[1].text


@pytest.mark.parametrize(("rest", "age", "is_blamed"), [(0.01, 0.5, True), (4.0, 1.0, False), (4.0, 1.1, True)])
def test_own_odometry_is_blamed_if_it_is_missing_or_explains_the_status(rest, age, is_blamed):
    noise = covariance(tt=0.2)
    back = se2.adjoint(se2.inverse(NEAR))
    total = covariance(xx=rest) + back @ noise @ back.T
    reason = blame_own_odometry("a", Relative(NEAR, total, total), Status.UNOBSERVABLE, noise, age, SETTINGS)
    assert (reason and reason.code) == (ReasonCode.OWN_ODOMETRY_LATE if is_blamed else None)


@pytest.mark.parametrize(("until", "excess", "is_outdated"), [(4.0, 0.0, True), (4.0, 0.01, False), (5.0, 0.0, False)])
def test_a_heading_is_outdated_only_if_predicted_motion_explains_it(until, excess, is_outdated):
    core = SimpleNamespace(covered_until=lambda _: until, prediction_covariance=lambda *_: covariance(tt=0.5))
    view = SimpleNamespace(motion=None, configuration=SETTINGS)
    seen = covariance(tt=0.5 + radians(SETTINGS.status.heading) ** 2 + excess)
    assert is_heading_outdated(view, SimpleNamespace(core=core), seen, 5.0) == is_outdated
