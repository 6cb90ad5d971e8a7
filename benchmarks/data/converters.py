"""One converter for each source of tracks. They correct the ground truth, and never the odometry."""

import bz2
from collections.abc import Iterator
from dataclasses import replace
from io import BytesIO
from typing import Any

import numpy as np
from scipy.io import loadmat
from scipy.ndimage import gaussian_filter1d
from scipy.spatial.transform import Rotation

from benchmarks.data import sources
from benchmarks.data.formats import read_columns, read_labyrinth, read_tagged, read_upf
from benchmarks.data.scan_matching import locate_scans
from benchmarks.data.sources import Read
from benchmarks.data.tracks import TRUTH_GAP_S, Track, accumulate, integrate, interpolate, is_covered, poses_at
from dgorl import se2
from dgorl.se2 import Array


def convert_woods(read: Read) -> Iterator[Track]:
    """Convert Lost in the Woods. Its true headings are turned to agree with the direction of travel."""
    data = loadmat(read(sources.WOODS, "dataset2.mat"), squeeze_me=True)
    truth = np.column_stack([data[name] for name in ("t", "x_true", "y_true", "th_true")])[data["true_valid"] > 0]
    yield Track("woods", _correct(truth, turn_rad=-0.08), integrate(data["t"], data["v"], data["om"]))


def convert_pioneer(read: Read) -> Iterator[Track]:
    """Convert Freiburg's building 079. The laser is 4 cm behind the axle."""
    log, truth = _read_radish(read, "fr079", "fr079")
    odometry = read_tagged(log, "ODOM", slice(7))[:, [6, 0, 1, 2]]
    yield Track("fr079", _correct(truth, forward_m=0.04), _sort(odometry))


def convert_b21(read: Read) -> Iterator[Track]:
    """Convert MIT CSAIL, whose odometry is logged only with the scans."""
    log, truth = _read_radish(read, "mit-csail", "mit-cscail")
    yield Track("mit-csail", truth, _sort(read_tagged(log, "FLASER", slice(-6, -2))[:, [3, 0, 1, 2]]))


def _read_radish(read: Read, name: str, corrected_name: str) -> tuple[BytesIO, Array]:
    """Return a CARMEN log, and the true trajectory of its laser on the odometry's clock."""
    log = BytesIO(bz2.decompress(read(sources.RADISH, f"datasets/radish/{name}.clf.bz2").read()))
    scans = _sort(np.roll(read_tagged(log, "FLASER", slice(1, -2)), 1, axis=1))  # t, ranges, and two poses
    published = read_tagged(read(sources.FLIRT, f"data/{corrected_name}.log"), "ROBOTLASER1", slice(-14, -2))
    truth = locate_scans(scans[:, 0], scans[:, 1:-6], _sort(published[:, [11, 0, 1, 2]]))
    return log, _correct(truth, later_s=-0.14)


def convert_chemnitz(read: Read) -> Iterator[Track]:
    """Convert the TUC SLAM Dataset. It has a true pose every 2 s, and the odometry shapes the path in between."""
    for name in ("Corridor", "Lecture_Hall"):
        inputs, published = (read(sources.CHEMNITZ, f"datasets/SLAM/{name}_{part}.txt") for part in ("Input", "GT"))
        odometry = integrate(*read_tagged(inputs, "odom2")[:, [0, 1, 3]].T)
        truth = np.column_stack([read_tagged(published, "point2")[:, :3], read_tagged(published, "angle")[:, 1]])
        keyframes = _correct(recover_keyframes(truth), later_s=0.1)
        yield Track(name.lower(), fill_with_odometry(keyframes, odometry), odometry)


def recover_keyframes(truth: Array) -> Array:
    """Return the poses between which a trajectory interpolates its positions and holds its headings."""
    steps = np.diff(truth[:, :3], axis=0)
    k = np.flatnonzero(np.diff(truth[1:-1, 3])) + 1
    # The step across a keyframe is a mix of the steps before and after it.
    change, mixed = steps[k - 1] - steps[k + 1], steps[k] - steps[k + 1]
    share = np.sum(mixed * change, axis=1) / np.maximum(np.sum(change**2, axis=1), 1e-18)
    return np.column_stack([truth[k, :3] + share.clip(0, 1)[:, None] * steps[k - 1], truth[k + 1, 3]])


