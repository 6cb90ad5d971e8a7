"""The common form of the converted recordings. A trajectory is an array (T, 4) of t, x, y and theta."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np
from scipy.ndimage import binary_dilation, median_filter

from dgorl import se2
from dgorl.se2 import Array

PERIOD_S = 0.1
TRUTH_GAP_S = 2.0
"""Ground truth is interpolated across gaps up to this length. No team replays a longer gap."""
GLITCH_M, GLITCH_RAD = 0.25, 0.12
"""The ground truth has a glitch if a step differs this much from the local median, and the odometry's does not."""


@dataclass(frozen=True)
class Track:
    """One run of one robot: its true trajectory, that of its uncorrected odometry, and rows of t and yaw rate."""

    name: str
    truth: Array
    odometry: Array
    gyro: Array | None = None


def interpolate(rows: Array, t: Array) -> Array:
    """Interpolate the other columns of a table whose first column is the time."""
    return np.column_stack([np.interp(t, rows[:, 0], column) for column in rows.T[1:]])


def poses_at(trajectory: Array, t: Array) -> Array:
    """Return the poses (T, 3) at the given times, with continuous headings."""
    return interpolate(np.column_stack([trajectory[:, :3], np.unwrap(trajectory[:, 3])]), t)


def is_covered(stamps: Array, t: Array, gap_s: float) -> Array:
    """Return for each time whether it lies between two timestamps that are at most ``gap_s`` apart."""
    return np.diff(stamps, prepend=-np.inf, append=np.inf)[np.searchsorted(stamps, t, side="right")] <= gap_s


def accumulate(t: Array, steps: Array) -> Array:
    """Return the trajectory from the origin along displacements (T − 1, 3), each in the frame at its start."""
    headings = np.cumsum(steps[:, 2]) - steps[:, 2]
    moves = np.column_stack([np.einsum("nij,nj->ni", se2.rotation(headings), steps[:, :2]), steps[:, 2]])
    return np.column_stack([t, np.vstack([np.zeros(3), moves]).cumsum(axis=0)])


def integrate(t: Array, v: Array, omega: Array) -> Array:
    """Return the trajectory of twists, each of which holds until the next."""
    twists = np.column_stack([v, np.zeros_like(v), omega])
    return accumulate(t, se2.exp(twists[:-1] * np.diff(t)[:, None]))


def write_track(folder: Path, track: Track, odometry_type: str, *, has_twists: bool) -> None:
    """Write a track as a new log folder at 10 Hz. The ground truth keeps its gaps, and gets one around each glitch."""
    first, last = max(track.truth[0, 0], track.odometry[0, 0]), min(track.truth[-1, 0], track.odometry[-1, 0])
    t = np.arange(0.0, last - first, PERIOD_S)
    truth, odometry = poses_at(track.truth, first + t), poses_at(track.odometry, first + t)
    is_valid = is_covered(track.truth[:, 0], first + t, TRUTH_GAP_S) & ~_is_near_glitch(truth, odometry)
    for poses in (truth, odometry):
        poses[:, 2] = se2.wrap(poses[:, 2])
    folder.mkdir(parents=True)
    (folder / "team.yaml").write_text(f"odometry: {{r1: {odometry_type}}}\n", encoding="utf-8")
    _write_table(folder / "groundtruth.csv", "t,x,y,theta", t[is_valid], truth[is_valid])
    if has_twists:
        twists = se2.log(se2.between(odometry[:-1], odometry[1:])) / PERIOD_S
        _write_table(folder / "odometry.csv", "start,end,v,omega", t[:-1], t[1:], twists[:, ::2])
    else:
        _write_table(folder / "odometry.csv", "t,x,y,theta", t, odometry)
    if track.gyro is not None:
        stamps, rates = track.gyro.T
        headings = poses_at(integrate(stamps, np.zeros_like(rates), rates), first + t)[:, 2]
        _write_table(folder / "imu.csv", "t,yaw_rate", t[:-1], np.diff(headings) / PERIOD_S)


def _is_near_glitch(truth: Array, odometry: Array) -> Array:
    steps = np.array([se2.between(poses[:-1], poses[1:]) for poses in (truth, odometry)])
    true, reported = steps - median_filter(steps, (1, 5, 1), mode="mirror")
    is_glitch = (np.minimum(np.abs(true), np.abs(true - reported)) > (GLITCH_M, GLITCH_M, GLITCH_RAD)).any(axis=1)
    return binary_dilation(np.append(is_glitch, False), iterations=round(TRUTH_GAP_S / PERIOD_S / 2))


def _write_table(path: Path, header: str, *columns: Array) -> None:
    rows = np.column_stack(columns)
    np.savetxt(path, rows, fmt="r1" + ",%.6f" * rows.shape[1], header=f"robot,{header}", comments="")
