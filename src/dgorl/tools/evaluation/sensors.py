"""Reports the online sensor calibration as table rows and as messages for the user."""

from collections.abc import Iterable, Mapping, Sequence
from math import log
from operator import mul
from statistics import median, mode
from typing import Any, NamedTuple

from dgorl.configuration import Configuration
from dgorl.estimate import TeamCalibration
from dgorl.findings import Code, Finding, warning
from dgorl.sensing.kinds import BY_NAME
from dgorl.sensing.range_offsets import find_biased_radio
from dgorl.tools.evaluation.calibrated_settings import (
    ANGULAR_SCALE,
    BEARING_OFFSET,
    LINEAR_SCALE,
    RANGE_OFFSET,
    RSSI_AT_1M,
    Setting,
)
from dgorl.tools.evaluation.clear_links import LEAST_OFFSET_M, with_clear_biases
from dgorl.tools.evaluation.records import Records

NORMAL_NOISE_FACTOR = 1.5
"""A sensor's noise is reported if its ratio to the configured noise exceeds this."""
OBSTRUCTED_NOISE_FACTOR = 3.0
"""The same limit for ranges and odometry positions, if a notable share of the ranges is NLOS.

Slightly blocked ranges pass as clear, and the estimator takes their errors for noise of either sensor.
"""
HIGH_NOISE_ADVICE = "the estimator adapts to this; if you expected better, check the sensor or run `dgorl calibrate`"
HIGH_RADIO_NOISE_ADVICE = (
    "the estimator adapts to this; look for obstacles between the robots, and run `dgorl calibrate` if there are none"
)
CALIBRATE = "let `dgorl calibrate` measure that over the whole log"
PLURALS = {"position": "odometry positions", "heading": "odometry headings", "rssi": "RSSI measurements"}
MAX_UNREPORTED_DELAY_S = 0.25
"""The user is told if ranges lag the odometry by more than this, which is more than a driver's usual latency."""
SIGNIFICANT_SIGMAS = 4.0
"""An odometry scale that is this many standard deviations from 1 is wrong, even if it is still imprecise."""
NOISE = "_noise"
"""The suffix of the calibration parameters that scale a sensor's configured standard deviation."""


class WrongSetting(NamedTuple):
    """A setting that is far from its estimate. ``path`` holds its keys in a configuration file."""

    path: tuple[str, ...]
    used: float
    suggested: float
    unit: str


TOLERANCES: Mapping[Setting, float] = {
    RANGE_OFFSET: LEAST_OFFSET_M,
    RSSI_AT_1M: 18.0,
    LINEAR_SCALE: 0.25,
    ANGULAR_SCALE: 0.25,
    BEARING_OFFSET: 0.4,
}
"""The largest correction that is not reported, which is 1.5σ to 5σ of the parameter's prior. A scale's is relative.

Online calibration corrects larger errors slowly or only in part.
"""


def as_rows(calibration: TeamCalibration) -> list[dict[str, Any]]:
    """Return one dictionary per calibration parameter. ``robot`` and ``peer`` are empty where they do not apply."""
    return [
        {
            "robot": learned.robots[0] if learned.robots else "",
            "peer": learned.robots[1] if len(learned.robots) > 1 else "",
            "parameter": learned.name,
            "value": learned.value,
            "sigma": learned.sigma,
            "released": learned.released,
        }
        for learned in (*calibration.parameters, *calibration.noise)
    ]


def list_judged_rows(records: Records) -> list[dict[str, Any]]:
    """Return the rows of a run's last calibration by which its settings are judged, without blocked ranges."""
    return as_rows(with_clear_biases(records.calibrations[-1], records.clear_links)) if records.calibrations else []


def plural_name(kind: str) -> str:
    """Return the plural name of a kind of measurement or an odometry axis, for use in a sentence."""
    return PLURALS.get(kind) or BY_NAME[kind].plural


def describe_unexpected_noise(rows: Iterable[Mapping[str, Any]], *, is_obstructed: bool = False) -> list[Finding]:
    """Return a warning for each sensor whose noise is much higher than the settings assume.

    ``rows`` come from :func:`as_rows`. A site ``is_obstructed`` if a notable share of its ranges is blocked. Each kind
    of sensor is judged by its median ratio of estimated to configured noise.
    """
    kinds: dict[str, list[tuple[float, float]]] = {}
    for row in rows:
        if row["released"] and row["parameter"].endswith(NOISE):
            kinds.setdefault(row["parameter"].removesuffix(NOISE), []).append((row["value"], row["sigma"]))
    found = {kind: median(factor for factor, _ in factors) for kind, factors in kinds.items()}
    significant = {
        kind for kind, factors in kinds.items() if abs(found[kind] - 1) > 2 * median(sigma for _, sigma in factors)
    }
    disturbed = ("range", "position") if is_obstructed else ()
    return [
        _warn_of_noise(kind, factor)
        for kind, factor in found.items()
        if kind in significant and factor > (OBSTRUCTED_NOISE_FACTOR if kind in disturbed else NORMAL_NOISE_FACTOR)
    ]


def _warn_of_noise(kind: str, factor: float) -> Finding:
    what = f"the noise of {plural_name(kind)} is higher than assumed ({factor:.1f} times)"
    advice = HIGH_RADIO_NOISE_ADVICE if kind in ("range", "rssi") else HIGH_NOISE_ADVICE
    return warning("sensors", what, advice, Code.NOISE_HIGH)


