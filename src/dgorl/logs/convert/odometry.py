"""Adapts a log's odometry and gyro samples for output formats that cannot store them unchanged."""

from collections import defaultdict
from dataclasses import replace

from dgorl import se2
from dgorl.estimator.sensors.gyro import GyroFusion
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Displacement, Measurement, Movement, Odometry, YawRate, known_at


def with_fused_gyro(log: Log) -> Log:
    """Return the log with its gyro samples fused into the odometry and removed. A note says that this was done."""
    robots = sorted({m.robot for m in log.measurements if isinstance(m, YawRate)})
    if not robots:
        return log
    fusions: dict[str, GyroFusion] = defaultdict(GyroFusion)
    kept: list[Measurement] = []
    for m in sorted(log.measurements, key=lambda m: (known_at(m), not isinstance(m, YawRate))):
        if isinstance(m, YawRate):
            fusions[m.robot].add(m)
        else:
            kept.append(fusions[m.robot].fuse(m) if isinstance(m, Movement) else m)
    note = (
        f"This format has no gyro samples, so those of {', '.join(robots)} were fused into the odometry. "
        "To write the raw odometry instead, add `--drop yaw-rate`."
    )
    return replace(log, measurements=in_order(kept), notes=(*log.notes, note))


def with_uniform_odometry(log: Log) -> Log:
    """Return the log with its twists integrated to displacements, if it has both kinds of odometry.

    This is needed because odometry.csv can hold only one kind.
    """
    if not all(any(isinstance(m, kind) for m in log.measurements) for kind in (Odometry, Displacement)):
        return log
    measurements = in_order(_integrated(m) if isinstance(m, Odometry) else m for m in log.measurements)
    note = "The odometry mixes twists and displacements, so the twists were integrated to displacements."
    return replace(log, measurements=measurements, notes=(*log.notes, note))


def _integrated(m: Odometry) -> Displacement:
    dx, dy, dtheta = se2.exp([m.v * (m.end - m.start), 0.0, m.omega * (m.end - m.start)]).tolist()
    return Displacement(m.robot, m.start, m.end, dx, dy, dtheta, None, m.epoch, m.gyro_aided)
