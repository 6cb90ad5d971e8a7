"""The measurements that robots take of each other and of tags."""

from collections.abc import Iterator
from itertools import product

import numpy as np

from dgorl import se2
from dgorl.measurements import Bearing, Range, RelativePose, Rssi, Scalar
from dgorl.se2 import Array, wrap
from dgorl.simulation.floors.walls import Walls
from dgorl.simulation.links import SHORTEST_RANGE_M, nlos_errors, range_bias, range_noise, reach, rssi
from dgorl.simulation.people import body_bias
from dgorl.simulation.scenario import Scenario


def scalar_measurements(
    scenario: Scenario, a: str, b: str, poses: Array, heights: Array, stamps: Array, walls: Walls | None = None
) -> Iterator[Scalar]:
    """Yield the RSSI, range and bearing measurements between ``a`` and ``b`` while they are within ``comm_range``.

    ``poses`` (T, 2, 3) and ``heights`` (T, 2) are the true values of both robots at ``stamps`` (T,). Each step has
    an RSSI and a bearing in each direction, and one range, which the two robots measure alternately. With several
    antennas, ``a`` measures one range for each pair of antennas.
    """
    pair = f"{a} {b}"
    ends = np.concatenate([poses[:, :, :2], heights[:, :, None]], axis=2)
    distance = np.linalg.norm(ends[:, 1] - ends[:, 0], axis=-1)
    in_range = np.flatnonzero(distance <= scenario.comm_range)
    if not len(in_range):  # This is true for most pairs of a large team.
        return
    nlos_bias, attenuation = nlos_errors(scenario, pair, ends)
    reaches = reach(scenario, ends)
    if walls is not None:
        behind = walls.obstruct(poses[in_range, 0, :2], poses[in_range, 1, :2])
        nlos_bias[in_range] += behind.nlos_bias_m
        attenuation[in_range] += behind.loss_db
        reaches[in_range] = behind.shorten(scenario.comm_range)
    in_reach = np.flatnonzero(distance <= reaches)
    if "rssi" in scenario.sensors:
        dbm = rssi(scenario, a, b, ends) - attenuation[:, None]
        for k in in_reach:
            yield Rssi(a, b, float(stamps[k]), float(dbm[k, 0]))
            yield Rssi(b, a, float(stamps[k]), float(dbm[k, 1]))
    if "range" in scenario.sensors:
        offset = nlos_bias + range_bias(scenario, a, b)
        noise = range_noise(scenario, pair, ends)
        ranges = np.maximum(distance + noise + offset, SHORTEST_RANGE_M)
        for k in in_reach if not scenario.mounts else ():
            robot, peer = (a, b) if k % 2 == 0 else (b, a)
            yield Range(robot, peer, float(stamps[k]), float(ranges[k]), scenario.range_sigma)
        for (one, at_a), (other, at_b) in product(scenario.mounts.items(), repeat=2):
            horizontal = se2.transform(poses[:, 1], at_b) - se2.transform(poses[:, 0], at_a)
            slant = np.hypot(np.hypot(*horizontal.T), heights[:, 1] - heights[:, 0])
            noise = range_noise(scenario, f"{pair} {one} {other}", ends)
            for k in in_reach:
                measured = max(float(slant[k] + noise[k] + offset[k]), SHORTEST_RANGE_M)
                yield Range(a, b, float(stamps[k]), measured, scenario.range_sigma, None, one, other)
    if "bearing" in scenario.sensors:
        bearings = _bearings(scenario, pair, poses)
        for k in in_range:
            yield Bearing(a, b, float(stamps[k]), float(bearings[k, 0]), scenario.bearing_sigma)
            yield Bearing(b, a, float(stamps[k]), float(bearings[k, 1]), scenario.bearing_sigma)


def tag_ranges(
    scenario: Scenario, robot: str, tag: str, poses: Array, heights: Array, person: Array
) -> Iterator[Range]:
    """Yield the ranges from each antenna of a robot to a person's tag.

    ``poses`` (T, 3) and ``heights`` (T,) are the robot's. ``person`` (T, 4) holds rows of t, x, y and heading.
    """
    pair, count, (stamps, positions) = f"{robot} {tag}", len(poses), (person[:, 0].tolist(), person[:, 1:3])
    ends = np.stack([np.column_stack([poses[:, :2], heights]), np.column_stack([positions, np.zeros(count)])], axis=1)
    offset = nlos_errors(scenario, pair, ends)[0] + range_bias(scenario, robot, tag)
    for name, mount in (scenario.mounts or {"": (0.0, 0.0)}).items():
        antenna, link = se2.transform(poses, mount), f"{pair} {name}"
        distance = np.hypot(np.hypot(*(positions - antenna).T), heights)
        nlos_bias = body_bias(person[:, 1:], antenna, scenario.generator(f"body {link}"))
        ranges = np.maximum(
            distance + offset + nlos_bias + range_noise(scenario, link, ends), SHORTEST_RANGE_M
        ).tolist()
        for k in np.flatnonzero(distance <= reach(scenario, ends)):
            yield Range(robot, tag, stamps[k], ranges[k], scenario.range_sigma, None, name or None)


def relative_poses(scenario: Scenario, a: str, b: str, poses: Array, stamps: Array) -> Iterator[RelativePose]:
    """Yield one relative pose per step, which ``a`` and ``b`` measure alternately.

    The fraction ``nlos`` of the measurements are false detections with a uniformly random pose.
    """
    if "pose" not in scenario.sensors:
        return
    pair, sigma = f"{a} {b}", scenario.pose_sigma
    noise = scenario.generator(f"pose {pair}").normal(0.0, sigma, (len(stamps), 3))
    random = scenario.generator(f"wrong pose {pair}")
    is_outlier = random.uniform(size=len(stamps)) < scenario.nlos
    outliers = random.uniform(-1.0, 1.0, (len(stamps), 3)) * [scenario.comm_range, scenario.comm_range, np.pi]
    is_in_range = np.linalg.norm(poses[:, 1, :2] - poses[:, 0, :2], axis=-1) <= scenario.comm_range
    covariance = (sigma**2, 0.0, 0.0, sigma**2, 0.0, sigma**2)
    for k in np.flatnonzero(is_in_range):
        i, j = (0, 1) if k % 2 == 0 else (1, 0)
        pose = outliers[k] if is_outlier[k] else se2.compose(se2.between(poses[k, i], poses[k, j]), se2.exp(noise[k]))
        x, y, theta = pose.tolist()
        yield RelativePose((a, b)[i], (a, b)[j], float(stamps[k]), x, y, theta, covariance)


def _bearings(scenario: Scenario, pair: str, poses: Array) -> Array:
    """Return the measured bearings (T, 2) from the first robot to the second and back, in radians."""
    dx, dy = (poses[:, 1, :2] - poses[:, 0, :2]).T
    directions = np.stack([np.arctan2(dy, dx), np.arctan2(-dy, -dx)], axis=-1)
    noise = scenario.generator(f"bearing {pair}").normal(0.0, scenario.bearing_sigma, directions.shape)
    return wrap(directions - poses[:, :, 2] + noise)
