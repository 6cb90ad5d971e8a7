"""Draw calibration.png: the sensor parameters that were estimated online, over time."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from dgorl.estimate import TeamCalibration
from dgorl.se2 import Array
from dgorl.tools.plotting.style import GREY, ROBOTS, picture

if TYPE_CHECKING:
    from matplotlib.axes import Axes

PANELS: Mapping[str, tuple[str, str, float | None]] = {
    "range_bias": ("range bias", "reported − true [m]", 0.0),
    "range_scale": ("range scale", "true / reported", 1.0),
    "range_delay": ("range delay", "[s]", 0.0),
    "obstacle_excess": ("NLOS bias of an obstacle", "added to a range [m]", None),
    "speed_scale": ("speed scale", "true / reported", 1.0),
    "turn_scale": ("turn-rate scale, driving", "true / reported", 1.0),
    "spot_turn_scale": ("turn-rate scale, in place", "true / reported", 1.0),
    "turn_asymmetry": ("turn asymmetry", "extra fraction to the left", 0.0),
    "curvature": ("curvature", "reported − true [rad/m]", 0.0),
    "yaw_rate_bias": ("yaw-rate bias", "reported − true [rad/s]", 0.0),
    "gyro_scale": ("gyro scale", "true / reported", 1.0),
    "gyro_bias": ("gyro bias", "reported − true [rad/s]", 0.0),
    "gyro_start_bias": ("gyro bias before the first stop", "reported − true [rad/s]", 0.0),
    "lag": ("odometry delay", "[s]", 0.0),
    "lever_arm": ("sensor offset, forward", "[m]", 0.0),
    "lever_arm_left": ("sensor offset, left", "[m]", 0.0),
    "rssi_at_1m": ("RSSI at 1 m", "[dBm]", None),
    "path_loss_exponent": ("path-loss exponent", "", None),
    "rssi_offset": ("RSSI offset", "relative to the team [dB]", 0.0),
    "bearing_offset": ("bearing offset", "reported − true [rad]", 0.0),
    "position_noise": ("odometry position noise", "estimated σ / configured σ", 1.0),
    "heading_noise": ("odometry heading noise", "estimated σ / configured σ", 1.0),
}
"""Title, unit and nominal value of each calibration parameter. Others get a title derived from their name."""
COLUMNS = 3
PANEL_WIDTH_IN, PANEL_HEIGHT_IN = 3.6, 2.2
"""Size of one panel with its margins."""
TOP, BOTTOM = 0.45, 0.35
"""Page margins in inches."""
MAX_LABELED_LINES = 8
"""With more lines than this, a panel shows their median and labels only the outermost lines."""
LABEL_GAP = 0.085
"""Minimum distance between two line labels, as a fraction of the panel's height."""
MEDIAN_COLOR = "#1A1A1A"
LEGEND = "Bands show ±1σ. Pale lines are still uncertain. The dotted line is the configured value."


