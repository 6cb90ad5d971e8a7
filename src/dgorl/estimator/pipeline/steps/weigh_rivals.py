"""Weighs the rivals during a search and after a merge, and adopts one that has won for long enough.

While wide offsets fit as well as narrow ones, the radios are in doubt, and the published covariance covers both.
"""

from collections.abc import Sequence
from dataclasses import replace
from math import floor, inf
from random import Random
from typing import NamedTuple

import numpy as np

from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.own_calibration import without_offsets
from dgorl.estimator.expansion.rivals.competition import Weighing, has_rivals, weigh_rivals
from dgorl.estimator.expansion.rivals.table import Fit
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.expansion.verification import extend_back
from dgorl.estimator.expansion.vetoes import report_veto
from dgorl.estimator.integrity.life_cycle.robots import Evidence, State
from dgorl.estimator.integrity.offset_doubts import OffsetDoubts
from dgorl.estimator.optimization.graph.component import Component, Group, PoseSequence, Step, nearest_segments
from dgorl.estimator.optimization.graph.marginalization import excerpt
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.removal import remove_robots
from dgorl.estimator.sensors.models import Parameter, supplied_groups
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.sensors.wide_offsets import WideOffsets
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.track import Track


def weigh_tracked_rivals(checkpoint: Checkpoint, step: Step) -> Checkpoint:
    """Weigh the rivals of each track that is due for a verification, and further on while its offsets are in doubt."""
    for track in checkpoint.tracks if has_rivals(step.view) else ():
        doubts = checkpoint.offset_doubts.trusting(_select_confirmed(checkpoint, track))
        checkpoint = replace(checkpoint, offset_doubts=doubts)
        due = [key for key in track.component.segments if not key.beacon and _is_due(checkpoint, key, step)]
        if not due:
            continue
        solution = _without_old_conclusions(step, track, doubts)
        if (found := _weigh_near(step, solution, [solution.members], due, doubts)) is None:
            continue
        doubts = _note(doubts, found, step.now).revised(found.fit.variances)
        checkpoint = replace(checkpoint, offset_doubts=doubts)
        if _is_confirmed(doubts, found, step.now):
            return adopt_rival(checkpoint, found.fit)
    return checkpoint


class Searched(NamedTuple):
    """The ``doubts`` after a search, and the rival that it has ``confirmed``, if any."""

    doubts: OffsetDoubts
    may_merge: bool = True
    confirmed: Fit | None = None


def weigh_searched_rivals(checkpoint: Checkpoint, sets: Sequence[HypothesisSet], step: Step) -> Searched:
    """Weigh the rivals of each set before it merges, and now and then while it does not.

    While no track can be lost, a clear offset that all radios share is adopted at once, because one faulty sensor
    cannot mimic it. It is weighed again before the merge.
    """
    doubts = checkpoint.offset_doubts
    is_turn = step.index % SEARCH.offset_checkpoints == 0
    for each in sets if has_rivals(step.view) else ():
        has_candidate = any(key.robot in doubts.candidates for key in each.segments)
        if not each.accepted_pairs and (each.is_idle or not (is_turn or has_candidate)):
            continue
        best = each.hypotheses[0].component
        best = _without_robots_priors(best) if has_candidate else best
        merging = [key for pair in each.accepted_pairs for key in pair]
        if (found := _weigh_near(step, best, each.groups, merging or best.segments, doubts)) is None:
            continue
        doubts = _note(doubts, found, step.now)
        is_safe = found.is_clear and found.fit.offsets.is_shared and not checkpoint.tracks
        is_confirmed = is_safe or _is_confirmed(doubts, found, step.now)
        if found.is_clear or is_confirmed:
            report_veto(found.fit.rival.veto, each.segments, gain_nats=found.fit.gain_nats)
            return Searched(doubts, False, found.fit if is_confirmed else None)
        if OFFSET.name not in supplied_groups(step.view.given):
            names = {key.robot for key in merging} & found.fit.variances.keys()
            doubts = doubts.adding(
                {name: found.fit.variances[name] for name in names}, each.base / KEYFRAMES_PER_SECOND
            )
    return Searched(doubts)


def adopt_rival(checkpoint: Checkpoint, found: Fit) -> Checkpoint:
    """Return the checkpoint with a rival's values, and without the tracks and verdicts that rest on the old ones."""
    raised = {name for name, level in found.levels.items() if level != checkpoint.levels.get(name)}
    if found.offsets == checkpoint.wide_offsets:
        misled = {key for track in checkpoint.tracks for key in track.component.segments if key.robot in raised}
        rest = remove_robots(checkpoint, misled, Evidence.UNSUPPORTED, gain_nats=found.gain_nats)
        return replace(rest, levels=found.levels, hypothesis_sets=_without_agreements(rest))
    has_other_links = found.offsets.links != checkpoint.wide_offsets.links
    differing = (track for track in checkpoint.tracks if has_other_links or _differs(track, found.offsets))
    misled = {key for track in differing for key in track.component.segments}
    rest = remove_robots(checkpoint, misled, Evidence.UNSUPPORTED, gain_nats=found.gain_nats)
    kept = {key.robot for key in rest.tracked}
    return replace(
        rest,
        wide_offsets=found.offsets,
        offset_doubts=rest.offset_doubts.among(kept),
        robots=rest.robots.after(Evidence.UNSUPPORTED, rest.robots.valid_from),
        hypothesis_sets=_without_agreements(rest),
        calibration=without_offsets(rest.calibration),
        noise={kind: each for kind, each in rest.noise.items() if kind != "range" or kept},
        learned={robot: each for robot, each in rest.learned.items() if robot in kept},
    )


