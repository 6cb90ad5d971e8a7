"""Calibration without ground truth: converts the estimator's online calibration into settings."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from statistics import median
from typing import Any

import numpy as np

from dgorl.calibration.fit import Fit
from dgorl.calibration.recording import SENSOR_FITS
from dgorl.calibration.statistics import Value, interval
from dgorl.configuration import Configuration, merge
from dgorl.errors import LogError
from dgorl.estimate import Estimate, LearnedParameter, TeamCalibration
from dgorl.estimator.sensors.models import MOTION_PARAMETERS, MOUNTING_PARAMETERS, Parameter, prior_covariance
from dgorl.evaluation.sensors import NOISE
from dgorl.kinds import BY_NAME, KINDS, robots_of
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Height, Odometry, RelativePose, YawRate
from dgorl.replay import replay
from dgorl.times import CHECKPOINT_INTERVAL

Z_95 = 1.96
"""Half the width of a 95 % interval, in standard deviations."""


def checkpoint_estimates(log: Log, initial: str = "unknown") -> Iterator[Estimate]:
    """Run the estimator on a log, and yield every robot's estimate at each checkpoint.

    A checkpoint is the full optimization every 5 s. ``initial`` says whether the initial poses are "known" or
    "unknown".
    """
    configuration = merge(Configuration(), log.configuration, str(log.path))
    for tick in replay(log, merge(configuration, {"period": CHECKPOINT_INTERVAL}, "calibration"), initial=initial):
        yield from tick.estimates.values()


def last_calibration(estimates: Iterable[Estimate]) -> TeamCalibration | None:
    """Return the latest sensor calibration that the estimator reported in these estimates, or None."""
    calibration = None
    for estimate in estimates:
        if estimate.calibration is not None and estimate.calibration.parameters:
            calibration = estimate.calibration
    return calibration


def fit_estimated(log: Log) -> tuple[Fit, ...]:
    """Calibrate a log without ground truth. Return the team's settings, followed by a fit for each robot and pair.

    Raises LogError if the log does not determine any setting.
    """
    calibration = last_calibration(checkpoint_estimates(log))
    if calibration is None and log.live is None and log.starts.keys() >= set(log.robots):
        # Large sensor errors can prevent initialization, so retry with the known initial poses.
        calibration = last_calibration(checkpoint_estimates(log, "known"))
    rows = Counter(
        _section_and_robots(m) for m in log.measurements if not isinstance(m, Height | RelativePose | YawRate)
    )
    team = [] if calibration is None else _team_fits(calibration, log, rows)
    if calibration is None or not any(fit.values for fit in team):
        what = "the log has no ground truth and does not determine any setting without it; add --truth FILE"
        raise LogError(log.path, None, what)
    return (*team, *_individual_fits(calibration, rows))


def _team_fits(calibration: TeamCalibration, log: Log, rows: Mapping[tuple[str, tuple[str, ...]], int]) -> list[Fit]:
    """Convert the estimator's online calibration into team-wide settings, with one fit per sensor type in the log."""
    configuration = merge(Configuration(), log.configuration, str(log.path))
    values = {"motion": _odometry_settings(calibration, configuration)}
    values |= {BY_NAME[kind].section: _sensor_settings(calibration, kind, log, configuration) for kind in SENSOR_FITS}
    fits = []
    for section, found in values.items():
        if count := sum(n for (of, _), n in rows.items() if of == section):
            notes = () if found else (f"The log does not determine any setting of `{section}`.",)
            fits.append(Fit(section, count, found, notes=notes))
    return fits


def _section_and_robots(m: Any) -> tuple[str, tuple[str, ...]]:
    """Return the configuration section of a measurement and its robots, starting with the one that measured."""
    if isinstance(m, Odometry | Displacement):
        return "motion", (m.robot,)
    return next(kind.section for kind in KINDS if isinstance(m, kind.measurement)), robots_of(m)


def _odometry_settings(calibration: TeamCalibration, configuration: Configuration) -> dict[str, Value]:
    """Convert the online calibration into team-wide odometry settings: speed scale, turn scale and time lag.

    The turn scale is the weighted mean of the scales for turning while driving and for turning on the spot.
    """
    motion = configuration.motion
    found = {
        "linear_scale": _weighted_mean(calibration, ("speed_scale",), motion.linear_scale),
        "angular_scale": _weighted_mean(calibration, ("turn_scale", "spot_turn_scale"), motion.angular_scale),
    }
    if lag := _weighted_mean(calibration, ("lag",)):
        found["lag"] = Value(*(motion.lag + end for end in (lag.value, lag.low, lag.high)))
    return {name: value for name, value in found.items() if value is not None}


