"""Starts a track from poses and their covariance, or adds new members to one."""

from dataclasses import replace

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.optimization.graph.component import Component, PoseSequence
from dgorl.estimator.optimization.graph.marginalization import relative_covariance
from dgorl.estimator.optimization.graph.window import load_into_core
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.parameter import Parameter
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.model import TrackerModel, build_model, judge_sensors
from dgorl.estimator.tracking.priors import ModelPriors
from dgorl.estimator.tracking.track import Paths, Track
from dgorl.se2 import Array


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


def with_new_heights(view: MeasurementView, track: Track) -> Track:
    """Return the track with a height offset for each robot that has reported its first height since it began."""
    names = (key.robot for key in track.component.segments) if view.heights or view.sensors.levels else ()
    without = (name for name in names if Parameter(HEIGHT_OFFSET, (name,)) not in track.model.priors)
    if not any(view.height_offset_sigma(name, track.stamp) for name in without):
        return track
    unused = np.eye(3 * len(track.component.segments))  # Only new members would take a covariance from it.
    renewed = start_track(view, replace(track.component, covariance=unused), track.stamp, track, track.stamp)
    return replace(track, model=renewed.model, core=renewed.core)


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
    # The odometry of a new segment may count its height from another level.
    renewed = {Parameter(HEIGHT_OFFSET, (members[k].robot,)) for k in new}
    offsets = {each: prior for each, prior in model.priors.items() if each.name == OFFSET.name}
    renewed |= {each for each, prior in offsets.items() if _has_other_mean(earlier.model.priors.get(each), prior)}
    parameters = [-1 if each in renewed else earlier.model.index.get(each, -1) for each in model.priors]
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


def _has_other_mean(before: ModelPriors | None, now: ModelPriors) -> bool:
    return before is not None and before.priors[0].mean != now.priors[0].mean


def _transform(T_new_old: Array, paths: Paths) -> dict[SegmentKey, PoseSequence]:
    return {key: path._replace(poses=se2.compose(T_new_old, path.poses)) for key, path in paths.items()}