def _without_agreements(checkpoint: Checkpoint) -> tuple[HypothesisSet, ...]:
    return tuple(replace(each, agreed={}) for each in checkpoint.hypothesis_sets)


def _select_confirmed(checkpoint: Checkpoint, track: Track) -> list[str]:
    """Return the confirmed robots of a track that have had ranges in it."""
    confirmed = (key.robot for key in track.component.segments if checkpoint.robots[key].state is State.CONFIRMED)
    return [name for name in confirmed if Parameter(OFFSET.name, (name,)) in track.estimate]


def _is_due(checkpoint: Checkpoint, key: SegmentKey, step: Step) -> bool:
    """Return whether a tracked robot's offset is weighed now. A doubt that outlasts the trial is weighed less often."""
    record = checkpoint.robots[key]
    doubts = checkpoint.offset_doubts
    is_young = record.state is not State.CONFIRMED
    if key.robot in doubts.candidates or (is_young and record.schedule.is_due):
        return True
    return doubts.has(key.robot) and (is_young or step.index % SEARCH.offset_checkpoints == 0)


def _note(doubts: OffsetDoubts, found: Weighing, now: float) -> OffsetDoubts:
    return doubts.with_winner(found.fit.variances.keys(), found.fit.offsets if found.wins else None, now)


def _is_confirmed(doubts: OffsetDoubts, found: Weighing, now: float) -> bool:
    """Return whether a rival has won for long enough. An antenna delay stays, and what only mimics one changes.

    No faulty sensor mimics a huge offset of all radios.
    """
    offsets = found.fit.offsets
    if_clear, otherwise = found.fit.rival.confirmation_s
    needed_s = if_clear if found.is_clear else otherwise
    is_huge = offsets.is_shared and 2 * offsets.typical > STATISTICS.sensors.unusual_range_m
    if not found.wins or not needed_s or (found.is_clear and is_huge):
        return found.wins
    return now - doubts.candidates[next(iter(found.fit.variances))].since >= needed_s


def _without_old_conclusions(step: Step, track: Track, doubts: OffsetDoubts) -> Component:
    """Return a track's sliding window. While radios are in doubt, it has no prior on the robots' poses.

    Without beacons, the paths then reach further back.
    """
    keys = track.component.segments
    if not any(doubts.has(key.robot) or key.robot in doubts.candidates for key in keys):
        return track.component
    if any(key.beacon for key in keys):
        return _without_robots_priors(track.component)
    since = max(step.now - SEARCH.offset_window_s, step.view.horizon(step.now))
    tracked = Component(track.paths)
    paths = {}
    for key in keys:
        searched = max(doubts.since.get(key.robot, inf), since, key.begin)
        first = track.paths[key].first
        if searched < inf:
            first = min(max(floor(searched * KEYFRAMES_PER_SECOND), step.segments[key].core.first), first)
        paths[key] = PoseSequence(first, extend_back(step, key, tracked, first))
    return Component(paths)


def _without_robots_priors(solution: Component) -> Component:
    """Return a solution that only has its priors on beacons.

    One on robots rests on the present offsets, and would confirm them. Or it is a wrong initial pose, which mimics one.
    """
    beacons = [key for key in solution.segments if key.beacon]
    return replace(solution, priors=excerpt(solution, beacons).priors if beacons else ())


def _weigh_near(
    step: Step, solution: Component, bodies: Sequence[Group], due: Sequence[SegmentKey], doubts: OffsetDoubts
) -> Weighing | None:
    """Weigh the rivals of a solution's robots. Of a large team, these are the ones around one that is ``due``."""
    if len(solution.segments) > SEARCH.max_calibrated_segments:
        center = Random(step.index).choice(due)
        solution = excerpt(solution, nearest_segments(solution, [center])[: SEARCH.max_verified_segments])
    kept = (tuple(key for key in body if key in solution.sequences) for body in bodies)
    earlier = (doubts.candidates[key.robot].offsets for key in solution.segments if key.robot in doubts.candidates)
    return weigh_rivals(step, solution, list(filter(None, kept)), next(earlier, None))


def _differs(track: Track, offsets: WideOffsets) -> bool:
    """Return whether a track has estimated the offset of any link otherwise."""
    links = [each for each in track.calibration.parameters if each.name == OFFSET.name]
    errors = track.calibration.values_of(links) - offsets.of_pairs(each.robots for each in links)
    return bool(np.abs(errors).max(initial=0.0) > STATISTICS.sensors.least_wide_offset_m / 2)
