"""Removes robots from a checkpoint, together with whatever their evidence has made worthless."""

from collections.abc import Set
from dataclasses import replace

from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.integrity.life_cycle.losses import LOSSES, Poses, remove_poses
from dgorl.estimator.integrity.life_cycle.robots import Evidence
from dgorl.estimator.optimization.graph.marginalization import excerpt
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.store.segments import SegmentKey


def remove_robots(
    checkpoint: Checkpoint, keys: Set[SegmentKey], evidence: Evidence, since: float | None = None, /, **numbers: float
) -> Checkpoint:
    """Return the checkpoint after the transition that some evidence causes for these segments.

    Their information about the other robots stays. After a fault, their data is used from ``since`` seconds on.
    """
    if not keys:
        return checkpoint
    rest = remove_poses(Poses(checkpoint.tracks, checkpoint.coasting), keys, evidence, **numbers)
    checkpoint = replace(checkpoint, tracks=tuple(rest.tracks), coasting=tuple(rest.coasting))
    return forget_robots(checkpoint, keys, evidence, since, **numbers)


def forget_robots(
    checkpoint: Checkpoint, keys: Set[SegmentKey], evidence: Evidence, since: float | None = None, /, **numbers: float
) -> Checkpoint:
    """Do the rest of ``remove_robots`` for segments that have already lost their poses."""
    loss = LOSSES[evidence]
    robots = checkpoint.robots.after(evidence, keys, since, **numbers)
    sets = (each for each in checkpoint.hypothesis_sets if not loss.hypotheses or keys.isdisjoint(each.segments))
    checkpoint = replace(
        checkpoint,
        robots=robots,
        alone=tuple(each for each in checkpoint.alone if keys.isdisjoint(each.members)),
        hypothesis_sets=tuple(_restrict(each, keys) for each in sets if len(each.segments - keys) > 1),
    )
    names = {key.robot for key in keys}
    if loss.conclusions:
        odometry = {robot: noise for robot, noise in checkpoint.odometry.items() if robot not in names}
        checkpoint = replace(checkpoint.without_odometry_faults_of(keys), odometry=odometry)
    if loss.calibration:
        sound = [each for each in checkpoint.calibration.parameters if names.isdisjoint(each.robots)]
        learned = {robot: each for robot, each in checkpoint.learned.items() if robot not in names}
        checkpoint = replace(checkpoint, calibration=checkpoint.calibration.marginal(sound), learned=learned)
    if evidence is Evidence.CONTRADICTED:
        checkpoint = replace(checkpoint, displaced=checkpoint.displaced.union(keys))
    return checkpoint


def _restrict(hypothesis_set: HypothesisSet, keys: Set[SegmentKey]) -> HypothesisSet:
    if keys.isdisjoint(hypothesis_set.segments):
        return hypothesis_set
    kept = hypothesis_set.segments - keys
    hypotheses = (replace(each, component=excerpt(each.component, kept)) for each in hypothesis_set.hypotheses)
    return replace(hypothesis_set, hypotheses=tuple(hypotheses))
