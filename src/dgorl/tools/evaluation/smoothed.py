"""The additional results of a smoothed log: its trajectories and beacons in one frame, and their scores."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np

from dgorl import se2
from dgorl.logs.convert.tum import tum_stem
from dgorl.se2 import Array
from dgorl.tools.evaluation import output
from dgorl.tools.evaluation.metrics import figures
from dgorl.tools.evaluation.records import Records, truth_at
from dgorl.tools.smoothing.graph import align
from dgorl.tools.smoothing.smoother import Smoothed

BEACONS_HEADER = "beacon,x,y"


def write_trajectories(smoothed: Smoothed, truth: Mapping[str, Array], directory: Path) -> None:
    """Write each robot's trajectory as a TUM file, with its ground truth at the same times, and ``beacons.csv``.

    Each part of the log that has a frame of its own gets a subfolder.
    """
    for subfolder, trajectories in {"": smoothed.trajectories, **_other_parts(smoothed)}.items():
        for robot, rows in trajectories.items():
            folder, name = output.make_folder(directory / "trajectories" / subfolder), tum_stem(output.file_name(robot))
            output.write_lines(folder / f"{name}.tum", output.tum_lines(rows[:, 0], rows[:, 1:]))
            true = truth_at(truth, robot, rows[:, 0])
            if (known := np.isfinite(true).all(axis=1)).any():
                output.write_lines(folder / f"{name}.truth.tum", output.tum_lines(rows[known, 0], true[known]))
    if smoothed.beacons:
        lines = (f"{output.quote(name)},{float(x)!r},{float(y)!r}" for name, (x, y) in smoothed.beacons.items())
        output.write_lines(directory / "beacons.csv", [BEACONS_HEADER, *lines])


def summarize_smoothing(smoothed: Smoothed, live: Records) -> dict[str, Any]:
    """Return the entry ``smoothed`` of summary.json. ``live`` holds the records of the replay, and the ground truth."""
    true = _truth_in_frame(smoothed, live.truth)
    errors = np.concatenate([np.zeros((0, 2)), *(true[r] - smoothed.trajectories[r][:, 1:3] for r in true)])
    squares = np.sum(errors[np.isfinite(errors).all(axis=1)] ** 2, axis=1)
    return {
        "frame": smoothed.frame,
        "robots": list(smoothed.trajectories),
        "trajectory_rmse_m": float(np.sqrt(squares.mean())) if len(squares) else None,
        "live": figures(live.between_robots()),
        "warnings": [each.as_entry() for each in smoothed.warnings],
        "other_parts": {
            name: {"robots": list(part), "start": _span(part)[0], "end": _span(part)[1]}
            for name, part in _other_parts(smoothed).items()
        },
    }


def compare_trajectories(smoothed: Smoothed, live: Records) -> dict[str, Mapping[str, Array]]:
    """Return each robot's positions (T, 2) in the smoothed frame by each method, with NaN where they are unknown.

    A live estimate is only relative, so it shows the located peers around the smoothed trajectory of one ego.
    """
    stamps, seen = live.stamps, {}
    whole = {robot: _at(rows, stamps) for robot, rows in smoothed.trajectories.items()}
    if (ego := next((ego for ego in live.egos if ego in whole), None)) is not None:
        for peer, record in live.of(ego).items():
            if peer in whole:
                seen[peer] = se2.compose(whole[ego], np.where(record.located[:, None], record.pose, np.nan))[:, :2]
        seen[ego] = whole[ego][:, :2]
    return {
        "dead_reckoning": {robot: _at(rows, stamps)[:, :2] for robot, rows in smoothed.dead_reckoning.items()},
        "live": seen,
        "smoothed": {robot: poses[:, :2] for robot, poses in whole.items()},
        "truth": {
            robot: _at(np.column_stack([smoothed.trajectories[robot][:, 0], positions]), stamps)
            for robot, positions in _truth_in_frame(smoothed, live.truth).items()
        },
    }


def _other_parts(smoothed: Smoothed) -> dict[str, Mapping[str, Array]]:
    """Return the trajectories that nothing ties to the common frame, by the name of their subfolder.

    Such parts arise if the odometry of all robots has a gap at the same time, or if two groups never meet.
    """
    parts = sorted(filter(None, (group.trajectories() for group in smoothed._groups[1:])), key=_span)
    return {f"part-{number}": part for number, part in enumerate(parts, start=2)}


def _span(trajectories: Mapping[str, Array]) -> tuple[float, float]:
    """Return the first and the last time of some trajectories, in seconds."""
    stamps = np.concatenate([rows[[0, -1], 0] for rows in trajectories.values()])
    return float(stamps.min()), float(stamps.max())


def _at(rows: Array, stamps: Array) -> Array:
    """Return the values of ``rows`` (K, 1 + d), which begin with their time, at all ``stamps`` (T,), or NaN."""
    values = np.full((len(stamps), rows.shape[1] - 1), np.nan)
    values[np.searchsorted(stamps, rows[:, 0])] = rows[:, 1:]
    return values


def _truth_in_frame(smoothed: Smoothed, truth: Mapping[str, Array]) -> dict[str, Array]:
    """Return the true positions (T, 2) along each trajectory, after the one rigid motion that fits the team best."""
    true = {r: truth_at(truth, r, rows[:, 0]) for r, rows in smoothed.trajectories.items() if r in truth}
    if not true:
        return {}
    moving, fixed = np.concatenate(list(true.values())), np.concatenate([smoothed.trajectories[r][:, 1:] for r in true])
    known = np.isfinite(moving).all(axis=1)
    if not known.any():
        return {}
    T_frame_truth = align(fixed[known], moving[known], 0.0)
    return {robot: se2.transform(T_frame_truth, poses[:, :2]) for robot, poses in true.items()}
