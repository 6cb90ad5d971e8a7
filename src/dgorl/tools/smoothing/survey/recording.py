"""The measurements that a survey uses, as arrays over the keyframes of all robots and tags."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from math import floor, hypot, inf
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl.configuration import Configuration
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.store.segments import Segment, odometry
from dgorl.estimator.store.store import ORIGIN_INDEX
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.world.fixes.alignment import fix_sigma
from dgorl.measurements import Fix
from dgorl.se2 import Array
from dgorl.tools.smoothing.survey.tuning import SURVEY

Points = NDArray[np.complex128]
Mask = NDArray[np.bool_]

WORLD_POSES = 2
"""The first poses are the origin. There is one for each end of a range, because both ends may be anchors."""


class Track(NamedTuple):
    """An unbroken path of one ``radio``: its ``poses`` from the keyframe ``first`` on. A tag's has no ``segment``."""

    radio: int
    first: int
    poses: Indices
    segment: Segment | None


class Ranges(NamedTuple):
    """M ranges in time order. An array (M, 2) describes both ends, of which an anchor is the second if there is one.

    ``since`` is the time after the end's pose. ``point`` and ``velocity`` are those of its antenna in the frame of that
    pose, and ``z`` is the part of its height that is known.
    """

    stamp: Array
    meters: Array
    radio: Indices
    pose: Indices
    since: Array
    point: Points
    velocity: Points
    z: Array

    def take(self, rows: Indices | Mask) -> Ranges:
        """Return some of the ranges."""
        return Ranges(*(column[rows] for column in self))  # type: ignore[arg-type]


class PlacedFix(NamedTuple):
    """A fix, with the index of the pose before it and the odometry (3,) since then."""

    fix: Fix
    pose: int
    motion: Array


