"""Takes the saved state from a checkpoint."""

import numpy as np

from dgorl.estimator.integrity.life_cycle.robots import State
from dgorl.estimator.integrity.verdicts import select_disputed
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.saved.state import SavedComponent, SavedMember, SavedState, pack
from dgorl.estimator.sensors.models import TEAM, Learned
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.track import Track
from dgorl.se2 import Array


def save_state(checkpoint: Checkpoint, view: MeasurementView, began: float, *, has_fixes: bool) -> SavedState:
    """Return the poses, calibration, noise and counters of jumps, which rest on data from ``began`` seconds on."""
    components = [_save_track(track, checkpoint, view) for track in checkpoint.tracks]
    learned = dict(checkpoint.learned)
    for track, component in zip(checkpoint.tracks, components, strict=True):
        names = (TEAM, *(member.name for member in component.members))
        learned |= dict.fromkeys(names, Learned(track.stamp, track.estimate))
    calibration = {
        robot: {parameter.name: moments for parameter, moments in own.items()}
        for robot, each in sorted(learned.items())
        if (own := each.of_robot(robot))
    }
    jumps = tuple((a, b, count) for (a, b), count in sorted(checkpoint.jumps.items()))
    return SavedState(
        checkpoint.stamp,
        began,
        tuple(components),
        calibration,
        jumps,
        has_fixes,
        distrusted=tuple(sorted(checkpoint.world.distrusted.items())),
        noise=checkpoint.noise,
    )


def _save_track(track: Track, checkpoint: Checkpoint, view: MeasurementView) -> SavedComponent:
    now = track.stamp
    keys = track.component.segments
    current = [k for k, key in enumerate(keys) if track.paths[key].last == now * KEYFRAMES_PER_SECOND]
    doubted = checkpoint.robots.inconsistent | select_disputed(checkpoint.world.records)
    kept = [k for k in current if keys[k] not in doubted]
    poses, covariance = track.graph_state(view)

    def save_member(key: SegmentKey, pose: Array) -> SavedMember:
        is_unconfirmed = checkpoint.robots[key].state is State.UNVERIFIED and not view.core_of(key).is_off(now)
        sources = tuple(each.has_heading for each in track.fix_tests.accepted if each.key == key)
        return SavedMember(
            key.robot, key.epoch, tuple(pose.tolist()), view.seen_until(key, now), is_unconfirmed, sources
        )

    members = tuple(save_member(keys[k], poses[k]) for k in kept)
    rows = [3 * k + axis for k in kept for axis in range(3)]
    return SavedComponent(members, pack(covariance[np.ix_(rows, rows)]), track.component.has_world)
