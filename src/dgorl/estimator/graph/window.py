"""The sliding window of a group of jointly optimized robots (a component): the factor graph of its recent poses.

``growth.grow`` extends the components by odometry and merges those that relative poses link. ``assemble`` then lays a
component out as the flat arrays of a ``Problem``. The C++ core does this work, from the input that ``load_into_core``
prepares.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from math import exp
from typing import NamedTuple

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.formation.stationary import count_stationary_steps
from dgorl.estimator.graph.component import Component, Link, Prior, locate
from dgorl.estimator.optimization.native import KERNELS
from dgorl.estimator.optimization.problem import DensePrior, Indices, Loss, Problem, RelativePoses, Scalars
from dgorl.estimator.optimization.residuals import MODELS, measures_distance, widen_sigma
from dgorl.estimator.store.segments import WORLD_KEY, Segment, SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.store.tables import Rows
from dgorl.kinds import KINDS
from dgorl.se2 import Array


@dataclass(frozen=True)
class Window:
    """The factor graph of a sliding window, and the indices of each trajectory segment's poses in it.

    ``layout`` maps a segment key to the index of its first pose, its first keyframe and its number of poses.
    """

    problem: Problem
    layout: Mapping[SegmentKey, tuple[int, int, int]]
    world: int | None
    base: int
    """The index of the window's first keyframe, from which ``problem.slots`` are counted."""
    stamps: tuple[Array, ...] = field(default=(), repr=False)
    """For each entry of ``problem.scalars``, the timestamps of its measurements in seconds."""
    core: _core.Window | None = field(default=None, repr=False)
    """The same window in the C++ core. Its measurement sources are numbered in the order of ``KINDS``."""
    surveyed: int = 0
    """The number of beacons in the window that have a known position."""

    @cached_property
    def owner(self) -> Indices:
        """For every pose except that of the world frame, the index of the trajectory segment that it belongs to."""
        return np.arange(len(self.layout)).repeat([count for _, _, count in self.layout.values()])

    @property
    def newest(self) -> Indices:
        """The index of every trajectory segment's newest pose in the factor graph."""
        return np.array([offset + count - 1 for offset, _, count in self.layout.values()])

    @property
    def robots(self) -> tuple[tuple[str, ...], Indices]:
        """The sorted robot and beacon names, and for every pose the index of its name, or −1 for the world."""
        names = tuple(sorted({key.robot for key in self.layout}))
        numbers = np.array([names.index(key.robot) for key in self.layout])[self.owner]
        return names, numbers if self.world is None else np.append(numbers, -1)

    def has_moved(self, key: SegmentKey, until: int | None = None) -> bool:
        """Return whether a robot has moved within the window, before the keyframe ``until`` if that is given.

        The heading of a robot that has not moved may be unobservable.
        """
        offset, first, count = self.layout[key]
        if key not in self._stationary_steps:
            rows = slice(begin := offset - list(self.layout).index(key), begin + count - 1)
            self._stationary_steps[key] = count_stationary_steps(*(each[rows] for each in self.problem.odometry[2:]))
        return self._stationary_steps[key] < (count - 1 if until is None else min(until - first, count - 1))

    @cached_property
    def _stationary_steps(self) -> dict[SegmentKey, int]:
        return {}

    def index(self, key: SegmentKey, keyframe: int) -> int:
        """Return the index in the factor graph of the pose of trajectory segment ``key`` at a keyframe."""
        if key == WORLD_KEY:
            assert self.world is not None
            return self.world
        offset, first, _ = self.layout[key]
        return offset + keyframe - first


def assemble(store: MeasurementStore, component: Component, low: float, limit: float, pin: int | None) -> Window:
    """Build the factor graph of a group of robots for the sliding window from ``low`` to ``limit`` seconds.

    If the group is not tied to the world frame, the first robot's pose at the keyframe ``pin`` is held fixed.
    """
    window = window_of(store, component, load_into_core(store, component).window(low, limit), pin)
    if not (store.heights or component.links):
        return window
    numbers, scalars = {key: k for k, key in enumerate(window.layout)}, []
    for s, stamps in zip(window.problem.scalars, window.stamps, strict=True):
        taken = MeasurementRows(stamps, (window.owner[s.i], window.owner[s.j]), s.value, s.sigma, s.height)
        height, sigma = _apply_heights(store, s.kind, numbers, taken, limit)
        scalars.append(replace(s, height=height, sigma=sigma))
    poses = _relative_poses(component.links, window, {segment.key: segment for segment in store.segments})
    return replace(window, problem=replace(window.problem, scalars=tuple(scalars), relative_poses=poses))