@dataclass(frozen=True)
class Recording:
    """A log as a survey sees it. ``names`` lists the radios, of which the first are the ``anchors``.

    For each of N poses, ``steps`` (N, 3) and ``information`` (N, 3, 3) give the odometry from the pose before it.
    """

    view: MeasurementView
    names: tuple[str, ...]
    anchors: int
    tracks: tuple[Track, ...]
    steps: Array
    information: Array
    ranges: Ranges
    fixes: tuple[PlacedFix, ...]

    @property
    def configuration(self) -> Configuration:
        """The user's settings."""
        return self.view.given

    @cached_property
    def track_of(self) -> Indices:
        """The index (N,) of each pose's track, or −1 for the origin."""
        return np.repeat(np.arange(-1, len(self.tracks)), [WORLD_POSES, *(len(each.poses) for each in self.tracks)])

    @cached_property
    def radio_of(self) -> Indices:
        """The radio (N,) of each pose, or −1 for the origin."""
        return np.array([*(track.radio for track in self.tracks), -1])[self.track_of]

    @cached_property
    def is_tag(self) -> Mask:
        """Whether each pose (N,) is that of a tag."""
        return np.array([*(track.segment is None for track in self.tracks), False])[self.track_of]

    @cached_property
    def keyframes(self) -> Indices:
        """The keyframe (N,) of each pose, counted from the earliest, or −1 for the origin."""
        start = min((track.first for track in self.tracks), default=0)
        own = (track.first - start + np.arange(len(track.poses)) for track in self.tracks)
        return np.concatenate([np.full(WORLD_POSES, -1), *own])

    @cached_property
    def fixed_poses(self) -> Indices:
        """The pose (F,) of each fix, in ascending order."""
        return np.array([each.pose for each in self.fixes], np.int64)

    @cached_property
    def held_poses(self) -> Indices:
        """The first pose of each track that has a fix in most windows of the initial guess."""
        window = int(SURVEY.window_s * KEYFRAMES_PER_SECOND)
        held = []
        for track in self.tracks:
            own = np.intersect1d(self.fixed_poses, track.poses) - track.poses[0]
            if 2 * len(np.unique(own // window)) > -(-len(track.poses) // window):
                held.append(track.poses[0])
        return np.array(held, np.int64)

    @cached_property
    def stated_positions(self) -> Points:
        """The position (A,) that the user has given to each anchor, or NaN."""
        given = (self.configuration.beacons[name] for name in self.names[: self.anchors])
        return np.array([complex(*(at or (np.nan, np.nan))) for at in given], complex)

    @cached_property
    def stated_heights(self) -> Array:
        """The height (A,) that the user has measured for each anchor, or NaN. An earlier survey's guess is none."""
        names, given = self.names[: self.anchors], self.configuration
        measured = {name for name in names if name in given.antennas and not has_guessed_height(given, name)}
        return np.array([self.view.mounted(name)[""][2] if name in measured else np.nan for name in names])


def has_guessed_height(configuration: Configuration, anchor: str) -> bool:
    """Return whether an anchor's height is marked as a survey's estimate, by a ``height_offset_sigma`` of 0.

    That is every anchor's default, so the mark changes no run. The true σ would make a run estimate the height, and
    ranges through walls then bias that estimate.
    """
    return configuration.devices.get(anchor, {}).get("height_offset_sigma") == 0.0


def as_points(rows: Array) -> Points:
    """Return the first two columns of an array (..., 2 or 3) as complex numbers (...,)."""
    return np.asarray(rows[..., 0] + 1j * rows[..., 1])


def as_rows(points: Points) -> Array:
    """Return complex numbers (...,) as rows (..., 2) of x and y."""
    return np.stack([points.real, points.imag], axis=-1)


class _Row(NamedTuple):
    stamp: float
    meters: float
    names: tuple[str, str]
    antennas: tuple[int, int]


def arrange(view: MeasurementView) -> Recording:
    """Return the ranges, the odometry and the fixes of a store that holds a whole log."""
    beacons, rows = view.given.beacons, _select_ranges(view)
    ranged = {name for row in rows for name in row.names}
    anchors = [name for name in beacons if name in ranged]
    names = (*anchors, *sorted(ranged - beacons.keys()))
    tracks, count = list[Track](), WORLD_POSES
    for radio, name in enumerate(names[len(anchors) :], len(anchors)):
        for first, last, segment in _find_spans(view, name, rows):
            tracks.append(Track(radio, first, np.arange(count, count + last + 1 - first), segment))
            count += last + 1 - first
    steps = np.zeros((count, 3))
    information = np.tile(np.diag([SURVEY.tag_step_m**-2, SURVEY.tag_step_m**-2, 1e8]), (count, 1, 1))
    for track in tracks:
        if track.segment is not None and len(later := track.poses[1:]):
            steps[later], information[later] = odometry([track.segment], [track.first], [track.first + len(later)])
    ranges = _attach(view, names, tracks, steps, rows)
    fixes = tuple(fix for track in tracks for fix in _place_fixes(view, track))
    return Recording(view, names, len(anchors), tuple(tracks), steps, information, ranges, fixes)


def _select_ranges(view: MeasurementView) -> list[_Row]:
    """Return the thinned ranges among robots, tags and anchors. Each link between two anchors gives its median."""
    beacons = view.given.beacons
    known = {*beacons, *view.given.tags, *view.trajectories}
    moving, static = dict[object, _Row](), defaultdict[object, list[_Row]](list)
    for stamp, a, b, meters, _, antenna_a, antenna_b, *_ in view.tables["range"].core.tuples(-inf, inf):
        if a in known and b in known:
            is_reversed = (a in beacons, a) > (b in beacons, b)
            link = ((b, a), (antenna_b, antenna_a)) if is_reversed else ((a, b), (antenna_a, antenna_b))
            if link[0][0] in beacons:
                static[link].append(_Row(stamp, meters, *link))
            else:
                moving.setdefault((link, floor(stamp * SURVEY.max_rate_hz)), _Row(stamp, meters, *link))
    medians = (own[0]._replace(meters=float(np.median([row.meters for row in own]))) for own in static.values())
    return sorted([*moving.values(), *medians])


def _find_spans(view: MeasurementView, name: str, rows: Sequence[_Row]) -> Iterator[tuple[int, int, Segment | None]]:
    """Yield the first and the last keyframe of each unbroken path of a robot or a tag."""
    if name in view.trajectories:
        yield from ((each.core.first, each.core.last, each) for each in view.trajectories[name].segments)
        return
    keyframes = np.rint([row.stamp * KEYFRAMES_PER_SECOND for row in rows if name in row.names]).astype(np.int64)
    gaps = np.flatnonzero(np.diff(keyframes) > SURVEY.max_tag_gap_s * KEYFRAMES_PER_SECOND)
    yield from ((int(part[0]), int(part[-1]), None) for part in np.split(keyframes, gaps + 1))


def _attach(
    view: MeasurementView, names: Sequence[str], tracks: Sequence[Track], steps: Array, rows: Sequence[_Row]
) -> Ranges:
    """Return the ranges with the poses and antennas of their ends, without those for which a robot has no odometry."""
    numbers, shape = {name: radio for radio, name in enumerate(names)}, (len(rows), 2)
    stamps, meters = np.array([row[:2] for row in rows]).reshape(shape).T
    radio = np.array([[numbers[name] for name in row.names] for row in rows], np.int64).reshape(shape)
    antennas = np.array([row.antennas for row in rows], np.int64).reshape(shape)
    times = np.broadcast_to(stamps[:, None], shape)
    pose, since, levers, motions = np.full(shape, -1), np.zeros(shape), np.zeros((*shape, 3)), np.zeros((*shape, 3))
    for number, name in enumerate(names):
        own, mounted = radio == number, np.zeros((ORIGIN_INDEX + 1, 3))
        mounted[: len(view.mounted(name))] = list(view.mounted(name).values())
        if name in view.given.beacons:
            mounted[:, 2] -= mounted[0, 2]  # Its height is a parameter.
            pose[own] = np.nonzero(own)[1]
        levers[own] = mounted[antennas[own]]
        if name in view.heights:
            levers[own, 2] += view.heights[name].at(times[own], inf)[0]
    turns, moves = np.zeros(shape), np.zeros(shape, complex)
    for track in tracks:
        own, keyframes = _select_ends(track, radio, times)
        pose[own] = track.poses[keyframes - track.first]
        since[own] = times[own] - keyframes / KEYFRAMES_PER_SECOND
        if track.segment is not None and own.any():
            motions[own] = [track.segment.core.locate(stamp)[1] for stamp in times[own].tolist()]
            step = steps[np.minimum(pose[own] + 1, track.poses[-1])]
            moves[own], turns[own] = as_points(step), step[:, 2]
    arms = as_points(levers) * np.exp(1j * motions[..., 2])
    velocity = (moves + 1j * turns * arms) * KEYFRAMES_PER_SECOND
    ranges = Ranges(stamps, meters, radio, pose, since, as_points(motions) + arms, velocity, levers[..., 2])
    return ranges.take((pose >= 0).all(axis=1))


def _select_ends(track: Track, radio: Indices, times: Array) -> tuple[Mask, Indices]:
    """Return which ends (M, 2) lie on a track, and their keyframes. A tag uses the nearest, and a robot the last."""
    keyframes = (np.rint if track.segment is None else np.floor)(times * KEYFRAMES_PER_SECOND).astype(np.int64)
    own = (radio == track.radio) & (keyframes >= track.first) & (keyframes < track.first + len(track.poses))
    if track.segment is not None:
        own &= (times >= track.segment.key.begin) & (times <= track.segment.end)
    return own, keyframes[own]


def _place_fixes(view: MeasurementView, track: Track) -> Iterator[PlacedFix]:
    """Yield the fixes of a robot's track, or else an operator's last pose, if they show where it is and faces."""
    if track.segment is None:
        return
    key, core = track.segment.key, track.segment.core
    fixes = view.fixes_on(key, -inf, core.end) or [*filter(None, [view.operator_pose_on(key, -inf, core.end)])]
    if not any(fix.theta is not None or are_apart(fixes[0], fix) for fix in fixes):
        return
    for fix in fixes:
        keyframe, motion = core.locate(fix.stamp)
        if 0 <= keyframe - track.first < len(track.poses):
            yield PlacedFix(fix, int(track.poses[keyframe - track.first]), np.asarray(motion))


def are_apart(first: Fix, second: Fix) -> bool:
    """Return whether two positions of a robot lie far enough apart to show its heading."""
    return hypot(first.x - second.x, first.y - second.y) > SURVEY.heading_baseline_sigmas * fix_sigma(second)
