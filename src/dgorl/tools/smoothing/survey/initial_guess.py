"""The initial guess of a survey, in which located paths place anchors, and placed anchors locate further paths."""

from collections.abc import Iterator
from itertools import combinations
from math import tau

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.world.fixes.alignment import body_pose
from dgorl.runtime.lazy_scipy import load_scipy
from dgorl.se2 import Array
from dgorl.tools.smoothing.graph import align
from dgorl.tools.smoothing.survey.graph import optimize, optimize_poses
from dgorl.tools.smoothing.survey.model import State, create_state, predict
from dgorl.tools.smoothing.survey.placement import Spheres, find_spheres, reflect
from dgorl.tools.smoothing.survey.recording import (
    Mask,
    PlacedFix,
    Points,
    Recording,
    Track,
    are_apart,
    as_points,
    as_rows,
)
from dgorl.tools.smoothing.survey.tuning import SURVEY

_WINDOW = int(SURVEY.window_s * KEYFRAMES_PER_SECOND)
_HEADINGS = 16
"""The number of headings that are tried for a robot among placed anchors."""
_LEAST_TRAVEL_M = 3.0
"""Ranges show a robot's heading once it has moved this far."""
_CLEAR_COST = 0.1
"""A position clearly fits better than another if it gains this many nats for each range."""


def find_initial_guesses(recording: Recording) -> Iterator[State]:
    """Yield rough optima from different starts. The one that begins with the user's entries comes first."""
    is_stated = np.isfinite(recording.stated_positions)
    if is_stated.sum() >= (1 if recording.fixes else 2):
        state = create_state(recording)
        state.place(is_stated, recording.stated_positions[is_stated])
        yield _complete(recording, state)
    if any(track.segment is not None for track in recording.tracks):
        yield _complete(recording, create_state(recording))
    if not recording.fixes:
        state = create_state(recording)
        _lay_out(recording, state)
        if state.is_placed.any():
            if any(track.segment is not None for track in recording.tracks):  # Odometry tells the two images apart.
                mirrored = state.copy()
                mirrored.place(state.is_placed, state.positions[state.is_placed].conj())
                yield _complete(recording, mirrored)
            yield _complete(recording, state)


def _complete(recording: Recording, state: State) -> State:
    """Add every track and every anchor that can be tied to what a state has. Tracks with fixes set the frame."""
    counts = np.bincount(recording.track_of[recording.ranges.pose[:, 0]] + 1, minlength=len(recording.tracks) + 1)
    waiting = [recording.tracks[k] for k in np.argsort(-counts[1:], kind="stable")]
    waiting.sort(key=lambda track: (track.segment is None, not _fixes_of(recording, track)))
    while True:
        before = len(waiting), state.is_placed.sum()
        waiting = [track for track in waiting if not _add_track(recording, state, track)]
        _place_anchors(recording, state, is_final=True)
        optimize(recording, state, SURVEY.rough_rounds)
        if (len(waiting), state.is_placed.sum()) == before or (not waiting and state.is_placed.all()):
            return state


def _add_track(recording: Recording, state: State, track: Track) -> bool:
    """Locate a track, and return whether that was possible."""
    ranges = recording.ranges
    is_own = (ranges.pose[:, 0] >= track.poses[0]) & (ranges.pose[:, 0] <= track.poses[-1])
    rows = np.flatnonzero(is_own & (ranges.radio[:, 1] < recording.anchors))
    if track.segment is None:
        return _locate_tag(recording, state, track, rows)
    reckoned, fixes = _core.chain(np.zeros(3), recording.steps[track.poses[1:]]), _fixes_of(recording, track)
    if fixes:
        frames = _find_frames(track, reckoned, fixes)
    elif state.is_placed.any() or state.is_located[recording.track_of >= 0].any():
        frames = _search_frame(recording, state, track, reckoned, rows)
    else:
        frames = {0: np.zeros(3)} if len(rows) else {}
    if frames:
        _follow(recording, state, track, rows, reckoned, frames)
    return bool(frames)


def _follow(
    recording: Recording, state: State, track: Track, rows: Indices, reckoned: Array, frames: dict[int, Array]
) -> None:
    """Extend a robot's path window by window, and place the anchors as the located part of the log grows.

    ``frames`` gives the frame of the dead-reckoned poses (K, 3) at some of their indices. Dead reckoning alone would
    drift so far that the kernel ignores the ranges.
    """
    at, frame = recording.ranges.pose[rows, 0], frames[min(frames)]
    optimized = max(int(state.is_located.sum()), _WINDOW)
    for start in range(0, len(track.poses), _WINDOW):
        window = slice(start, start + _WINDOW + 1)
        poses = track.poses[window]
        known = next((frames[k] for k in range(start, start + _WINDOW) if k in frames), None)
        state.poses[poses] = se2.compose(frame if known is None else known, reckoned[window])
        state.is_located[poses] = True
        own = rows[np.searchsorted(at, poses[0]) : np.searchsorted(at, poses[-1], "right")]
        own = own[state.is_placed[recording.ranges.radio[own, 1]]]
        optimize_poses(recording, state, poses, own, holds_first=known is None and start > min(frames))
        has_new_anchors = start >= 2 * _WINDOW and not state.is_placed.all()
        if (count := int(state.is_located.sum())) > SURVEY.growth_factor * optimized:
            _place_anchors(recording, state, is_final=False)
            optimize(recording, state, SURVEY.rough_rounds)
            optimized = count
        elif has_new_anchors:
            recent = rows[np.searchsorted(at, poses[0] - 3 * _WINDOW) : np.searchsorted(at, poses[-1], "right")]
            _place_from(recording, state, recent[~state.is_placed[recording.ranges.radio[recent, 1]]], is_final=False)
        frame = se2.compose(state.poses[poses[-1]], se2.inverse(reckoned[window][-1]))


