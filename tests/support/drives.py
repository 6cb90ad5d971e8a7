"""Simulated odometry whose scale factors, lag and noise follow the estimator's motion model exactly."""

from dataclasses import replace
from pathlib import Path

import numpy as np

from dgorl import se2
from dgorl.configuration import Motion
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Odometry

ODOMETRY_MODEL = replace(
    Motion(), linear_scale=0.95, angular_scale=1.04, lag=0.2,
    heading_per_second=0.01, heading_per_radian=0.05, heading_per_metre=0.03,
    position_per_second=0.01, forward_per_metre=0.05, lateral_per_metre=0.02,
)  # fmt: skip
STEP = 0.1
"""Seconds between two ground-truth rows."""


def odometry_log(seed: int, robots: int = 4, seconds: float = 600.0, motion: Motion = ODOMETRY_MODEL) -> Log:
    """Return a log with only odometry and 10 Hz ground truth. Each robot gets a new random twist every 2 s."""
    rng = np.random.default_rng(seed)
    count, hold_steps = int(seconds / STEP), int(2.0 / STEP)
    measurements, truth = [], {}
    stamps = np.arange(count + 1) * STEP
    for name in (f"r{k + 1}" for k in range(robots)):
        commands = rng.uniform((0.0, -0.6), (0.8, 0.6), size=(count // hold_steps + 1, 2)).repeat(hold_steps, axis=0)[
            :count
        ]
        measurements += [
            Odometry(name, t, t + STEP, *twist)
            for t, twist in zip(stamps[:-1].tolist(), commands.tolist(), strict=True)
        ]
        delayed = np.vstack([np.zeros((round(motion.lag / STEP), 2)), commands])[:count]
        distance, turn = (delayed * (motion.linear_scale, motion.angular_scale) * STEP).T
        variance = np.column_stack([
            motion.position_per_second**2 * STEP + motion.forward_per_metre**2 * distance,
            motion.position_per_second**2 * STEP + motion.lateral_per_metre**2 * distance,
            motion.heading_per_second**2 * STEP
            + motion.heading_per_radian**2 * np.abs(turn)
            + motion.heading_per_metre**2 * distance,
        ])  # fmt: skip
        moves = se2.compose(
            se2.exp(np.column_stack([distance, 0 * distance, turn])), rng.normal(size=(count, 3)) * variance**0.5
        )
        poses = [np.zeros(3)]
        for move in moves:
            poses.append(se2.compose(poses[-1], move))
        truth[name] = np.column_stack([stamps, poses])
    return Log(Path(f"driven-{seed}"), tuple(truth), in_order(measurements), truth)