def load_into_core(store: MeasurementStore, component: Component) -> _core.Component:
    """Load a group of robots' poses, priors and calibration into the C++ core.

    The result is valid until the measurement store rebuilds its trajectory segments.
    """
    configuration, sensors, keys = store.configuration, store.sensors, component.segments
    core = _core.Component(component.has_world, store.motion, _path_loss(store))
    for key in keys:
        robot = key.robot
        segment = next(each.core for each in store.trajectories[robot].segments if each.key == key)
        antennas = list(store.mounted(robot).values()) if configuration.antennas else []
        calibration, noise = sensors.odometry_parameters.get(robot), sensors.odometry_noise(robot)
        core.add_member(segment, *component.sequences[key], key.beacon, calibration, noise, antennas)
    robots = tuple(key.robot for key in keys)
    for kind in KINDS:
        name, sensor, model = kind.name, kind.sensor(configuration), MODELS[kind.name]
        factor = ("bearing", 1.0) if model is None else (model.factor, model.unit)
        known = exp(sensors.calibration.value(f"{name}_scale")), sensors.corrections(name, robots)
        core.add_measurements(
            store.tables[name].core, *factor, KERNELS[sensor.kernel], sensor.width, *known, sensors.correlated_share
        )
    number = {WORLD_KEY: -1} | {key: k for k, key in enumerate(keys)}
    for prior in component.priors:
        members = [number[key] for key in prior.members]
        core.add_prior(
            prior.keyframe, number[prior.reference], members, prior.relative, *_condition_on_calibration(prior, store)
        )
    return core


def window_of(store: MeasurementStore, component: Component, core: _core.Window, pin: int | None = None) -> Window:
    """Convert a window of the C++ core to arrays, without the relative poses and the heights of the robots.

    This function reads no measurements from the store, so it may be called at any later time.
    """
    configuration, layout = store.configuration, dict(zip(component.segments, core.spans, strict=True))
    slots, first_beacon_pose, initial = core.poses()
    world, fixed = len(slots) - 1 if component.has_world else None, np.zeros(len(slots), dtype=bool)
    fixed[_find_pinned_pose(layout, pin) if world is None else world] = True
    scalars, stamps = [], []
    for source, kind in enumerate(KINDS):
        if found := core.measurements(source):
            sensor, antennas = kind.sensor(configuration), found[1] if found[1].any() else None
            scalars.append(Scalars(kind.name, *found[2:], Loss(sensor.kernel, sensor.width), antennas))
            stamps.append(found[0])
    beacons, places = {key.robot for key in layout if key.beacon}, Window(_EMPTY, layout, world, core.base)
    problem = Problem(
        slots=slots,
        fixed=fixed,
        initial=initial,
        odometry=core.odometry(),
        scalars=tuple(scalars),
        priors=tuple(_dense(prior, places, store) for prior in component.priors),
        radio=_path_loss(store),
        first_beacon_pose=first_beacon_pose if beacons else None,
    )
    surveyed = sum(configuration.beacons.get(name) is not None for name in beacons)
    return Window(problem, layout, world, core.base, tuple(stamps), core, surveyed)


_EMPTY = Problem(
    np.zeros(0, np.int64), np.zeros(0, bool), np.zeros((0, 3)),
    (np.zeros(0, np.int64), np.zeros(0, np.int64), np.zeros((0, 3)), np.zeros((0, 3, 3))),
)  # fmt: skip


def _path_loss(store: MeasurementStore) -> tuple[float, float]:
    radio = store.configuration.radio
    return radio.rssi_at_1m_dbm, radio.path_loss_exponent


def _find_pinned_pose(layout: Mapping[SegmentKey, tuple[int, int, int]], pin: int | None) -> int:
    for offset, first, count in layout.values():
        if pin is not None and first <= pin < first + count:
            return offset + pin - first
    return 0


