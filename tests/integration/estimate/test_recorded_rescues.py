"""Logs in which a robot was stranded or misled, although the evidence for its pose was there."""

import shutil
from math import dist

import pytest

import dgorl
from dgorl import se2
from tests.support.recordings import recording

pytestmark = pytest.mark.long


def errors_of(log, robot, seconds, **options):
    """Return the errors in meters and radians of a robot's world poses, for each second that has one."""
    truth = log.truth[robot]
    errors = {}
    for tick in dgorl.localize(log, {"period": 1.0}, egos=[robot], **options):
        if tick.stamp > seconds.stop:
            break
        if tick.stamp >= seconds.start and (own := tick.estimates[robot].team_pose):
            true = truth[min(truth[:, 0].searchsorted(tick.stamp), len(truth) - 1), 1:]
            errors[tick.stamp] = dist(own.pose[:2], true[:2]), abs(se2.wrap(own.pose[2] - true[2]))
    return errors


@pytest.mark.parametrize(
    ("name", "seconds", "least_share"),
    [("carried", range(150, 160), 0.5), ("wrong_click", range(70, 93), 0.4), ("door", range(480, 520), 0.9)],
)
def test_a_robot_under_nav2_has_a_right_pose_after_an_accident(tmp_path, name, seconds, least_share):
    shutil.unpack_archive(recording(f"nav2/{name}.tar.xz"), tmp_path)
    errors = errors_of(dgorl.open(tmp_path / name), "r2", seconds)
    assert len(errors) >= least_share * len(seconds)
    assert all(meters < 1.0 and radians < 0.5 for meters, radians in errors.values())
