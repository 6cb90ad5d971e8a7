"""Calibration without ground truth: converts the calibration of the smoothed log into settings."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from math import sqrt
from statistics import median
from typing import Any, Literal

from dgorl.configuration import Configuration, merge
from dgorl.errors import LogError
from dgorl.estimate import Estimate, LearnedParameter, TeamCalibration
from dgorl.estimator.optimization.calibration.priors import Provenance
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.models import MOTION_PARAMETERS, MOUNTING_PARAMETERS
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.logs.log import Log
from dgorl.measurements import Bearing, Displacement, Fix, Height, Odometry, RelativePose, YawRate
from dgorl.replay import localize, replay
from dgorl.sensing.kinds import BY_NAME, KINDS, robots_of
from dgorl.tools.calibration.clear_ranges import replay_clear_links
from dgorl.tools.calibration.devices import fit_devices, fit_setting
from dgorl.tools.calibration.fit import Fit
from dgorl.tools.calibration.recording import FITTED_KINDS
from dgorl.tools.calibration.statistics import FEWEST, Z_95, Value, interval
from dgorl.tools.evaluation.calibrated_settings import SETTINGS
from dgorl.tools.evaluation.clear_links import with_clear_biases
from dgorl.tools.evaluation.sensors import NOISE
from dgorl.tools.smoothing.smoother import Smoothed, Smoother

MOUNTING = "sensor position and lag"
"""The title of the table with the lever arms and the lag."""
INSEPARABLE = (
    "The log cannot separate an offset of the ranges from the unknown positions of its beacons. "
    "`dgorl survey` writes both together."
)


def checkpoint_estimates(log: Log) -> Iterator[Estimate]:
    """Run the estimator on a log, and yield every robot's estimate at each checkpoint."""
    configuration = merge(Configuration(), log.configuration, str(log.path))
    for tick in replay(log, merge(configuration, {"period": CHECKPOINT_INTERVAL}, "calibration"), initial="unknown"):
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
    configuration = log.settings({"period": CHECKPOINT_INTERVAL, "neighbourhood": "all"})
    calibration, scatter = _estimate(log, configuration) if log.robots else (None, {})
    if calibration is not None:
        calibration = with_clear_biases(calibration, replay_clear_links(log, configuration))
    calibration, notes = _without_inseparable_biases(calibration, log, configuration) if calibration else (None, ())
    rows = Counter(
        _section_and_robots(m) for m in log.measurements if not isinstance(m, Fix | Height | RelativePose | YawRate)
    )
    team = [] if calibration is None else _team_fits(calibration, scatter, log, rows)
    if calibration is None or not any(fit.values for fit in team):
        what = "the log has no ground truth and does not determine any setting without it; add --truth FILE"
        raise LogError(log.path, None, ". ".join([what, *notes]).removesuffix("."))
    team = [replace(fit, notes=(*fit.notes, *notes)) if fit.section == "ranging" else fit for fit in team]
    involved = {name: sum(n for (_, names), n in rows.items() if name in names) for name in log.members}
    involved = {name: count for name, count in involved.items() if name not in log.tags}
    return (*team, *fit_devices(log, calibration, configuration, involved), *_individual_fits(calibration, rows))


def _without_inseparable_biases(
    calibration: TeamCalibration, log: Log, configuration: Configuration
) -> tuple[TeamCalibration, tuple[str, ...]]:
    """Return a calibration without its range biases, and a note, if only ranges place some beacon.

    Such a beacon can move away or rise to make up for a bias. The planar graph takes that for information, and passes
    the error on to the links between robots.
    """
    unknown = {name for name, position in configuration.beacons.items() if position is None}
    unknown -= {m.target for m in log.measurements if isinstance(m, Bearing)}
    parameters, covariance = calibration.parameters, calibration.covariance
    if all(each.name != "range_bias" or unknown.isdisjoint(each.robots) for each in parameters):
        return calibration, ()
    kept = [k for k, each in enumerate(parameters) if each.name != "range_bias"]
    covariance = None if covariance is None else covariance[kept][:, kept]
    return replace(calibration, parameters=tuple(parameters[k] for k in kept), covariance=covariance), (INSEPARABLE,)


def _estimate(log: Log, configuration: Configuration) -> tuple[TeamCalibration | None, Mapping[str, float]]:
    """Return the calibration of the smoothed log, and the scatter of each kind of measurement."""
    if log.live is not None and configuration.clock == "estimated":  # Such a journal cannot be smoothed.
        return last_calibration(checkpoint_estimates(log)), {}
    smoothed = _smooth(log, configuration, "unknown")
    if smoothed.trajectories.keys() < set(log.robots) <= log.starts.keys() and log.live is None:
        # Large sensor errors can prevent initialization, so retry with the known initial poses.
        smoothed = _smooth(log, configuration, "known")
    return smoothed.calibration, smoothed.scatter