def plot_sensors(calibrations: Sequence[TeamCalibration], ticks: Array, path: Path) -> None:
    """Draw one panel per calibration parameter, or no file if there are none. ``ticks`` are the update times."""
    stamps = np.array([calibration.stamp - ticks[0] for calibration in calibrations])
    by_name = parameter_series(calibrations)
    names = list(by_name)
    if not names:
        return
    columns = min(COLUMNS, len(names))
    rows = -(-len(names) // columns)
    width, height = columns * PANEL_WIDTH_IN, TOP + rows * PANEL_HEIGHT_IN + BOTTOM
    with picture(path, width, height) as figure:
        for k, name in enumerate(names):
            row, column = divmod(k, columns)
            left, bottom = column * PANEL_WIDTH_IN + 0.82, height - TOP - (row + 1) * PANEL_HEIGHT_IN + 0.5
            axes = figure.add_axes(
                (left / width, bottom / height, (PANEL_WIDTH_IN - 1.37) / width, (PANEL_HEIGHT_IN - 0.8) / height)
            )
            _draw(axes, name, stamps, by_name[name])
            if k + columns >= len(names):
                axes.set_xlabel("time since start [s]")
        figure.text(0.1 / width, 1 - 0.1 / height, "Online sensor calibration", va="top", fontsize=11, weight="bold")
        figure.text(0.1 / width, 0.1 / height, LEGEND, color=GREY, fontsize=8)


def parameter_series(calibrations: Sequence[TeamCalibration]) -> dict[str, dict[tuple[str, ...], Array]]:
    """Group calibration results by parameter name, and then by the robots that the parameter belongs to.

    Each series is an (N, 3) array with the value, its standard deviation, and 1 if the data determine it (otherwise 0).
    Rows are NaN where the parameter does not exist.
    """
    by_name: dict[str, dict[tuple[str, ...], Array]] = {}
    for k, calibration in enumerate(calibrations):
        for parameter in (*calibration.parameters, *calibration.noise):
            lines = by_name.setdefault(parameter.name, {})
            lines.setdefault(parameter.robots, np.full((len(calibrations), 3), np.nan))[k] = (
                parameter.value,
                parameter.sigma,
                parameter.released,
            )
    return {name: by_name[name] for name in sorted(by_name, key=lambda name: [*PANELS, name].index(name))}


def panel_labels(name: str) -> tuple[str, str, float | None]:
    """Return the plot title, the unit and the nominal value of a calibration parameter."""
    if name in PANELS:
        return PANELS[name]
    title = name.replace("_", " ").replace("rssi", "RSSI")
    return (title, "estimated σ / configured σ", 1.0) if name.endswith("_noise") else (title, "", None)


def _draw(axes: Axes, name: str, stamps: Array, lines: Mapping[tuple[str, ...], Array]) -> None:
    """Plot one calibration parameter over time, with a line for each robot, pair or team that has its own value.

    Each of ``lines`` is an (N, 3) array of the value, its standard deviation, and 1 where the data determines it.
    """
    title, unit, nominal = panel_labels(name)
    axes.set_title(title)
    axes.set_ylabel(unit, fontsize=8)
    axes.set_xlim(0, max(float(stamps[-1]), 1.0))
    axes.locator_params(axis="both", nbins=5)
    if nominal is not None:
        axes.axhline(nominal, color=GREY, lw=0.9, ls=":")
    is_labeled = len(lines) <= MAX_LABELED_LINES
    ends = []
    for k, (robots, series) in enumerate(sorted(lines.items())):
        color = ROBOTS[k % len(ROBOTS)] if is_labeled else ROBOTS[0]
        value, sigma, released = series.T
        known = np.where(released == 1, value, np.nan)
        if is_labeled:
            axes.fill_between(stamps, value - sigma, value + sigma, color=color, alpha=0.1, lw=0)
        axes.plot(stamps, value, color=color, lw=1.0 if is_labeled else 0.5, alpha=0.35 if is_labeled else 0.15)
        axes.plot(stamps, known, color=color, lw=1.4 if is_labeled else 0.5, alpha=1.0 if is_labeled else 0.5)
        last = np.flatnonzero(np.isfinite(value))[-1]
        ends.append((float(value[last]), ", ".join(robots) or "team", color))
    ends.sort()
    if not is_labeled:
        stacked = np.array(list(lines.values()))
        exists = np.isfinite(stacked[..., 0]).any(axis=0)
        median = np.full((len(stamps), 3), np.nan)
        median[exists] = np.nanmedian(stacked[:, exists], axis=0)
        value, sigma, _ = median.T
        axes.fill_between(stamps, value - sigma, value + sigma, color=MEDIAN_COLOR, alpha=0.12, lw=0)
        axes.plot(stamps, value, color=MEDIAN_COLOR, lw=1.6)
        ends = [ends[0], (float(value[exists][-1]), "median", MEDIAN_COLOR), ends[-1]]
    if nominal == 1.0:
        low, high = axes.get_ylim()
        axes.set_ylim(min(low, 0.9), max(high, 1.1))
    _write_ends(axes, ends)


def _write_ends(axes: Axes, ends: Sequence[tuple[float, str, str]]) -> None:
    """Label the right ends of lines without overlap. ``ends`` holds (value, label, color), sorted by value."""
    low, high = axes.get_ylim()
    at = np.clip([(value - low) / (high - low) for value, _, _ in ends], 0.0, 1.0)
    steps = LABEL_GAP * np.arange(len(at))
    up, down = np.maximum.accumulate(at - steps), np.minimum.accumulate((at - steps)[::-1])[::-1]
    for height, (_, name, color) in zip((up + down) / 2 + steps, ends, strict=True):
        axes.annotate(
            name, (1.0, height), (4, 0), "axes fraction", "offset points", color=color, fontsize=7, va="center"
        )
