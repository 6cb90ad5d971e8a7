"""Removes robots from a checkpoint, together with whatever their evidence has made worthless."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set
from dataclasses import replace
from typing import NamedTuple

from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.events import EventKind, report
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.graph.marginalization import excerpt
from dgorl.estimator.life_cycle.robots import Evidence
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.track import Track


class Loss(NamedTuple):
    """What goes with a robot, apart from its tracked pose."""

    hypotheses: bool = False
    """Every hypothesis set that contains it. Otherwise the sets only lose the robot."""
    conclusions: bool = False
    """Its recent accidents and its odometry noise, which may only have excused a wrong pose."""
    calibration: bool = False
    coarse_pose: bool = False


LOSSES: Mapping[Evidence, Loss] = {
    Evidence.IGNORED: Loss(coarse_pose=True),
    Evidence.LEFT: Loss(hypotheses=True),
    Evidence.UNSUPPORTED: Loss(hypotheses=True, conclusions=True),
    Evidence.CONTRADICTED: Loss(hypotheses=True, conclusions=True, calibration=True),
    Evidence.FAULT_LASTS: Loss(hypotheses=True, conclusions=True, calibration=True, coarse_pose=True),
}


def remove_robots(
    checkpoint: Checkpoint, keys: Set[SegmentKey], evidence: Evidence, since: float | None = None
) -> Checkpoint:
    """Return the checkpoint after the transition that some evidence causes for these segments.

    Their information about the other robots stays. After a fault, their data is used from ``since`` seconds on.
    """
    if not keys:
        return checkpoint
    report(EventKind.REMOVAL, keys, evidence)
    loss = LOSSES[evidence]
    robots = checkpoint.robots.after(evidence, keys, since)
    sets = (each for each in checkpoint.hypothesis_sets if not loss.hypotheses or keys.isdisjoint(each.segments))
    checkpoint = replace(
        checkpoint,
        robots=robots,
        tracks=_without(checkpoint.tracks, keys),
        alone=tuple(each for each in checkpoint.alone if keys.isdisjoint(each.members)),
        coasting=_without(checkpoint.coasting, keys) if loss.coarse_pose else checkpoint.coasting,
        hypothesis_sets=tuple(_restrict(each, keys) for each in sets if len(each.segments - keys) > 1),
    )
    names = {key.robot for key in keys}
    if loss.conclusions:
        odometry = {robot: noise for robot, noise in checkpoint.odometry.items() if robot not in names}
        checkpoint = replace(checkpoint.without_accidents_of(keys), odometry=odometry)
    if loss.calibration:
        sound = [each for each in checkpoint.calibration.parameters if names.isdisjoint(each.robots)]
        learned = {robot: each for robot, each in checkpoint.learned.items() if robot not in names}
        checkpoint = replace(checkpoint, calibration=checkpoint.calibration.marginal(sound), learned=learned)
    if evidence is Evidence.CONTRADICTED:
        checkpoint = replace(checkpoint, displaced=checkpoint.displaced.union(keys))
    return checkpoint


def _without(tracks: Iterable[Track], keys: Set[SegmentKey]) -> tuple[Track, ...]:
    """Return the tracks that still have two members."""
    kept = (track.without(keys & set(track.component.segments)) for track in tracks)
    return tuple(filter(None, kept))


def _restrict(hypothesis_set: HypothesisSet, keys: Set[SegmentKey]) -> HypothesisSet:
    if keys.isdisjoint(hypothesis_set.segments):
        return hypothesis_set
    kept = hypothesis_set.segments - keys
    hypotheses = (replace(each, component=excerpt(each.component, kept)) for each in hypothesis_set.hypotheses)
    return replace(hypothesis_set, hypotheses=tuple(hypotheses))