def describe_wrong_settings(rows: Iterable[Mapping[str, Any]], configuration: Configuration) -> list[str]:
    """Return a clause for each setting that :func:`find_wrong_settings` finds."""
    return [
        f"{'.'.join(each.path)} is about {_rounded(each.suggested):g}{each.unit}, not {each.used:g}"
        for each in find_wrong_settings(rows, configuration)
    ]


def suggest_settings(rows: Iterable[Mapping[str, Any]], configuration: Configuration) -> dict[str, Any]:
    """Return the corrections of those settings as nested data, in the form of a configuration file."""
    settings: dict[str, Any] = {}
    for each in find_wrong_settings(rows, configuration):
        section = settings
        for key in each.path[:-1]:
            section = section.setdefault(key, {})
        section[each.path[-1]] = _rounded(each.suggested)
    return settings


def _rounded(value: float) -> float:
    """Return a setting with two digits, but at least one decimal. An offset of 154 m must be right to a decimeter."""
    return round(value, 1) if abs(value) >= 10 else float(f"{value:.2g}")


def find_wrong_settings(rows: Iterable[Mapping[str, Any]], configuration: Configuration) -> list[WrongSetting]:
    """Return each sensor setting that online calibration found to be far from the truth.

    ``rows`` come from :func:`as_rows`. They are relative to the scales in effect, which an odometry type may set.
    A scale is given for one robot, because a value under ``motion`` would also apply to robots of another kind.
    """
    rows = list(rows)
    found = []
    links = [row for row in rows if row["parameter"] == "range_bias" and row["released"]]
    if biased := find_biased_radio({(row["robot"], row["peer"]): row["value"] for row in links}):
        radio, excess = biased
        rows = [row for row in rows if row["parameter"] != "range_bias" or radio not in (row["robot"], row["peer"])]
        if abs(excess) > TOLERANCES[RANGE_OFFSET]:
            used = configuration.devices.get(radio, {}).get("range_offset", 0.0)
            found.append(WrongSetting(("devices", radio, "range_offset"), used, used - excess, " m"))
    judged = {setting.parameters[0]: setting for setting in TOLERANCES}
    estimates: dict[tuple[Setting, str], list[float]] = {}
    for row in rows:
        setting = judged.get(row["parameter"])
        if setting and _is_evidence(row, setting):
            robot = row["robot"] if setting.is_per_robot else ""
            estimates.setdefault((setting, robot), []).append(row["value"])
    for (setting, robot), values in estimates.items():
        used = setting.value_in(configuration, robot)
        suggested = setting.correct(used, median(values))
        if abs(suggested - used) > TOLERANCES[setting] * (used if setting.correct is mul else 1.0):
            owner = ("devices", robot) if setting.is_per_robot else (setting.section,)
            found.append(WrongSetting((*owner, setting.name), used, suggested, setting.unit))
    return found


def _is_evidence(row: Mapping[str, Any], setting: Setting) -> bool:
    """Return whether an estimated parameter is certain enough to judge its setting.

    A wrong scale makes the odometry look noisy, so it may never become precise enough to count as ``released``.
    """
    if row["released"] or not setting.is_per_robot:
        return bool(row["released"])
    return bool(row["value"] > 0 and abs(log(row["value"])) > SIGNIFICANT_SIGMAS * row["sigma"] / row["value"])


def describe_late_ranges(rows: Iterable[Mapping[str, Any]]) -> list[Finding]:
    """Return a warning if the ranges clearly lag the odometry. ``rows`` come from :func:`as_rows`.

    Late ranges and early odometry have nearly the same effect, so only the sum of the two delays is known well.
    """
    values: dict[str, list[float]] = {}
    sigma = 0.0
    for row in rows:
        values.setdefault(row["parameter"], []).append(row["value"])
        sigma = row["sigma"] if row["parameter"] == "range_delay" else sigma
    delay = sum(median(values.get(name, [0.0])) for name in ("range_delay", "lag"))
    if "range_delay" not in values or delay - sigma <= MAX_UNREPORTED_DELAY_S:
        return []
    advice = "if the radio's library smooths them, turn its filter off; if the odometry is a command, set motion.lag"
    return [warning("sensors", f"the ranges lag the odometry by {delay:.1f} s or more", advice, Code.RANGES_LATE)]


def find_usual_odometry(calibrations: Sequence[TeamCalibration]) -> dict[str, str]:
    """Return the odometry type that each robot had most often in the second half of a run.

    The estimate needs time to settle, and a few blocked ranges can raise it for a moment.
    """
    settled = calibrations[len(calibrations) // 2 :]
    newest_first = [each.odometry for each in reversed(settled)]
    robots = newest_first[0] if newest_first else {}
    return {robot: mode(types[robot] for types in newest_first if robot in types) for robot in robots}


def describe_odometry(types: Mapping[str, str]) -> list[str]:
    """Return a sentence for each group of robots whose odometry was found to be poor or very poor."""
    sentences = []
    for grade in ("poor", "very_poor"):
        if robots := sorted(robot for robot, name in types.items() if name == grade):
            names = f"all {len(robots)} robots" if len(robots) == len(types) > 2 else ", ".join(robots)
            effect = "The estimator assumes more noise, but the ellipses can still be too small."
            sentences.append(f"The odometry of {names} is {grade.replace('_', ' ')}. {effect}")
    return sentences
