"""Assembles the log of a simulated team."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import combinations
from pathlib import Path
from typing import Any

import numpy as np

from dgorl.configuration import Motion
from dgorl.errors import expect
from dgorl.logs.log import Log, attribute_to_robot, in_order
from dgorl.logs.truth import stationary_truth
from dgorl.measurements import Height, Measurement, Movement, Range, Start
from dgorl.se2 import Array, wrap
from dgorl.sensing.kinds import robots_of
from dgorl.simulation.fixes import simulate_fixes
from dgorl.simulation.floors.floor import Floor
from dgorl.simulation.floors.walls import Walls
from dgorl.simulation.gyro import yaw_rates
from dgorl.simulation.links import radio_of
from dgorl.simulation.odometry import odometry
from dgorl.simulation.people import wander
from dgorl.simulation.racks import map_racks
from dgorl.simulation.scenario import START_SIGMA, Scenario
from dgorl.simulation.sensors import relative_poses, scalar_measurements, tag_ranges
from dgorl.simulation.shifts import off_times
from dgorl.simulation.terrain import Landscape
from dgorl.simulation.world import Trajectories, draw_levels, move

ROAD_SPEED_MARGIN = 1.2
"""A log of fast vehicles on a road declares this many times their speed as their top speed."""


def simulate(scenario: Scenario) -> Log:
    """Simulate a scenario and return its log with ground truth. The same scenario always gives the same log.

    The log's initial poses are the true poses plus noise of 0.05 m and 1°. Its settings declare the antennas, the
    beacons, the tags and, unless the scenario hides them, the path-loss model and the odometry type. Scale errors, lag,
    biases and device offsets are never declared. If no sensor has such an error, a log with ranges or bearings declares
    the exact odometry scales and offsets. Ranges state their white noise but not their slow error, as data sheets do.
    """
    expect(scenario, Scenario, "simulate takes a Scenario")
    return record_motion(scenario, move(scenario))


def record_motion(scenario: Scenario, team: Trajectories) -> Log:
    """Return the log that the scenario's sensors record while the robots follow the trajectories ``team``."""
    stamps: Array = np.arange(scenario.steps + 1, dtype=float) * scenario.period
    measurements: list[Measurement] = []
    for k, robot in enumerate(scenario.names):
        measurements += odometry(scenario, robot, team.twists[:, k], stamps)
        measurements += yaw_rates(scenario, robot, team.turns[:, k], stamps) if scenario.gyro else ()
        measurements += simulate_fixes(scenario, robot, team.poses[:, k], stamps)
    walls = None if team.floor is None else team.floor.walls
    beacons = scenario.places if team.floor is None else team.floor.anchors
    for (i, a), (j, b) in combinations(enumerate(scenario.names), 2):
        measurements += scalar_measurements(
            scenario, a, b, team.poses[1:, [i, j]], team.heights[1:, [i, j]], stamps[1:], walls
        )
        measurements += relative_poses(scenario, a, b, team.poses[1:, [i, j]], stamps[1:])
    measurements += _heights(scenario, team, stamps)
    truth = {name: np.column_stack([stamps, team.poses[:, k]]) for k, name in enumerate(scenario.names)}
    for beacon, position in beacons.items():
        truth[beacon] = stationary_truth(position, 0.0, float(stamps[-1]))
        measurements += _beacon_measurements(scenario, beacon, position, team, stamps[1:], walls)
    for tag in scenario.tags:
        path = wander(team.poses, scenario.period, scenario.walking_speed, scenario.generator(f"walk {tag}"))
        truth[tag] = np.column_stack([stamps, path])
        for k, robot in enumerate(scenario.names):
            measurements += tag_ranges(scenario, robot, tag, team.poses[1:, k], team.heights[1:, k], truth[tag][1:])
    if off := off_times(scenario):
        measurements = [m for m in measurements if _are_on(off, robots_of(m), *_span(m))]
    starts = {name: draw_known_start(scenario, name, team.poses[0, k]) for k, name in enumerate(scenario.names)}
    name = Path(f"simulation-{scenario.seed}")
    log = Log(name, scenario.names, in_order(measurements), truth, starts, declare_settings(scenario, team.floor), {})
    if scenario.drones:
        heights = {robot: np.column_stack([stamps, team.heights[:, k]]) for k, robot in enumerate(scenario.names)}
        log = replace(log, true_heights=heights)
    if not scenario.terrain:
        return log
    land = Landscape(scenario)
    altitudes = (m for m in land.altitudes(team.poses[1:], stamps[1:]) if _are_on(off, (m.robot,), m.stamp, m.stamp))
    return replace(log, terrain=land.map(), altitudes=tuple(altitudes))


