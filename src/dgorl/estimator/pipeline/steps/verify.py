"""Runs the verifications that are due at a checkpoint (see ``expansion.verification``), and reports their results.

A tentative robot is verified after 5, 15 and 35 s, and is then confirmed. A verification cannot displace confirmed
robots as long as their component has two. A suspicion, an odometry fault or the reason code ``model_mismatch`` is a
doubt, which brings a verification at once. After 30 s of mismatch, the result of the search replaces the solution in
any case. Beacons take no part in a verification, and RSSI alone cannot decide one in 30 s.
"""

from collections.abc import Sequence, Set
from contextlib import suppress
from dataclasses import replace
from random import Random

from dgorl.errors import Undetermined
from dgorl.estimator.expansion.own_calibration import without_offsets, without_own
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.expansion.verification import Contradiction, verify
from dgorl.estimator.integrity.life_cycle.robots import Evidence, Robots, State
from dgorl.estimator.optimization.graph.component import Component, Step, nearest_segments
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.removal import remove_robots
from dgorl.estimator.recovery import Failures
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.track import Track


def run_verifications(checkpoint: Checkpoint, given: Set[SegmentKey], step: Step, failures: Failures) -> Checkpoint:
    """Verify the robots that are due. ``given`` holds those with known initial poses."""
    for track in checkpoint.tracks:
        records = {key: checkpoint.robots[key] for key in track.component.segments if not key.beacon}
        due = [key for key, each in records.items() if each.state is not State.CONFIRMED and each.schedule.is_due]
        if not due or given >= records.keys():  # The known poses of all robots would restore the same solution.
            continue
        chosen = choose_robots(track.component, due, step.index)
        is_given_up = any(each.schedule.is_given_up for each in records.values())
        if found := _verify_track(step, track, chosen, failures, is_given_up=is_given_up):
            checkpoint = report_contradiction(checkpoint, track, found)
        checkpoint = replace(checkpoint, robots=_report_passing(checkpoint.robots, chosen))
    robots = checkpoint.robots
    passed = {key: each.after(Evidence.PASSED) for key, each in robots.records.items() if each.schedule.is_passed}
    numbers = {key: {"tested_s": each.schedule.passed_s} for key, each in passed.items()}
    return replace(checkpoint, robots=robots.updated(passed, numbers))


def _report_passing(robots: Robots, keys: Sequence[SegmentKey]) -> Robots:
    return robots.updated({key: robots[key]._replace(schedule=robots[key].schedule.after_passing()) for key in keys})


def report_contradiction(checkpoint: Checkpoint, track: Track, found: Contradiction) -> Checkpoint:
    """Return the checkpoint in which a track has given way to the result of its verification.

    The confirmed robots stay, with their calibration, provided that there are two whose relative pose is thus known.
    """
    members = set(track.component.segments)
    confirmed = {key for key in members & checkpoint.robots.in_state(State.CONFIRMED).keys() if not key.beacon}
    if len(confirmed) >= 2:
        return remove_robots(checkpoint, found.displaced - confirmed, Evidence.CONTRADICTED)
    # If the search has not covered the whole track, the world frame stays with the robots on which both agree.
    is_whole = found.hypothesis_set.segments == track.paths.keys()
    if not is_whole and not found.displaced:
        return checkpoint
    # The wrong solution may also have blamed the robots that were searched for relative to it.
    related = members.union(*(each.segments for each in checkpoint.hypothesis_sets if members & each.segments))
    tracked = checkpoint.tracked - members
    rest = remove_robots(_without_range_offsets(checkpoint, track), found.displaced, Evidence.CONTRADICTED)
    if is_whole:
        rest = remove_robots(rest, related - tracked, Evidence.UNSUPPORTED)
    if rest.tracked.isdisjoint(members):
        rest = replace(rest, hypothesis_sets=(*rest.hypothesis_sets, found.hypothesis_set))
    return rest if rest.tracks else replace(rest, calibration=without_own(rest.calibration))


def _without_range_offsets(checkpoint: Checkpoint, track: Track) -> Checkpoint:
    """The radios share a part of their offset, so a wrong distance has distorted all of them."""
    tracks = (each.without_parameters(OFFSET.name) if each is track else each for each in checkpoint.tracks)
    return replace(checkpoint, tracks=tuple(tracks), calibration=without_offsets(checkpoint.calibration))


def _verify_track(
    step: Step, track: Track, chosen: Sequence[SegmentKey], failures: Failures, *, is_given_up: bool
) -> Contradiction | None:
    with failures.guard(()), suppress(Undetermined):  # The recent data then contradict nothing.
        _, covariance = track.graph_state(step.view)
        return verify(step, Component(track.paths, covariance=covariance), chosen, is_given_up=is_given_up)
    return None


def choose_robots(component: Component, preferred: Sequence[SegmentKey], seed: int) -> list[SegmentKey]:
    """Return the robots to verify: those with current odometry near a random one, ``preferred`` if possible."""
    robots = {key: path for key, path in component.sequences.items() if key in component.segments and not key.beacon}
    newest = max((path.last for path in robots.values()), default=0)
    current = Component({key: path for key, path in robots.items() if path.last == newest})
    centers = [key for key in preferred if key in current.sequences] or current.segments
    if not centers:
        return []
    center = Random(seed).choice(centers)  # The intervals are regular, so taking turns could skip robots.
    return list(nearest_segments(current, [center])[: SEARCH.max_verified_segments])