def _fixes_of(recording: Recording, track: Track) -> tuple[PlacedFix, ...]:
    first, end = np.searchsorted(recording.fixed_poses, [track.poses[0], track.poses[-1] + 1])
    return recording.fixes[first:end]


def _find_frames(track: Track, reckoned: Array, fixes: tuple[PlacedFix, ...]) -> dict[int, Array]:
    """Return the world frame of the dead-reckoned poses (K, 3) at the first of each run of fixes that shows it."""
    frames, first = {}, 0
    for last, each in enumerate(fixes):
        if each.fix.theta is not None or are_apart(fixes[first].fix, each.fix):
            run = fixes[first : last + 1]
            indices = [one.pose - int(track.poses[0]) for one in run]
            moving = se2.compose(reckoned[indices], [one.motion for one in run])
            fixed = np.array([body_pose(one.fix, 0.0)[0] for one in run])
            frames[indices[0]] = align(fixed, moving, np.array([float(one.fix.theta is not None) for one in run]))
            first = last + 1
    return frames


def _search_frame(recording: Recording, state: State, track: Track, reckoned: Array, rows: Indices) -> dict[int, Array]:
    """Return the frame in which the first part of a robot's path fits the placed anchors, if they show one."""
    rows = rows[state.is_placed[recording.ranges.radio[rows, 1]]]
    if len(np.unique(recording.ranges.radio[rows, 1])) < 2 or len(rows) < 2 * SURVEY.least_ranges:
        return {}
    indices = recording.ranges.pose[rows, 0] - track.poses[0]
    travel = np.abs(as_points(reckoned[indices] - reckoned[indices[0]]))
    moved = indices[np.argmax(travel >= min(_LEAST_TRAVEL_M, travel.max()))]
    count = max(int(np.searchsorted(indices, moved + _WINDOW)), 4 * SURVEY.least_ranges)
    state.poses[track.poses] = reckoned
    seen = predict(recording, state, rows[:count][:: count // 100 + 1])
    center, fits = seen.ends[:, 0].mean(), []
    for heading in np.linspace(0.0, tau, _HEADINGS, endpoint=False).tolist():
        turn = np.exp(1j * heading)
        centers = seen.ends[:, 1] - turn * (seen.ends[:, 0] - center)
        spheres = Spheres(centers, seen.z[:, 1] - seen.z[:, 0], seen.ranges.meters - seen.bias)
        found = spheres.search()
        origin = found - turn * center
        fits.append((spheres.cost(np.array([found]), SURVEY.first_noise_m)[0], origin.real, origin.imag, heading))
    return {int(indices[0]): np.array(min(fits)[1:])}


def _place_anchors(recording: Recording, state: State, *, is_final: bool) -> None:
    """Search for every anchor from all located poses, or else from the placed anchors that have measured it."""
    ranges = recording.ranges
    is_moving = ranges.radio[:, 0] >= recording.anchors
    is_usable = is_moving & state.is_located[ranges.pose[:, 0]] & (ranges.radio[:, 1] < recording.anchors)
    _place_from(recording, state, np.flatnonzero(is_usable), is_final=is_final)
    static = np.flatnonzero(~is_moving)
    for anchor in np.flatnonzero(~state.is_placed).tolist() if is_final else ():
        ends = ranges.radio[static]
        own = static[(ends == anchor).any(axis=1) & state.is_placed[ends].any(axis=1)]
        if len(own) >= 2:
            state.place(anchor, find_spheres(predict(recording, state, own), anchor).search())


def _place_from(recording: Recording, state: State, rows: Indices, *, is_final: bool) -> None:
    """Move each anchor of some ranges to where they fit clearly better.

    An anchor whose mirror image fits too would bend the path, so it waits unless the search ``is_final``.
    """
    anchors = recording.ranges.radio[rows, 1]
    for anchor in np.unique(anchors).tolist():
        if len(own := rows[anchors == anchor]) < SURVEY.least_ranges:
            continue
        seen = predict(recording, state, own[:: len(own) // 1000 + 1])
        if not state.is_placed[anchor]:  # Its own offset and its distance are not known yet.
            seen = seen._replace(bias=np.full(len(seen.rows), state.values[state.layout.shared[0]]))
        spheres = find_spheres(seen, anchor).thin()
        found = spheres.search()
        candidates = np.array([found, reflect(found, spheres.centers), state.positions[anchor]])
        best, mirrored, present = spheres.cost(candidates, max(2.0 * state.noise.min(), 0.2))
        if best < present - _CLEAR_COST if state.is_placed[anchor] else is_final or best < mirrored - _CLEAR_COST:
            state.place(anchor, found)


def _interpolate_radii(recording: Recording, state: State, track: Track, rows: Indices) -> Array:
    """Return the horizontal distance (K, A) from each pose of a track to each anchor, or NaN where none is measured."""
    ranges = recording.ranges.take(rows)
    rises = ranges.z[:, 1] + state.heights[ranges.radio[:, 1]] - ranges.z[:, 0]
    radii = np.sqrt(np.maximum(ranges.meters**2 - rises**2, 0.0))
    times = (track.first + np.arange(len(track.poses))) / KEYFRAMES_PER_SECOND
    table = np.full((len(times), recording.anchors), np.nan)
    for anchor in np.unique(ranges.radio[:, 1]):
        own = ranges.radio[:, 1] == anchor
        stamps, after = ranges.stamp[own], np.searchsorted(ranges.stamp[own], times)
        gaps = np.abs(stamps[[np.maximum(after - 1, 0), np.minimum(after, len(stamps) - 1)]] - times).sum(axis=0)
        table[:, anchor] = np.where(gaps <= SURVEY.max_tag_gap_s, np.interp(times, stamps, radii[own]), np.nan)
    return table


def _locate_tag(recording: Recording, state: State, track: Track, rows: Indices) -> bool:
    """Locate a tag by multilateration wherever three placed anchors measure it, and return whether any do."""
    radii = _interpolate_radii(recording, state, track, rows)[:, state.is_placed]
    if not (is_found := np.isfinite(radii).sum(axis=1) >= 3).any():
        return False
    points = _multilaterate(state.positions[state.is_placed], radii[is_found])
    state.poses[track.poses, :2] = as_rows(np.interp(track.poses, track.poses[is_found], points))
    state.is_located[track.poses] = True
    rows = rows[state.is_placed[recording.ranges.radio[rows, 1]]]
    optimize_poses(recording, state, track.poses, rows, holds_first=False)
    return True


def _multilaterate(anchors: Points, radii: Array) -> Points:
    """Return the points (K,) at the distances (K, A) from some anchors. The equations are linear in x, y and |p|²."""
    center, known = anchors.mean(), np.nan_to_num(radii)
    weights = np.isfinite(radii) / (1.0 + known)  # The error of a square grows with the distance.
    design = weights[..., None] * np.column_stack([2.0 * as_rows(anchors - center), np.ones(len(anchors))])
    targets = weights * (np.abs(anchors - center) ** 2 - known**2)
    return np.asarray(center + as_points((np.linalg.pinv(design, 1e-3) @ targets[..., None])[..., 0]))


def _lay_out(recording: Recording, state: State) -> None:
    """Place the largest connected set of anchors by classical scaling of their distances, in an arbitrary frame."""
    distances = _estimate_distances(recording, state)
    graphs = load_scipy("sparse.csgraph")
    _, labels = graphs.connected_components(distances, directed=False)
    chosen: Mask = labels == np.bincount(labels).argmax()
    if chosen.sum() >= 3:
        squares = graphs.shortest_path(distances[np.ix_(chosen, chosen)], directed=False) ** 2
        centering = np.eye(len(squares)) - 1.0 / len(squares)
        values, vectors = np.linalg.eigh(-0.5 * centering @ squares @ centering)
        state.place(chosen, as_points(vectors[:, -2:] * np.sqrt(np.abs(values[-2:]))))


def _estimate_distances(recording: Recording, state: State) -> Array:
    """Return the horizontal distances (A, A) between the anchors, with 0 for unknown ones.

    Unless two anchors measure each other, the triangle inequality bounds their distance from both sides.
    """
    ranges, distances = recording.ranges, np.zeros((recording.anchors, recording.anchors))
    tracks = np.where(ranges.radio[:, 1] < recording.anchors, recording.track_of[ranges.pose[:, 0]], -1)
    tables = [
        _interpolate_radii(recording, state, each, np.flatnonzero(tracks == k))
        for k, each in enumerate(recording.tracks)
    ]
    radii = np.concatenate([np.zeros((0, recording.anchors)), *tables])
    for a, b in combinations(range(recording.anchors), 2):
        first, second = radii[np.isfinite(radii[:, a] + radii[:, b])][:, [a, b]].T
        if len(first) >= SURVEY.least_ranges:
            distances[a, b] = (np.quantile(first + second, 0.03) + np.quantile(np.abs(first - second), 0.97)) / 2
    static = ranges.take(ranges.radio[:, 0] < recording.anchors)
    a, b = np.sort(static.radio, axis=1).T
    distances[a, b] = np.sqrt(np.maximum(static.meters**2 - (state.heights[a] - state.heights[b]) ** 2, 0.01))
    return distances