def _sensor_settings(
    calibration: TeamCalibration, kind: str, log: Log, configuration: Configuration
) -> dict[str, Value]:
    """Convert the online calibration of one kind of measurement (range, RSSI or bearing) to configuration settings."""
    found: dict[str, Value | None] = {}
    if kind == "rssi":
        found["rssi_at_1m_dbm"] = _weighted_mean(calibration, ("rssi_at_1m",))
        found["path_loss_exponent"] = _weighted_mean(calibration, ("path_loss_exponent",))
    else:
        error = _weighted_mean(calibration, (f"{kind}_bias", f"{kind}_offset"), -1.0)
        offset = getattr(configuration, BY_NAME[kind].section).offset
        found["offset"] = error and Value(*(offset + end for end in (error.value, error.low, error.high)))
        if kind == "range":
            found["scale"] = _weighted_mean(calibration, ("range_scale",), configuration.ranging.scale)
    factors = [level for level in calibration.noise if level.name == f"{kind}{NOISE}" and level.released]
    if factors:
        factor, sigma = median(f.value for f in factors), median(f.sigma for f in factors)
        for name, stated in _sigmas(kind, log, configuration).items():
            found[name] = interval(stated * factor, Z_95 * stated * sigma, 0.0)
    return {name: value for name, value in found.items() if value is not None}


def _sigmas(kind: str, log: Log, configuration: Configuration) -> dict[str, float]:
    """Return the configured noise settings of a kind of measurement, or else the measurements' own median σ."""
    if kind == "rssi":
        return {"sigma_db": configuration.radio.sigma_db}
    section = getattr(configuration, BY_NAME[kind].section)
    if section.sigma is None:
        measurements = (m for m in log.measurements if isinstance(m, BY_NAME[kind].measurement))
        return {"sigma": median(BY_NAME[kind].calibrated(m, configuration)[1] for m in measurements)}
    found = {name: getattr(section, name, 0.0) for name in ("sigma", "sigma_per_metre")}
    return {name: value for name, value in found.items() if value}


def _weighted_mean(calibration: TeamCalibration, names: Sequence[str], times: float = 1.0) -> Value | None:
    """Return the inverse-variance weighted mean of all parameters with these names, multiplied by ``times``.

    Returns None unless the standard deviation of the mean is less than half of its prior value.
    """
    rows = [k for k, learned in enumerate(calibration.parameters) if learned.name in names]
    if not any(calibration.parameters[k].released for k in rows) or calibration.covariance is None:
        return None
    selected = [calibration.parameters[k] for k in rows]
    weight = np.array([learned.sigma**-2 for learned in selected])
    weight /= weight.sum()
    prior = prior_covariance([Parameter(learned.name, learned.robots) for learned in selected])
    variance = float(weight @ calibration.covariance[np.ix_(rows, rows)] @ weight)
    if variance > weight @ prior @ weight / 4:
        return None
    value = sum(w * learned.value for w, learned in zip(weight, selected, strict=True))
    return interval(times * value, Z_95 * abs(times) * float(np.sqrt(variance)))


def _individual_fits(calibration: TeamCalibration, rows: Mapping[tuple[str, tuple[str, ...]], int]) -> Iterator[Fit]:
    """Yield the calibration of each single robot and robot pair, limited to the parameters that the data determines."""
    found: dict[tuple[str, tuple[str, ...]], dict[str, Value]] = {}
    for learned in (*calibration.parameters, *calibration.noise):
        if learned.robots and learned.released:
            robots = tuple(sorted(learned.robots)) if learned.name == f"range{NOISE}" else learned.robots
            selected = found.setdefault((_section(learned), robots), {})
            selected[learned.name] = interval(learned.value, Z_95 * learned.sigma)
    for (section, robots), values in sorted(found.items()):
        whole, pair = section.partition(" ")[0], set(robots)
        count = sum(
            n
            for (s, robots_involved), n in rows.items()
            if s == whole and (set(robots_involved) == pair or robots_involved[:1] == robots)
        )
        yield Fit(section, count, values, of=", ".join(robots))


def _section(learned: LearnedParameter) -> str:
    """Return the title of the table in which a calibration parameter is printed.

    The odometry parameters are split over four tables, so that each fits the width of a terminal.
    """
    kind = BY_NAME.get(learned.name.partition("_")[0])
    if learned.name in MOUNTING_PARAMETERS:
        return "sensor position and lag"
    if learned.name in MOTION_PARAMETERS and not learned.name.endswith("_scale"):
        return "motion drift"
    if kind is None:
        return "motion noise" if learned.name.endswith(NOISE) else "motion"
    return kind.section
