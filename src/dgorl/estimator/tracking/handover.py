"""Starts a track from the optimized factor graph of a newly merged component, by replay.

The graph ignores slow errors and most of the calibration. It therefore only gives loose poses for an earlier time, from
which the tracker filters to the present with its own model. If some members were tracked before, their track goes back
to that time too, and the newcomers join each of its hypotheses. No measurement of that track then counts twice.
"""

from __future__ import annotations

from collections.abc import Sequence, Set
from dataclasses import replace
from itertools import combinations
from math import floor, inf, nextafter

import numpy as np

from dgorl import _core, se2
from dgorl.errors import Undetermined
from dgorl.estimator.calibration.likelihood import find_evidence
from dgorl.estimator.calibration.priors import expected_covariance, find_provenance
from dgorl.estimator.calibration.scatter import measure_scatter
from dgorl.estimator.expansion.agreement import has_other_position
from dgorl.estimator.expansion.reunion import orient_parked
from dgorl.estimator.graph.component import CoarsePose, Component, PoseSequence, Step, find_links, with_links
from dgorl.estimator.graph.marginalization import relative_covariance
from dgorl.estimator.graph.window import Window, assemble, load_into_core
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.model import TrackerModel, build_model, judge_sensors
from dgorl.estimator.tracking.statistics import STATISTICS
from dgorl.estimator.tracking.track import Paths, Track, excess_of
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.se2 import Array


def hand_over(
    view: MeasurementView,
    component: Component,
    stamp: float,
    before: Sequence[Track],
    coarse: Sequence[CoarsePose] = (),
) -> Track:
    """Return the track of a component that was optimized with the measurements up to ``stamp`` seconds.

    It continues the largest of the tracks ``before`` that it covers. ``view`` leaves out the blocked ranges. Raises
    Undetermined if the measurements leave a pose undetermined, or if the replay contradicts them or the graph.
    """
    step = Step.at(view, stamp)
    earlier = _continued(component, before)
    # Newcomers are not to blame for the misfit that a team has without them.
    allowed = 1.0 if earlier is None else excess_of(earlier.misfit)
    firsts = (component.sequences[key].first for key in component.segments)
    begin = max(floor(KEYFRAMES_PER_SECOND * (stamp - TRACKING.replay_s)), *firsts) / KEYFRAMES_PER_SECOND
    if earlier is not None:
        origin = earlier.rewound(begin, stamp - _kept_s(view))
        kept = earlier.paths.keys() & component.sequences.keys()
        earlier = origin.without(origin.paths.keys() - kept)
    if earlier is not None:
        begin = max(begin, earlier.stamp)
        earlier = _replay(step, earlier, begin)
    early = _until(component, begin)
    window = assemble(view, with_links(step, component), component.start, stamp, None)
    rows = np.array([window.index(key, early.sequences[key].last) for key in component.segments])
    new = {k for k, key in enumerate(component.segments) if earlier is None or key not in earlier.members}
    covariance = _spread_by_noise(step, component, window, rows, new)
    covariance += _spread_by_offsets(view, window, rows, stamp)
    surveyed = view.given.beacons if component.has_world else {}
    is_loose = np.repeat([surveyed.get(key.robot) is None for key in component.segments], 3)
    covariance += np.diag(np.where(is_loose, np.tile(TRACKING.replay_sigmas, len(rows)) ** 2, 0.0))
    # With far too little noise, the tracker would take most ranges for blocked ones, and never learn better.
    noise = {**view.sensors.estimated_noise, **measure_scatter(window, view.sensors)}
    view = view.with_sensors(replace(view.sensors, estimated_noise=noise))
    oriented = orient_parked(replace(early, covariance=covariance), component, coarse)
    start = start_track(view, oriented, begin, earlier, stamp)
    track = _replay(step, replace(start, labels=view.sensors.left_out.since(begin)), stamp)
    if _fits_worse(track, allowed):
        raise Undetermined("the innovations of the replay contradict the merged poses")
    if _has_strayed(track, component, new):
        raise Undetermined("the replay ends far from the merged poses")
    return track


def _fits_worse(track: Track, allowed: float) -> bool:
    return excess_of(track.misfit) > allowed