def _relative_poses(
    links: tuple[Link, ...], window: Window, segments: Mapping[SegmentKey, Segment]
) -> RelativePoses | None:
    if not links:
        return None
    links = tuple(sorted(links, key=lambda link: (link.stamp_robot, link.reference, link.robot, link.pose.x)))
    ends: dict[str, list[tuple[int, Array]]] = {"reference": [], "robot": []}
    for link in links:
        for end, key, stamp in (
            ("reference", link.reference, link.stamp_reference),
            ("robot", link.robot, link.stamp_robot),
        ):
            if key == WORLD_KEY:
                ends[end].append((window.index(key, 0), np.zeros(3)))
            else:
                keyframe, offset = locate(segments[key], stamp)
                ends[end].append((window.index(key, keyframe), offset))
    upper = np.array([link.pose.covariance for link in links])
    covariance = np.zeros((len(links), 3, 3))
    rows, columns = np.triu_indices(3)
    covariance[:, rows, columns] = covariance[:, columns, rows] = upper
    information = np.linalg.inv(covariance)
    return RelativePoses(
        i=np.array([index for index, _ in ends["reference"]], dtype=np.int64),
        j=np.array([index for index, _ in ends["robot"]], dtype=np.int64),
        at_i=np.array([offset for _, offset in ends["reference"]]),
        at_j=np.array([offset for _, offset in ends["robot"]]),
        delta=np.array([(link.pose.x, link.pose.y, link.pose.theta) for link in links]),
        information=(information + information.transpose(0, 2, 1)) / 2,
        measured=np.array([not link.pose.prior for link in links]),
    )


def _condition_on_calibration(prior: Prior, store: MeasurementStore) -> tuple[Array, Array]:
    """Return the information and gradient of a prior's poses, given the current calibration parameters."""
    size = 3 * len(prior.members)
    gradient = prior.gradient[:size]
    if prior.parameters:
        since = store.sensors.calibration.values_of(prior.parameters) - prior.at
        gradient = gradient + prior.information[:size, size:] @ since
    return prior.information[:size, :size].copy(), gradient


def _dense(prior: Prior, window: Window, store: MeasurementStore) -> DensePrior:
    members = np.array([window.index(key, prior.keyframe) for key in prior.members], dtype=np.int64)
    return DensePrior(
        window.index(prior.reference, prior.keyframe), members, prior.relative, *_condition_on_calibration(prior, store)
    )


class Ends(NamedTuple):
    """The positions of the two sensors between which each of M measurements was taken.

    ``at_a`` and ``at_b`` (M, 3) are poses relative to each robot's keyframe. ``height`` (M,) is the height of the first
    sensor above the second in meters. ``sigma`` (M,) is the measurement's σ, including the uncertainty of that height.
    """

    at_a: Array
    at_b: Array
    height: Array
    sigma: Array


def ends_of(store: MeasurementStore, kind: str, rows: Rows, until: float) -> Ends:
    """Return the end points of measurements: the antennas for distances, and the body frames for bearings.

    The heights are those that were measured up to ``until`` seconds.
    """
    found = Ends(rows.offset_a, rows.offset_b, np.zeros(len(rows.stamp)), rows.sigma)
    if not measures_distance(kind):
        return found
    if store.configuration.antennas:
        a, b = store.antennas(rows)
        at_a, at_b = np.array(rows.offset_a), np.array(rows.offset_b)
        at_a[:, :2], at_b[:, :2] = se2.transform(at_a, a[:, :2]), se2.transform(at_b, b[:, :2])
        found = Ends(at_a, at_b, a[:, 2] - b[:, 2], rows.sigma)
    taken = MeasurementRows(rows.stamp, (rows.segment_a, rows.segment_b), rows.value, rows.sigma, found.height)
    return Ends(found.at_a, found.at_b, *_apply_heights(store, kind, store.numbers, taken, until))


class MeasurementRows(NamedTuple):
    """M measurements between robots, before the robots' heights are applied.

    ``segments`` gives, for each of the two robots of a measurement, the index of its trajectory segment.
    """

    stamp: Array
    segments: tuple[Indices, Indices]
    value: Array
    sigma: Array
    height: Array


def _apply_heights(
    store: MeasurementStore, kind: str, numbers: Mapping[SegmentKey, int], taken: MeasurementRows, until: float
) -> tuple[Array, Array]:
    """Return each measurement's height difference (M,) between its sensors, and its σ (M,) including height errors.

    Only heights measured up to ``until`` seconds are used. ``numbers`` maps each trajectory segment to the index by
    which the measurements ``taken`` refer to it.
    """
    if not (store.heights and measures_distance(kind)):
        return taken.height, taken.sigma
    from dgorl.estimator.sensors.height import rise  # This is loaded only if robots report heights.

    difference, variance = rise(store.heights, numbers, taken.stamp, taken.segments, until)
    height = taken.height + difference
    return height, widen_sigma(kind, taken.value, taken.sigma, height, variance, _path_loss(store))
