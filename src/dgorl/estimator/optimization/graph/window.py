"""The sliding window of a component: the factor graph of its recent poses.

``growth.grow`` extends the components by odometry and merges those that relative poses link. ``assemble`` then lays a
component out as the flat arrays of a ``Problem``. The C++ core does this work, from the input that ``load_into_core``
prepares.

RSSI has fading with the variance W, and shadowing with the variance V and a correlation distance of 5 m. If successive
values have the correlation ρ, each gets the variance W + V (1 + ρ) / (1 − ρ).
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from math import exp

import numpy as np

from dgorl import _core
from dgorl.estimator.optimization.graph.component import Component, Prior
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.native import KERNELS
from dgorl.estimator.optimization.problem import DensePrior, Indices, Loss, Problem, RelativePoses, Scalars
from dgorl.estimator.optimization.residuals import MODELS
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.obstacles import build_site
from dgorl.estimator.sensors.parameter import Parameter
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.standstill import MOTION, count_stationary_steps
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array
from dgorl.sensing.kinds import KINDS

ANTENNAS = 256
"""The core numbers a pair of antennas as this many times the first one's index, plus the second one's."""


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
    pivots: Mapping[SegmentKey, tuple[float, float]] = field(default_factory=dict)
    """The only antenna of each robot that has it off the origin. A turn about that point changes no range."""
    with_height_offsets: frozenset[str] = frozenset()
    """The robots and beacons whose height offsets are estimated."""

    def pivots_of(self, keys: Iterable[SegmentKey]) -> Array | None:
        """Return the pivots (n, 2) of some members in their body frames, or None if the window has none."""
        return np.array([self.pivots.get(key, (0.0, 0.0)) for key in keys]) if self.pivots else None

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

    def links(self, s: Scalars) -> tuple[Indices, Indices, Indices]:
        """Return the link of each measurement: its two members and its pair of antennas (M,).

        Both directions of a distance have the same link.
        """
        a, b = self.owner[s.i], self.owner[s.j]
        antennas = np.zeros_like(a) if s.antennas is None else s.antennas
        is_swapped = (a > b) & (MODELS[s.kind] is not None)
        swapped = b, a, antennas % ANTENNAS * ANTENNAS + antennas // ANTENNAS
        first, second, pair = np.where(is_swapped, swapped, (a, b, antennas))
        return first, second, pair

    def link_numbers(self, s: Scalars) -> Indices:
        """Return a number (M,) that identifies the link of each measurement."""
        a, b, antennas = self.links(s)
        return (a * len(self.layout) + b) * ANTENNAS**2 + antennas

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


def assemble(
    view: MeasurementView, component: Component, low: float, limit: float, pin: int | None, *, is_located: bool = False
) -> Window:
    """Build the factor graph of a component for the sliding window from ``low`` to ``limit`` seconds.

    If the component is not tied to the world frame, one robot's pose at the keyframe ``pin`` is held fixed.
    ``is_located`` is as in :func:`load_into_core`.
    """
    return window_of(view, component, load_into_core(view, component, is_located=is_located).window(low, limit), pin)


def load_into_core(view: MeasurementView, component: Component, *, is_located: bool = False) -> _core.Component:
    """Load a component's poses, heights, relative poses and calibration into the C++ core.

    If the component ``is_located``, its poses are estimates in the world frame, and the site map gives the obstacles on
    each link. Otherwise the measured ranges give them, so that all hypotheses of a search have the same graph.

    The result is valid until the store accepts heights or rebuilds its segments.
    """
    configuration, sensors, keys = view.configuration, view.sensors, component.segments
    core, start = _core.Component(component.has_world, view.motion, _path_loss(view)), component.start
    has_antennas = configuration.antennas or configuration.devices  # A configured height offset raises the antenna.
    has_offsets = view.has_heights
    for key in keys:
        robot = key.robot
        antennas = list(view.mounted(robot).values()) if has_antennas else []
        calibration, noise = sensors.calibration.of_odometry.get(robot), sensors.odometry_noise(robot)
        heights = view.heights[robot].since(start) if robot in view.heights else None
        (first, poses), odometry_faults = component.sequences[key], sensors.odometry_faults.get(robot, ())
        offset = _find_height_offset(view, robot, component.sequences[key].last) if has_offsets else (0.0, 0.0)
        core.add_member(
            view.core_of(key), first, poses, key.beacon, calibration, noise, antennas, heights, odometry_faults, *offset
        )
    robots = tuple(key.robot for key in keys)
    for kind in KINDS:
        name, sensor, model = kind.name, kind.sensor(configuration), MODELS[kind.name]
        factor, unit = ("bearing", 1.0) if model is None else (model.factor, model.unit)
        scale, delay = (sensors.calibration.value(f"{name}_{each}") for each in ("scale", "delay"))
        corrections = sensors.corrections(name, robots), sensors.correlated_share, delay
        of_links = sensors.link_offsets(name, robots)
        table = view.tables[name].core
        kernel = KERNELS[sensor.kernel]
        core.add_measurements(table, factor, unit, kernel, sensor.width, exp(scale), *corrections, of_links)
    if (site := build_site(configuration, STATISTICS.obstacles)) is not None:
        core.set_site(site, *sensors.calibration.obstacle_bias(), is_located)
    core.leave_out(sensors.left_out.since(start).rows)
    number = {WORLD_KEY: -1} | {key: k for k, key in enumerate(keys)}
    for link in sorted(component.links, key=lambda link: (link.stamp_robot, link.reference, link.robot, link.pose.x)):
        xx, xy, xt, yy, yt, tt = link.pose.covariance
        information = np.linalg.inv([[xx, xy, xt], [xy, yy, yt], [xt, yt, tt]])
        ends = (number[link.reference], number[link.robot]), (link.stamp_reference, link.stamp_robot)
        delta = link.pose.x, link.pose.y, link.pose.theta
        core.add_link(*ends, delta, (information + information.T) / 2, not link.pose.prior)
    return core


def _find_height_offset(view: MeasurementView, robot: str, last: int) -> tuple[float, float]:
    """Return the tracked height offset in meters, or else its prior mean and variance up to the keyframe ``last``."""
    if Parameter(HEIGHT_OFFSET, (robot,)) in view.sensors.calibration:
        return view.sensors.calibration.value(HEIGHT_OFFSET, robot), 0.0
    sigma = GRAPH.unknown_height_share * view.height_offset_sigma(robot, last / KEYFRAMES_PER_SECOND)
    return view.sensors.levels.get(robot, 0.0), sigma**2


def window_of(view: MeasurementView, component: Component, core: _core.Window, pin: int | None = None) -> Window:
    """Convert a window of the C++ core to arrays, and add the component's priors.

    This function reads no measurements from the store, so it may be called at any later time.
    """
    configuration, layout = view.configuration, dict(zip(component.segments, core.spans, strict=True))
    (slots, first_beacon_pose), initial = core.slots(), core.poses()
    world, fixed = len(slots) - 1 if component.has_world else None, np.zeros(len(slots), dtype=bool)
    fixed[_find_pinned_pose(layout, initial, pin) if world is None else world] = True
    scalars, stamps = [], []
    for source, kind in enumerate(KINDS):
        if found := core.measurements(source):
            sensor, antennas = kind.sensor(configuration), found[1] if found[1].any() else None
            scalars.append(Scalars(kind.name, *found[2:], Loss(sensor.kernel, sensor.width), antennas))
            stamps.append(found[0])
    beacons = {key.robot for key in layout if key.beacon}
    problem = Problem(
        slots=slots,
        fixed=fixed,
        initial=initial,
        odometry=core.odometry(),
        scalars=tuple(scalars),
        relative_poses=RelativePoses(*seen[:6], seen[6] > 0) if (seen := core.relative_poses()) else None,
        radio=_path_loss(view),
        first_beacon_pose=first_beacon_pose if beacons else None,
    )
    surveyed = sum(configuration.beacons.get(name) is not None for name in beacons)
    pivots = _find_pivots(view, layout) if configuration.antennas else {}
    keys = layout if view.has_heights else ()
    ends = ((key.robot, component.sequences[key].last / KEYFRAMES_PER_SECOND) for key in keys)
    with_offsets = frozenset(name for name, end in ends if view.height_offset_sigma(name, end))
    window = Window(problem, layout, world, core.base, tuple(stamps), core, surveyed, pivots, with_offsets)
    priors = tuple(_dense(each, window) for each in component.priors)
    return replace(window, problem=replace(problem, priors=priors))


def _path_loss(view: MeasurementView) -> tuple[float, float]:
    return view.configuration.radio.rssi_at_1m_dbm, view.configuration.radio.path_loss_exponent


def _find_pinned_pose(layout: Mapping[SegmentKey, tuple[int, int, int]], poses: Array, pin: int | None) -> int:
    """Return the pose that fixes the gauge. A stationary robot is a poor one, because its heading swings all others."""
    spans = [(at, at + pin - first, n) for at, first, n in layout.values() if pin is not None and 0 <= pin - first < n]
    spans = spans or [(at, at, n) for at, _, n in layout.values()]
    moving = (k for at, k, n in spans if np.ptp(poses[at : at + n, :2], axis=0).max() > MOTION.certain_motion_m)
    return next(moving, spans[0][1])


def _find_pivots(view: MeasurementView, keys: Iterable[SegmentKey]) -> dict[SegmentKey, tuple[float, float]]:
    pivots = {}
    for key in keys:
        only, *others = {(x, y) for x, y, _ in view.mounted(key.robot).values()}
        if any(only) and not others and not key.beacon:
            pivots[key] = only
    return pivots


def _dense(prior: Prior, window: Window) -> DensePrior:
    reference = window.index(prior.reference, prior.keyframe)
    members = np.array([window.index(key, prior.keyframe) for key in prior.members], dtype=np.int64)
    pivots = window.pivots_of(prior.members)
    return DensePrior(reference, members, prior.relative, prior.information, prior.gradient, pivots)