def _has_strayed(track: Track, component: Component, new: Set[int]) -> bool:
    """Return whether a replay has ended with one of the ``new`` members far from the search's solution.

    Both have used the same measurements. These then allow a curved set of poses, of which each has found only a part.
    """
    keys = component.segments
    pairs = ((keys[a], keys[b]) for a, b in combinations(range(len(keys)), 2) if a in new or b in new)
    return any(has_other_position(component, track.component, pair) for pair in pairs)


def _spread_by_noise(step: Step, component: Component, window: Window, rows: Indices, new: Set[int]) -> Array:
    """Return the widened covariance (3m, 3m) of the poses ``rows`` (m,) of a component's graph.

    That graph lacks the blocked ranges. If one of the ``new`` members has no others, they count after all. Otherwise
    the replay would forget where the search has found it, and has too few hypotheses to find it again.
    """
    of_excess = np.zeros((len(rows), 3))
    if unmeasured := new - _find_measured(window):
        whole = assemble(step.view.leaving_out(LeftOut()), with_links(step, component), component.start, step.now, None)
        if blocked := unmeasured & _find_measured(whole):
            window = whole
            of_excess[sorted(blocked), :2] = STATISTICS.filter.excess_sigma_m**2
    of_graph = native.covariance(window.problem, window.problem.initial, rows)
    return np.asarray(TRACKING.replay_variance_factor * of_graph + np.diag(of_excess.ravel()))


def _find_measured(window: Window) -> set[int]:
    """Return the members that have a scalar measurement in a graph."""
    ends = (end for scalars in window.problem.scalars for end in window.links(scalars)[:2])
    return {member for end in ends for member in end.tolist()}


def _spread_by_offsets(view: MeasurementView, window: Window, rows: Indices, now: float) -> Array | float:
    """Return the covariance (3m, 3m) that the unknown range offsets give the poses ``rows`` (m,) of a graph.

    The graph holds these offsets fixed. Poses without this covariance would seem to confirm their values.
    """
    found = find_evidence(view, window, window.problem.initial, rows, [OFFSET.name])
    if found is None:
        return 0.0
    prior = expected_covariance(found.parameters, view.given, find_provenance(view, now)[0])
    return np.asarray(found.moved @ prior @ found.moved.T)


def hand_over_linked(
    view: MeasurementView, component: Component, stamp: float, before: Sequence[Track], *, is_known: bool
) -> Track:
    """Return the track of a component that relative poses have merged at ``stamp`` seconds.

    They need no replay, because they depend little on the calibration. Only known poses keep their covariance.
    """
    assert component.covariance is not None
    if not is_known:
        component = replace(component, covariance=TRACKING.linked_variance_factor * component.covariance)
    earlier = _continued(component, before)
    earlier = earlier and earlier.without(earlier.paths.keys() - component.sequences.keys())
    return start_track(view, component, stamp, earlier, stamp)


def start_track(
    view: MeasurementView, component: Component, stamp: float, earlier: Track | None, judged_at: float
) -> Track:
    """Return a track that starts at ``stamp`` seconds from the newest poses of a component and their covariance.

    The members of the ``earlier`` track of that time keep their state. The measurements up to ``judged_at`` seconds
    show which sensors the team has.
    """
    assert component.covariance is not None
    keys = component.segments
    noise = view.sensors.estimated_noise if earlier is None else earlier.model.noise
    is_alone = len(component.sequences) == 1
    model = build_model(view.given, keys, judge_sensors(view, judged_at), noise, is_alone=is_alone)
    poses = np.array([component.sequences[key].poses[-1] for key in keys])
    covariance = component.covariance
    if component.has_world:  # Its pose lies near the team, because a distant origin would not move linearly.
        poses = np.vstack([poses, poses[0] * (1.0, 1.0, 0.0)])
        covariance = np.pad(covariance, (0, 3))
    loaded = load_into_core(view, replace(component, links=()))
    paths = component.sequences
    first = min(paths[key].first for key in keys)
    left_out = view.sensors.left_out.since(component.start)
    left_out = left_out.among([view.core_of(key).number for key in keys]).until(stamp)
    if earlier is None:
        core = _core.Tracker(model.core, loaded, model.roles, poses.ravel(), covariance, stamp)
        return Track(stamp, model, _recall(view, model, core, stamp), paths, first, component.priors, left_out)
    core, paths = _join(earlier, model, loaded, component, poses, covariance)
    return Track(
        stamp, model, _recall(view, model, core, stamp), paths, first, component.priors, left_out, misfit=earlier.misfit
    )


