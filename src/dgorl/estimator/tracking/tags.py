"""Chooses which radios the tracker follows as tags, and which single robots can locate them without a team."""

from collections.abc import Collection, Iterable, Sequence, Set

import numpy as np

from dgorl.estimator.optimization.graph.component import Component, PoseSequence
from dgorl.estimator.store.segments import Segment, is_missing
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.tracking.start import start_track
from dgorl.estimator.tracking.track import Run, Track


def find_tagged_robots(
    view: MeasurementView, before: Collection[str], runs: Iterable[Run], tracks: Sequence[Track], now: float
) -> frozenset[str]:
    """Return the robots that have lost their odometry, and are not merged again by ``now`` seconds.

    ``before`` holds those of the last checkpoint. The ``runs`` know of gaps that have ended since then.
    """
    tagged_robots = {*before, *(name for run in runs for name in run.core.tag_jumps())}
    for segment in _current_segments(view, now):
        if is_missing(segment, now):
            tagged_robots.add(segment.key.robot)
        elif any(segment.key in track.paths for track in tracks):
            tagged_robots.discard(segment.key.robot)
    return frozenset(tagged_robots - view.configuration.tags)


def follow_alone(
    view: MeasurementView, tags: Set[str], ended: Iterable[Run], tracks: Sequence[Track], now: float
) -> list[Track]:
    """Return a track with one member for each robot that has no team, but can locate ``tags`` by itself.

    That needs several antennas, or bearings. The runs that have ``ended`` at ``now`` seconds continue.
    """
    if not tags:
        return []
    earlier = {run.track.members[0]: run for run in ended}
    found = []
    for segment in _current_segments(view, now):
        key = segment.key
        if is_missing(segment, now) or any(key in track.paths for track in tracks):
            continue
        newest = segment.core.newest(now)
        if key in earlier:
            found.append(earlier[key].conclude().without_past())
        elif len(view.mounted(key.robot)) > 2 or not tags.isdisjoint(
            view.tables["bearing"].core.partners(key.robot, now - CHECKPOINT_INTERVAL, now)
        ):
            alone = Component({key: PoseSequence(newest, np.zeros((1, 3)))}, covariance=np.zeros((3, 3)))
            found.append(start_track(view, alone, now, None, now))
    return found


def _current_segments(view: MeasurementView, now: float) -> list[Segment]:
    return [t for name in sorted(view.trajectories) if (t := view.segment_at(name, now)) and not t.key.beacon]
