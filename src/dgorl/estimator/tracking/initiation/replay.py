"""Starts a track from the optimized factor graph of a newly merged component, by replay.

The graph ignores slow errors and most of the calibration. It therefore only gives loose poses for an earlier time, from
which the tracker filters to the present with its own model. If some members were tracked before, their track goes back
to that time too, and the newcomers join each of its hypotheses. No measurement of that track then counts twice.
Only the best solution is replayed, because a replay does not choose reliably among several.

The replay covers up to 30 s. The merge is refused if the replay and the graph then disagree about a peer's position by
more than 25 % of its distance. That happens where the measurements fit a whole arc of positions, as in a column that
has only driven straight.
"""

from collections.abc import Sequence, Set
from dataclasses import replace
from math import floor, inf, nextafter

import numpy as np

from dgorl import _core
from dgorl.estimator.expansion.dead_reckoned import orient_parked
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.calibration.likelihood import find_evidence
from dgorl.estimator.optimization.calibration.priors import find_search_prior
from dgorl.estimator.optimization.calibration.scatter import measure_scatter
from dgorl.estimator.optimization.graph.component import (
    Component,
    DeadReckonedPose,
    PoseSequence,
    Step,
    find_links,
    with_links,
)
from dgorl.estimator.optimization.graph.marginalization import optimize_and_marginalize
from dgorl.estimator.optimization.graph.window import Window, assemble
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.initiation.tuning import INITIATION
from dgorl.estimator.tracking.start import start_track
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.se2 import Array


def start_by_replay(
    view: MeasurementView,
    component: Component,
    stamp: float,
    before: Sequence[Track],
    dead_reckoned: Sequence[DeadReckonedPose] = (),
) -> tuple[Track, frozenset[SegmentKey]]:
    """Return the track of a component that was optimized up to ``stamp`` seconds, and the members that are new in it.

    It continues the largest of the tracks ``before`` that it covers. ``view`` leaves out the blocked ranges. Raises
    Undetermined if the measurements leave a pose undetermined.
    """
    step = Step.at(view, stamp)
    earlier = find_continued(component, before)
    firsts = (component.sequences[key].first for key in component.segments)
    begin = max(floor(KEYFRAMES_PER_SECOND * (stamp - TRACKING.replay_s)), *firsts) / KEYFRAMES_PER_SECOND
    if earlier is not None:
        origin = earlier.rewound(begin, stamp - _kept_s(view))
        if view.given.site_map is not None:  # The ranges of a replay alone would teach too small an NLOS bias.
            origin = origin.with_nlos_bias_classes(earlier.nlos_bias_classes)
        kept = earlier.paths.keys() & component.sequences.keys()
        earlier = origin.without(origin.paths.keys() - kept)
    if earlier is not None:
        begin = max(begin, earlier.stamp)
        earlier = _replay(step, earlier, begin)
    early = _until(component, begin)
    window = assemble(view, with_links(step, component), component.start, stamp, None, is_located=component.has_world)
    rows = np.array([window.index(key, early.sequences[key].last) for key in component.segments])
    new = {k for k, key in enumerate(component.segments) if earlier is None or key not in earlier.members}
    covariance = _spread_by_noise(step, component, window, rows, new)
    covariance += _spread_by_offsets(view, window, rows, stamp)
    surveyed = view.given.beacons if component.has_world else {}
    covariance += spread_by_calibration([surveyed.get(key.robot) is None for key in component.segments])
    # With far too little noise, the tracker would take most ranges for blocked ones, and never learn better.
    noise = {**view.sensors.estimated_noise, **measure_scatter(window, view.sensors)}
    view = view.with_sensors(replace(view.sensors, estimated_noise=noise))
    oriented = orient_parked(replace(early, covariance=covariance), component, dead_reckoned)
    start = start_track(view, oriented, begin, earlier, stamp)
    track = _replay(step, replace(start, labels=view.sensors.left_out.since(begin)), stamp)
    return track, frozenset(component.segments[k] for k in new)


def with_replayed_heights(view: MeasurementView, component: Component, track: Track) -> Component:
    """Return a component that is optimized again, with the height offsets that its replay has found.

    The search has taken them for horizontal distances. Raises Undetermined if that leaves a pose undetermined.
    """
    offsets = track.calibration.marginal([each for each in track.calibration.parameters if each.name == HEIGHT_OFFSET])
    view = view.with_sensors(view.sensors.with_calibration(offsets.completed_by(view.sensors.calibration)))
    linked = with_links(Step.at(view, track.stamp), component)
    return optimize_and_marginalize(view, linked, component.start, track.stamp, -inf).component


def spread_by_calibration(is_affected: Sequence[bool]) -> Array:
    """Return the covariance (3m, 3m) that a wrong calibration gives those of m poses that it affects."""
    return np.diag(np.outer(is_affected, INITIATION.calibration_sigmas).ravel() ** 2)


def _spread_by_noise(step: Step, component: Component, window: Window, rows: Indices, new: Set[int]) -> Array:
    """Return the widened covariance (3m, 3m) of the poses ``rows`` (m,) of a component's graph.

    That graph lacks the blocked ranges. If one of the ``new`` members has no others, they count after all. Otherwise
    the replay would forget where the search has found it, and has too few hypotheses to find it again.
    """
    of_nlos_bias = np.zeros((len(rows), 3))
    if unmeasured := new - _find_measured(window):
        whole = assemble(step.view.leaving_out(LeftOut()), with_links(step, component), component.start, step.now, None)
        if blocked := unmeasured & _find_measured(whole):
            window = whole
            of_nlos_bias[sorted(blocked), :2] = _core.NLOS_BIAS_SIGMA_M**2
    of_graph = native.covariance(window.problem, window.problem.initial, rows)
    return np.asarray(INITIATION.replay_variance_factor * of_graph + np.diag(of_nlos_bias.ravel()))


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
    prior = find_search_prior(view, found.parameters, now)
    return np.asarray(found.moved @ prior @ found.moved.T)


def find_continued(component: Component, tracks: Sequence[Track]) -> Track | None:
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