def fill_with_odometry(keyframes: Array, odometry: Array) -> Array:
    """Return a trajectory through the keyframes, which blends dead reckoning from the previous and the next one."""
    stamps = keyframes[:, 0]
    rows = odometry[(odometry[:, 0] > stamps[0]) & (odometry[:, 0] <= stamps[-1])]
    T_world_odometry = se2.compose(keyframes[:, 1:], se2.inverse(poses_at(odometry, stamps)))
    k = np.searchsorted(stamps, rows[:, 0]) - 1
    forward, backward = (se2.compose(T_world_odometry[key], rows[:, 1:]) for key in (k, k + 1))
    share = (rows[:, 0] - stamps[k]) / np.diff(stamps)[k]
    return np.column_stack([rows[:, 0], se2.compose(forward, share[:, None] * se2.between(forward, backward))])


def convert_labyrinth(read: Read) -> Iterator[Track]:
    """Convert the Labyrinth Dataset. It has no true headings, so the wheels' are turned toward the true travel."""
    # Only this order of the wheels, and twice the stated distance between them, agree with the true path.
    t, left, right, _, half_track_m = read_labyrinth(read, "odom2diff")[:, :5].T
    odometry = integrate(t, (left + right) / 2, (right - left) / (2 * half_track_m))
    positions = interpolate(read_labyrinth(read, "gt2"), t)
    true, reported = (np.gradient(xy @ (1, 1j)) for xy in (positions, odometry[:, 1:3]))
    drift = np.angle(gaussian_filter1d(true * reported.conj(), 1.5 / np.median(np.diff(t))))
    yield Track("maze", np.column_stack([t, positions, odometry[:, 3] + drift]), odometry)


def convert_small_differential(read: Read) -> Iterator[Track]:
    """Convert OptiOdom's robot with two wheels, using its nominal dimensions."""
    meters_per_tick, track_m = np.pi * 0.084 / (43.7 * 64), 0.2
    kinematics = meters_per_tick * np.array([[0.5, 0.0, 1 / track_m], [0.5, 0.0, -1 / track_m]])
    yield from _read_optiodom(read, "diff/free/020120212354", [1], kinematics)
    yield from _read_optiodom(read, "diff/free/030120210006", [1, 2, 4], kinematics)
    yield from _read_optiodom(read, "diff/circular/231220200121", [1], kinematics)
    yield from _read_optiodom(read, "diff/circular/231220200141", [1], kinematics)


def convert_omni(read: Read) -> Iterator[Track]:
    """Convert OptiOdom's robot with three omni wheels, using its nominal dimensions."""
    meters_per_tick, radius_m = np.pi * 0.102 / (12 * 1024), 0.195
    angles = np.radians([-60.0, 60.0, 180.0])
    kinematics = meters_per_tick * np.linalg.inv([np.sin(angles), -np.cos(angles), np.full(3, -radius_m)])
    yield from _read_optiodom(read, "omni3/joystick/211220201842", [1], kinematics, later_s=0.38)
    yield from _read_optiodom(read, "omni3/joystick/221220202228", [1, 3, 4], kinematics)
    yield from _read_optiodom(read, "omni3/joystick/221220202235", [2, 3, 5, 6, 8], kinematics)


def _read_optiodom(
    read: Read, folder: str, runs: list[int], kinematics: Array, later_s: float = 0.0
) -> Iterator[Track]:
    """Yield the runs of one experiment, with ``later_s`` added to the ground truth's clock.

    ``kinematics`` has the robot's motion (x, y, theta) for one encoder tick of each wheel.
    """
    _, route, date = folder.split("/")
    for run in runs:
        rows = np.loadtxt(read(sources.OPTIODOM, f"data/{folder}/{date}_run-{run:02}.csv"), delimiter=",")
        odometry = accumulate(rows[:, 0], se2.exp(rows[1:, 4:] @ kinematics))
        yield Track(f"{route}_{date}_{run}", _correct(rows[:, :4], later_s=later_s), odometry)


