"""Odometry as a pose graph stores it: a chain of poses, each connected to the previous one by a step."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from dgorl import _core, se2
from dgorl.configuration import Configuration, Motion
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.logs.log import Log
from dgorl.logs.text import rounding
from dgorl.measurements import Displacement, Odometry
from dgorl.se2 import Array


@dataclass(frozen=True, eq=False)
class Chain:
    """One robot's poses at the timestamps ``stamps`` (N,), in seconds.

    ``steps`` (N, 3) holds the motion from the previous pose in that pose's frame, and NaN where odometry is missing.
    ``covariances`` (N, 3, 3) are those of the steps, in the frame at their end. ``gyro_aided`` (N,) marks the steps
    whose turn comes from a gyro.
    """

    robot: str
    stamps: Array
    steps: Array
    covariances: Array
    gyro_aided: Sequence[bool]

    @cached_property
    def joined(self) -> NDArray[np.intp]:
        """The indices of the poses that odometry connects to the previous pose.

        The first pose after a gap is absent.
        """
        return np.flatnonzero(np.isfinite(self.steps[:, 0]))

    def dead_reckon(self, start: Sequence[float]) -> Array:
        """Return the dead-reckoned poses (N, 3) from ``start``. The robot does not move during gaps."""
        return np.asarray(_core.chain(np.asarray(start, dtype=float), np.nan_to_num(self.steps[1:])))


def chains(log: Log) -> dict[str, Chain]:
    """Return each robot's odometry as a chain of poses. Steps without a covariance get that of the motion model."""
    configuration = log.settings()
    rows: dict[str, list[Odometry | Displacement]] = {}
    for measurement in log.measurements:
        if isinstance(measurement, Odometry | Displacement):
            rows.setdefault(measurement.robot, []).append(measurement)
    return {robot: _chain(robot, rows[robot], configuration) for robot in log.robots if robot in rows}


def _chain(robot: str, rows: Sequence[Odometry | Displacement], configuration: Configuration) -> Chain:
    rows = sorted(rows, key=lambda m: (m.start, m.end))
    moved = np.array(
        [
            (m.v * (m.end - m.start), 0.0, m.omega * (m.end - m.start)) if isinstance(m, Odometry) else
            (m.dx, m.dy, m.dtheta)
            for m in rows
        ]
    )  # fmt: skip
    twists = np.array([isinstance(m, Odometry) for m in rows])
    durations, is_aided = np.array([m.end - m.start for m in rows]), np.array([m.gyro_aided for m in rows])
    noise = _noise(moved, durations, is_aided, motion_settings(configuration, robot))
    moved[twists] = se2.exp(moved[twists])
    stamps, steps, covariances = [rows[0].start], [np.full(3, np.nan)], [np.full((3, 3), np.nan)]
    gyro_aided = [False]
    for m, step, modeled in zip(rows, moved, noise, strict=True):
        if m.end <= stamps[-1]:
            continue  # Of two measurements for the same time, the first is used.
        if m.start > stamps[-1] + rounding(stamps[-1]):  # There is a gap.
            gyro_aided.append(False)
            stamps.append(m.start)
            steps.append(np.full(3, np.nan))
            covariances.append(np.full((3, 3), np.nan))
        stamps.append(m.end)
        steps.append(step)
        gyro_aided.append(m.gyro_aided)
        stated = m.covariance if isinstance(m, Displacement) else None
        covariances.append(modeled if stated is None else at_end(stated, step[2]))
    return Chain(robot, np.array(stamps), np.array(steps), np.array(covariances), gyro_aided)


def at_end(upper: Sequence[float], dtheta: float) -> Array:
    """Convert a step's covariance from an upper triangle in its start frame to a matrix (3, 3) in its end frame."""
    xx, xy, xt, yy, yt, tt = upper
    turn = np.eye(3)
    turn[:2, :2] = se2.rotation(-dtheta)
    return np.asarray(turn @ np.array([[xx, xy, xt], [xy, yy, yt], [xt, yt, tt]]) @ turn.T)


def at_start(covariance: Array, dtheta: float) -> tuple[float, float, float, float, float, float]:
    """Convert a step's covariance from a matrix (3, 3) in its end frame to an upper triangle in its start frame."""
    turn = np.eye(3)
    turn[:2, :2] = se2.rotation(dtheta)
    q = (turn @ covariance @ turn.T).tolist()
    return q[0][0], q[0][1], q[0][2], q[1][1], q[1][2], q[2][2]


def _noise(moved: Array, duration: Array, is_aided: NDArray[np.bool_], m: Motion) -> Array:
    """Return the covariances (N, 3, 3) that the odometry noise model gives to steps (N, 3) of these durations.

    ``is_aided`` (N,) marks the steps whose turn comes from a gyro.
    """
    distance, turn = np.hypot(moved[:, 0], moved[:, 1]), np.abs(moved[:, 2])
    drift = m.position_per_second**2 * duration
    heading = m.heading_per_second**2 * duration + m.heading_per_radian**2 * turn + m.heading_per_metre**2 * distance
    heading = np.where(is_aided, m.gyro_per_second**2 * duration + m.gyro_per_radian**2 * turn, heading)
    diagonal = [drift + m.forward_per_metre**2 * distance, drift + m.lateral_per_metre**2 * distance, heading]
    return np.asarray(np.einsum("kn,kj->njk", np.array(diagonal), np.eye(3)))