def _smooth(log: Log, configuration: Configuration, initial: Literal["known", "unknown"]) -> Smoothed:
    """Smooth a log without presuming that any sensor is exactly as configured."""
    smoother = Smoother(log, configuration, initial, Provenance.QUESTIONED)
    ticks = localize(log, configuration, initial=initial, egos=None if log.live else log.robots[:1])
    return smoother.smooth(list(smoother.follow(ticks)))


def _team_fits(
    calibration: TeamCalibration,
    scatter: Mapping[str, float],
    log: Log,
    rows: Mapping[tuple[str, tuple[str, ...]], int],
) -> list[Fit]:
    """Convert a calibration into team-wide settings, with one fit per sensor type in the log."""
    configuration = merge(Configuration(), log.configuration, str(log.path))
    sections = "motion", *(BY_NAME[kind].section for kind in FITTED_KINDS)
    values = {section: _team_settings(calibration, section, configuration, log.robots) for section in sections}
    for kind in FITTED_KINDS:
        values[BY_NAME[kind].section] |= _noise_settings(calibration, scatter, kind, log, configuration)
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


def _team_settings(
    calibration: TeamCalibration, section: str, configuration: Configuration, robots: Sequence[str]
) -> dict[str, Value]:
    """Return the offsets, scales and other settings of one section that the calibration determines for all robots."""
    found = {}
    for setting in (each for each in SETTINGS if each.section == section):
        configured = {setting.value_in(configuration, robot) for robot in robots}
        released = (p for p in calibration.parameters if p.name in setting.parameters and p.released)
        measured = {robot for p in released for robot in p.robots}
        # A value for the team would also apply to robots that are configured differently, or were not measured.
        if setting.is_per_robot and (len(configured) > 1 or not measured.issuperset(robots)):
            continue
        if value := fit_setting(calibration, setting, configured.pop()):
            found[setting.name] = value
    return found


def _noise_settings(
    calibration: TeamCalibration, scatter: Mapping[str, float], kind: str, log: Log, configuration: Configuration
) -> dict[str, Value]:
    """Return the standard deviations of one kind of measurement, if the log determines them."""
    factors = [level for level in calibration.noise if level.name == f"{kind}{NOISE}" and level.released]
    factor, sigma = (median(f.value for f in factors), median(f.sigma for f in factors)) if factors else (0.0, 0.0)
    if kind in scatter:
        # A supplied noise is only ever raised, so the allowance for correlated errors is left to each run.
        count = sum(isinstance(m, BY_NAME[kind].measurement) for m in log.measurements)
        factor, sigma = scatter[kind] * (count >= FEWEST), scatter[kind] / sqrt(count)
    sigmas = _sigmas(kind, log, configuration) if factor else {}
    return {name: interval(stated * factor, Z_95 * stated * sigma, 0.0) for name, stated in sigmas.items()}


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


def _individual_fits(calibration: TeamCalibration, rows: Mapping[tuple[str, tuple[str, ...]], int]) -> Iterator[Fit]:
    """Yield the calibration of each single robot and robot pair, limited to the parameters that the data determines."""
    found: dict[tuple[str, str, tuple[str, ...]], dict[str, Value]] = {}
    for learned in (*calibration.parameters, *calibration.noise):
        if learned.robots and learned.released and learned.name != HEIGHT_OFFSET:
            robots = tuple(sorted(learned.robots)) if learned.name == f"range{NOISE}" else learned.robots
            selected = found.setdefault((*_find_table(learned), robots), {})
            selected[learned.name] = interval(learned.value, Z_95 * learned.sigma)
    for (title, section, robots), values in sorted(found.items()):
        count = sum(
            n
            for (s, robots_involved), n in rows.items()
            if s == section and (set(robots_involved) == set(robots) or robots_involved[:1] == robots)
        )
        yield Fit(title, count, values, of=", ".join(robots))


def _find_table(learned: LearnedParameter) -> tuple[str, str]:
    """Return the title of the table in which a calibration parameter is printed, and its sensor's section.

    The odometry parameters are split over four tables, so that each fits the width of a terminal.
    """
    kind = BY_NAME.get(learned.name.partition("_")[0])
    if learned.name in MOUNTING_PARAMETERS:
        return MOUNTING, "motion"
    if learned.name in MOTION_PARAMETERS and not learned.name.endswith("_scale"):
        return "motion drift", "motion"
    if kind is None:
        return ("motion noise" if learned.name.endswith(NOISE) else "motion"), "motion"
    return kind.section, kind.section