def convert_upf(read: Read) -> Iterator[Track]:
    """Convert UPF's ground robots."""
    for run in (1, 4):
        for track in read_upf_tracks(read_upf(read, run)):
            yield replace(track, name=f"exp{run}_{track.name}")


def read_upf_tracks(experiment: dict[str, Any]) -> list[Track]:
    """Return a track for each robot. Their cameras look along z, and the markers of ``tb3`` are slightly turned."""
    tracks = []
    for robot, turn_rad in (("tb2", 0.0), ("tb3", 0.04)):
        trajectories = []
        for frame, forward in ((experiment[robot].vicon_frame, 0), (experiment[robot].vio_frame, 2)):
            matrices = np.array(frame.sampled_T)
            trajectories.append(_project(frame.sampled_t, matrices[:, :, 3], matrices[:, :, forward]))
        tracks.append(Track(robot, _correct(trajectories[0], turn_rad=turn_rad), trajectories[1]))
    return tracks


def convert_euroc(cameras: str, read: Read) -> Iterator[Track]:
    """Convert the ``mono`` or ``stereo`` odometry of EuRoC's drone, whose z axis points forward."""

    def read_poses(file: BytesIO) -> Array:
        rows = np.loadtxt(file)
        rows = rows[rows[:, 1:4].any(axis=1)]  # The odometry reports the origin until it is initialized.
        return _project(rows[:, 0], rows[:, 1:], Rotation.from_quat(rows[:, 4:8]).apply((0, 0, 1)))

    for flight, level in (("MH_01", "easy"), ("MH_05", "difficult"), ("V2_01", "easy"), ("V2_03", "difficult")):
        folder = f"results/euroc_mono_stereo/laptop/vio_{cameras}/laptop_vio_{cameras}_{flight}"
        truth = read_poses(read(sources.EUROC_TRUTH, f"ov_data/euroc_mav/{flight}_{level}.txt"))
        yield Track(flight, truth, read_poses(read(sources.EUROC_ODOMETRY, f"{folder}/stamped_traj_estimate.txt")))


def convert_race_car(read: Read) -> Iterator[Track]:
    """Convert the F1TENTH car. Its lidar poses are smoothed, moved to the rear axle and put on the gyro's clock."""

    def read_rows(run: int, name: str, *columns: str) -> Array:
        rows = read_columns(read(sources.RACE_CAR, f"DataSets/DS{run}/{name}Data.csv"), "s", "ns", *columns)
        return _sort(np.column_stack([rows[:, :2] @ (1, 1e-9), rows[:, 2:]]))

    def read_poses(run: int, name: str) -> Array:
        rows = read_rows(run, name, "x", "y", "q.z", "q.w")
        return np.column_stack([rows[:, :3], 2 * np.arctan2(rows[:, 3], rows[:, 4])])

    period_s, smoothing_s = 0.02, 0.06
    for run in (2, 3, 4):
        lidar = _correct(read_poses(run, "pfPose"), later_s=-0.06, forward_m=-0.2)
        t = np.arange(lidar[0, 0], lidar[-1, 0], period_s)
        poses = gaussian_filter1d(poses_at(lidar, t), smoothing_s / period_s, axis=0, mode="nearest")
        truth = np.column_stack([t, poses])[is_covered(lidar[:, 0], t, TRUTH_GAP_S)]
        gyro = read_rows(run, "imu", "wz") * (1, np.pi / 180)
        yield Track(f"run{run}", truth, read_poses(run, "odom"), gyro)


def _correct(truth: Array, *, later_s: float = 0.0, forward_m: float = 0.0, turn_rad: float = 0.0) -> Array:
    """Shift a trajectory in time, and move its body frame."""
    return np.column_stack([truth[:, 0] + later_s, se2.compose(truth[:, 1:], (forward_m, 0.0, turn_rad))])


def _project(t: Array, positions: Array, forward: Array) -> Array:
    """Return the planar trajectory of a body from its positions and forward axes in 3D."""
    return np.column_stack([t, positions[:, :2], np.arctan2(forward[:, 1], forward[:, 0])])


def _sort(rows: Array) -> Array:
    """Sort rows by time, and keep one for each timestamp."""
    return rows[np.unique(rows[:, 0], return_index=True)[1]]
