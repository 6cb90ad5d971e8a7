"""Exact fixes for teams that run errands, and the errors of their world poses."""

from dataclasses import replace
from math import inf

import numpy as np

from dgorl import Fix, se2
from dgorl.logs.log import in_order
from tests.support.driven import PERIOD
from tests.support.errands import circles, errand_log

RANGED_M = 0.5
"""Ranges between robots on these small circles give positions with about this standard deviation."""


def circling(seconds, **options):
    return errand_log([[circles(k, seconds)] for k in range(3)], **options)


def fixes_of(log, robot, since=0.0, until=inf, *, frame=(0.0, 0.0, 0.0), heading=True, antenna=(0.0, 0.0), sigma=0.1):
    """Yield a robot's true poses, as a map with the origin ``frame`` gives them."""
    for stamp, *pose in log.truth[robot].tolist():
        x, y, theta = se2.compose(frame, se2.compose(pose, (*antenna, 0.0))).tolist()
        if since <= stamp < until:
            yield Fix(robot, stamp, x, y, theta if heading else None, sigma, antenna=antenna)


def adding(log, *fixes):
    return replace(log, measurements=in_order([*log.measurements, *(fix for each in fixes for fix in each)]))


def world_error(log, estimate, frame=(0.0, 0.0, 0.0)):
    assert estimate.team_pose.frame == "world"
    truth = se2.compose(frame, log.truth[estimate.robot][round(estimate.stamp / PERIOD), 1:])
    return np.hypot(*(estimate.team_pose.pose - truth)[:2])


def blamed(estimate):
    return [fault.robot for fault in estimate.faults if fault.sensor == "fix"]