def _span(m: Measurement) -> tuple[float, float]:
    return (m.start, m.end) if isinstance(m, Movement) else (m.stamp, m.stamp)


def _are_on(off: Mapping[str, list[tuple[float, float]]], robots: tuple[str, ...], start: float, end: float) -> bool:
    """Return whether none of the robots is switched off between two times in seconds."""
    return all(end <= since or until <= start for name in robots for since, until in off.get(name, ()))


def _beacon_measurements(
    scenario: Scenario,
    beacon: str,
    position: tuple[float, float],
    team: Trajectories,
    stamps: Array,
    walls: Walls | None,
) -> Iterator[Measurement]:
    """Yield the measurements that the robots take of a beacon or an anchor. The beacon measures nothing."""
    beacon_poses = np.tile([*position, 0.0], (len(stamps), 1))
    for k, name in enumerate(scenario.names):
        poses = np.stack([team.poses[1:, k], beacon_poses], axis=1)
        heights = np.stack([team.heights[1:, k], np.full(len(stamps), scenario.anchor_height)], axis=1)
        for measurement in scalar_measurements(scenario, name, beacon, poses, heights, stamps, walls):
            if isinstance(measurement, Range):
                yield attribute_to_robot(measurement, (beacon,))
            elif robots_of(measurement)[0] == name:
                yield measurement


def _heights(scenario: Scenario, team: Trajectories, stamps: Array) -> Iterator[Height]:
    """Yield the height measurements of the drones."""
    for k in range(scenario.robots - scenario.drones, scenario.robots):
        name, sigma = scenario.names[k], scenario.altimeter_sigma
        measured = team.heights[:, k] + scenario.generator(f"height {name}").normal(0.0, sigma, len(stamps))
        measured -= draw_levels(scenario)[k]
        for stamp, z in zip(stamps.tolist(), measured.tolist(), strict=True):
            yield Height(name, stamp, z, sigma)


def draw_known_start(scenario: Scenario, name: str, T_w_r: Array) -> Start:
    """Return the initial pose that a log states for a robot whose true one is ``T_w_r`` (3,)."""
    x, y, theta = T_w_r + scenario.generator(f"known start {name}").normal(0.0, START_SIGMA)
    return Start(0.0, (float(x), float(y), float(wrap(theta))))


def _exact_calibration(scenario: Scenario) -> dict[str, Any]:
    """Return the calibration of a team whose odometry, ranges and bearings have no systematic error, or else none."""
    errors = scenario.odometry_model, scenario.wheel_scale - 1.0, scenario.wheel_lag, scenario.range_bias
    sections = {"range": "ranging", "bearing": "bearings"}
    offsets = {sections[kind]: {"offset": 0.0} for kind in scenario.sensors if kind in sections}
    return {"motion": {"linear_scale": 1.0, "angular_scale": 1.0}, **offsets} if offsets and not any(errors) else {}


def declare_settings(scenario: Scenario, floor: Floor | None) -> dict[str, Any]:
    """Return the settings that the log declares about its sensors."""
    mounts = {name: [*position, 0.0] for name, position in scenario.mounts.items()}
    places = {name: list(position) if scenario.surveyed else None for name, position in scenario.places.items()}
    if floor is not None:
        height = [scenario.anchor_height] if scenario.anchor_height else []
        places |= {name: [*position, *height] for name, position in floor.anchors.items()}
    declared: dict[str, Any] = {"antennas": {"default": mounts}} if mounts else {}
    declared |= {"beacons": places} if places else {}
    types = dict[str, str | None]({"default": scenario.odometry_model} if scenario.declare_odometry else {})
    types |= dict.fromkeys(scenario.tags, "none")
    declared |= {"odometry": types} if types else {}
    declared |= _exact_calibration(scenario)
    if floor is not None:
        declared["site_map"] = floor.site_map
    elif scenario.declare_map:
        declared["site_map"] = map_racks(scenario)
    if scenario.route == "road" and (top_speed := ROAD_SPEED_MARGIN * scenario.speed) > Motion.maximum_speed:
        declared["motion"] = {**declared.get("motion", {}), "maximum_speed": top_speed}
    if "rssi" not in scenario.sensors or not scenario.declare_radio:
        return declared
    radio = radio_of(scenario)
    names = ("rssi_at_1m_dbm", "path_loss_exponent", "sigma_db", "reciprocity")
    settings = {name: getattr(radio, name) for name in names}
    if scenario.shadowing_correlation > 0 and scenario.speed > 0:
        # Both ends move, so the shadowing of measurements this far apart has a correlation of e⁻².
        settings["thinning"] = scenario.shadowing_correlation / scenario.speed
    return {**declared, "radio": settings}
