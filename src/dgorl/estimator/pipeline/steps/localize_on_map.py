"""The steps of a checkpoint that run Monte Carlo localization for the robots without a world pose, and place them."""

from collections.abc import Sequence, Set
from dataclasses import replace
from math import inf

from dgorl.estimate import Witness
from dgorl.estimator.integrity.independence import find_sources
from dgorl.estimator.integrity.life_cycle.robots import State
from dgorl.estimator.integrity.verdicts import select_disputed
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.steps.check_walls import select_present
from dgorl.estimator.pipeline.steps.judge_tracked import report_members
from dgorl.estimator.recovery import Failures
from dgorl.estimator.sensors.models import Calibration
from dgorl.estimator.sensors.obstacles import OBSTACLE_BIAS
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.frame_record import find_track_of, select_in_world
from dgorl.estimator.world.monte_carlo.clouds import continue_filters
from dgorl.estimator.world.monte_carlo.placing import place_found
from dgorl.estimator.world.walls.path import CheckedPath


def localize_on_map(checkpoint: Checkpoint, step: Step, failures: Failures) -> Checkpoint:
    """Return the checkpoint with the newest particles.

    Only a team that has the world frame is known to be on the map. Any other only gets candidates for its operator.
    """
    if step.view.given.site_map is None:
        return checkpoint
    with failures.guard(()):
        return _run_filters(checkpoint, step)
    return replace(checkpoint, particle_filters={}, advisory_filters={})


def place_on_map(
    checkpoint: Checkpoint, previous: Checkpoint, given: Set[SegmentKey], step: Step, failures: Failures
) -> Checkpoint:
    """Return the checkpoint with a world pose for each robot that the particles have found.

    Stage 2 also uses the ranges between newcomers, so its poses are better. Robots on whose world poses it has agreed
    since the ``previous`` checkpoint are therefore left to it for one more.
    """
    if not checkpoint.particle_filters:
        return checkpoint
    held = checkpoint.robots.excluded | (_select_agreed(checkpoint) - _select_agreed(previous))
    with failures.guard(()):
        located = select_in_world(checkpoint.tracks)
        found = _place(checkpoint, step, held)
        while select_in_world(found.tracks) != located:  # The ranges to each new member help to find the next ones.
            located = select_in_world(found.tracks)
            found = _place(_run_filters(found, step), step, held)
        return report_members(_conclude(found, step, located - select_in_world(checkpoint.tracks)), given)
    return replace(checkpoint, particle_filters={})


def _select_agreed(checkpoint: Checkpoint) -> set[SegmentKey]:
    """Return the segments of the hypothesis sets that agree on the world pose of a newcomer."""
    located = select_in_world(checkpoint.tracks)
    sets = (each for each in checkpoint.hypothesis_sets if not all(map(located.isdisjoint, each.agreed)))
    return {key for each in sets for key in each.segments}


def _run_filters(checkpoint: Checkpoint, step: Step) -> Checkpoint:
    world = find_track_of(checkpoint.tracks, WORLD_KEY)
    step = replace(step, valid_from=_find_valid_times(checkpoint, step))
    if world is None and checkpoint.tracks:
        advisory, _ = continue_filters(checkpoint.advisory_filters, step, None, checkpoint.tracks[0].nlos_bias_classes)
        return replace(checkpoint, particle_filters={}, advisory_filters=advisory)
    checkpoint = replace(checkpoint, advisory_filters={})
    if world is None or not step.valid_from or _is_map_doubted(checkpoint, world):
        return replace(checkpoint, particle_filters={})
    doubted = checkpoint.robots.inconsistent | select_disputed(checkpoint.world.records)
    filters, classes = continue_filters(checkpoint.particle_filters, step, world, world.nlos_bias_classes, doubted)
    tracks = tuple(track.with_nlos_bias_classes(classes) for track in checkpoint.tracks)
    return replace(checkpoint, tracks=tracks, particle_filters=filters, calibration=_with_nlos_bias(checkpoint, tracks))


def _place(checkpoint: Checkpoint, step: Step, held: Set[SegmentKey]) -> Checkpoint:
    step = replace(step, valid_from=_find_valid_times(checkpoint, step))
    return replace(checkpoint, tracks=place_found(checkpoint.particle_filters, step, checkpoint.tracks, held))


def _is_map_doubted(checkpoint: Checkpoint, world: Track) -> bool:
    """Return whether the best witnesses drive through walls: the robots with fixes, or else most located ones."""
    records = checkpoint.world.records
    located = checkpoint.world.paths.keys() & world.paths.keys()
    keys = find_sources(records) & located or located
    return 2 * sum(records[key].is_doubted_by(Witness.WALLS) for key in keys) > len(keys)


def _find_valid_times(checkpoint: Checkpoint, step: Step) -> dict[SegmentKey, float]:
    """Return the time in seconds since which the odometry of each robot without a world pose is unbroken."""
    relocalizing = checkpoint.robots.in_state(State.RELOCALIZING)
    paths = checkpoint.world.paths
    keys = set(select_present(step)) - select_in_world(checkpoint.tracks)
    return {key: max(relocalizing.get(key, -inf), paths.get(key, CheckedPath()).since) for key in sorted(keys)}


def _with_nlos_bias(checkpoint: Checkpoint, tracks: Sequence[Track]) -> Calibration:
    """Return the calibration with the newest NLOS bias of an obstacle, which the factor graphs of stage 2 need."""
    world = find_track_of(tracks, WORLD_KEY)
    if world is None or OBSTACLE_BIAS not in world.estimate.parameters:
        return checkpoint.calibration
    return world.estimate.marginal([OBSTACLE_BIAS]).completed_by(checkpoint.calibration)


def _conclude(checkpoint: Checkpoint, step: Step, placed: Set[SegmentKey]) -> Checkpoint:
    """Give the track of the ``placed`` robots its sliding window, and drop the hypotheses that they have outdated."""
    if not placed:
        return checkpoint
    slid = (track.slide_window(step) if track.component.has_world else track for track in checkpoint.tracks)
    tracks = tuple(sorted(filter(None, slid), key=lambda track: track.members))
    sets = tuple(each for each in checkpoint.hypothesis_sets if placed.isdisjoint(each.segments))
    return replace(checkpoint, tracks=tracks, hypothesis_sets=sets)