def _recall(view: MeasurementView, model: TrackerModel, core: _core.Tracker, stamp: float) -> _core.Tracker:
    """Give the new members of a track the calibration that an earlier one has learned."""
    estimates = [
        (model.index[parameter], mean, variance, max(stamp - learned.stamp, 0.0))
        for robot, learned in sorted(view.sensors.learned.items())
        for parameter, (mean, variance) in learned.of_robot(robot).items()
        if parameter in model.index
    ]
    return core.start().recall(estimates) if estimates else core


def _join(
    earlier: Track, model: TrackerModel, loaded: _core.Component, component: Component, poses: Array, covariance: Array
) -> tuple[_core.Tracker, Paths]:
    """Add the new ones of the ``poses`` (n, 3) to a track, relative to the old member that locates them best.

    Also returns the paths of all members, in the frame of the new track.
    """
    members = component.members
    continued = [earlier.members.index(key) if key in earlier.members else -1 for key in members]
    new = [k for k, there in enumerate(continued) if there < 0]
    spreads = {k: relative_covariance(poses, covariance, k, new)[1] for k, there in enumerate(continued) if there >= 0}
    is_late = {k: earlier.paths[members[k]].last != component.sequences[members[k]].last for k in spreads}
    anchor = min(spreads, key=lambda k: (is_late[k], members[k].beacon, np.trace(spreads[k])))
    parameters = [earlier.model.index.get(parameter, -1) for parameter in model.priors]
    core = earlier.core.start().join(
        model.core, loaded, model.roles, poses.ravel(), spreads[anchor], continued, parameters, anchor
    )
    old = dict(earlier.paths)
    added = {key: component.sequences[key] for key in members if key not in earlier.paths}
    T_track_graph = se2.compose(old[members[anchor]].poses[-1], se2.inverse(poses[anchor]))
    if not component.has_world:
        added = _transform(T_track_graph, added)
    elif WORLD_KEY in added:
        old = _transform(se2.inverse(T_track_graph), old)
    return core, old | added


def _transform(T_new_old: Array, paths: Paths) -> dict[SegmentKey, PoseSequence]:
    return {key: path._replace(poses=se2.compose(T_new_old, path.poses)) for key, path in paths.items()}


def _continued(component: Component, tracks: Sequence[Track]) -> Track | None:
    """Return the track that a component continues: the one with the world frame, or else with the most robots."""

    def count_robots(track: Track) -> int:
        return sum(key in component.sequences and not key.beacon for key in track.component.segments)

    covered = (each for each in tracks if count_robots(each) and each.component.has_world <= component.has_world)
    return max(covered, key=lambda each: (each.component.has_world, count_robots(each)), default=None)


def _kept_s(view: MeasurementView) -> float:
    """Return for how many seconds before any checkpoint the measurements are certain to be stored."""
    window = view.given.window
    return inf if window == "all" else max(view.given.history, float(window))


def _until(component: Component, stamp: float) -> Component:
    """Return a component without the poses after ``stamp`` seconds. Each member keeps at least one."""
    last = floor(stamp * KEYFRAMES_PER_SECOND)
    paths = component.sequences.items()
    early = {key: PoseSequence(path.first, path.poses[: max(last - path.first, 0) + 1]) for key, path in paths}
    return Component({**early, **{key: path for key, path in paths if key == WORLD_KEY}}, component.priors)


def _replay(step: Step, track: Track, until: float) -> Track:
    """Follow a track to ``until`` seconds, one checkpoint at a time."""
    while track.stamp < until:
        now = min((floor(track.stamp / CHECKPOINT_INTERVAL) + 1) * CHECKPOINT_INTERVAL, until)
        links = find_links(step.view, step.segments, nextafter(track.stamp, inf), now)
        earlier = track
        track = track.as_origin().run(step.view, links, now).conclude()
        earlier.free()  # It may stay as an origin.
    return track
