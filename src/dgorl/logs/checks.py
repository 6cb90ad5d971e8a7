"""Runs the checks of ``dgorl.sensing`` ahead over a whole recording, so that a correction applies from its start."""

from bisect import bisect_right
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import cache
from itertools import starmap
from math import inf

from dgorl.configuration import Configuration
from dgorl.estimator.sensors.gyro import GyroFusion, build_context, split_motion
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Bearing, Measurement, Movement, Range, YawRate, known_at
from dgorl.sensing.checks import check_recording
from dgorl.sensing.clock_skew import correct_clock, find_clock_skews, skewed_clock
from dgorl.sensing.corrections import Corrector
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.kinds import base_class
from dgorl.sensing.mirrored_bearings import find_mirrored_bearings
from dgorl.sensing.witness import CollectedData


def with_checked_sensors(
    log: Log, configuration: Configuration, assumed_mountings: Collection[str] = ()
) -> tuple[Log, dict[str, float]]:
    """Return the log with its gyros corrected and its faults listed, and the gyro scales that held for all of it.

    A scale of 0 means that the gyro is not used. ``assumed_mountings`` names the robots for which nothing showed which
    axis of the gyro points up.
    """
    present = {base_class(each) for each in set(map(type, log.measurements))}
    kept: Sequence[Measurement] = log.measurements
    skipped, faults = Counter(log.skipped), list(log.faults)
    constant_scales: dict[str, float] = {}
    rejected = list[YawRate]()
    if YawRate in present:
        kept, constant_scales = _with_checked_gyros(kept, configuration, assumed_mountings, rejected, faults)
        skipped.update(f"sample of the faulty gyro of {m.robot}" for m in rejected)
    kept, found = check_recording(kept, configuration, skipped)
    faults += found
    settings = dict(log.configuration)
    if Bearing in present and (mirrored := find_mirrored_bearings(kept, configuration.bearings)):
        declared = configuration.bearings.mirrored
        names = [*(declared if isinstance(declared, tuple) else ()), *(fault.robot for fault in mirrored)]
        settings["bearings"] = {**(settings.get("bearings") or {}), "mirrored": names}
        faults += mirrored
    if Range in present and not configuration.corrections and (skews := find_clock_skews(kept)):
        settings["corrections"] = list(starmap(correct_clock, skews.items()))
        faults += (skewed_clock(robot, skew, known_at(kept[0])) for robot, skew in skews.items())
    checked = replace(
        log, measurements=tuple(kept), skipped=dict(skipped), configuration=settings, faults=tuple(faults)
    )
    return replace(checked, rejected_gyro=(*log.rejected_gyro, *rejected)), constant_scales


def _with_checked_gyros(
    measurements: Sequence[Measurement],
    configuration: Configuration,
    assumed_mountings: Collection[str],
    rejected: list[YawRate],
    faults: list[SensorFault],
) -> tuple[Sequence[Measurement], dict[str, float]]:
    """Return the corrected measurements and the constant gyro scales. Add to ``rejected`` and ``faults``."""
    corrector = Corrector(configuration)  # The estimator will see the corrected data, so those are checked.
    corrected = in_order(corrector.apply_all(measurements)) if configuration.corrections else measurements
    team = cache(lambda: CollectedData(configuration, corrected))
    samples, steps = split_motion(corrected)
    scales = {}
    for robot in sorted(samples if corrected is measurements else split_motion(measurements)[0]):
        fusion = GyroFusion(build_context(configuration, robot, team, is_mounting_assumed=robot in assumed_mountings))
        fusion.extend(samples[robot])
        scales[robot] = _find_scales(fusion, steps[robot])
        faults += fusion.state.faults(robot)
    constant_scales = {robot: own[0][1] for robot, own in scales.items() if len(own) == 1}
    if all(constant_scales.get(robot) == 1.0 for robot in scales):
        return measurements, constant_scales
    kept = list[Measurement]()
    for m in measurements:
        if isinstance(m, YawRate):
            stamp = known_at(corrector.apply(m) or m)
            scale = scales[m.robot][bisect_right(scales[m.robot], (stamp, inf)) - 1][1]
            if not scale:
                rejected.append(m)
            else:
                kept.append(m if scale == 1.0 else replace(m, yaw_rate=scale * m.yaw_rate))
        else:
            kept.append(m)
    return kept, constant_scales


def _find_scales(fusion: GyroFusion, steps: Sequence[Movement]) -> list[tuple[float, float]]:
    """Fuse a robot's odometry. Return each scale of its gyro after the time in seconds from which it holds."""
    scales = [(-inf, 1.0)]
    state = fusion.state
    for _ in fusion.fuse_all(steps):
        if (check := state.check).scale != scales[-1][1]:
            scales = [*(old for old in scales if old[0] < check.since), (check.since, check.scale)]
    return [(-inf, 0.0)] if state.stuck is not None and not state.run.changes else scales
