"""Decides when each component is challenged, and replaces the solutions that the recent data contradict."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from random import Random

from dgorl.errors import Undetermined
from dgorl.estimator.checkpoint import Challenged, Checkpoint
from dgorl.estimator.expansion.challenge import Contradiction, challenge, without_prejudice
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Component, Group, Step, find_links, nearest_segments, single_component
from dgorl.estimator.graph.marginalization import excerpt
from dgorl.estimator.health.state import Health, HealthState
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.tracking import Tracked


def run_challenges(previous: Checkpoint, tracked: Tracked) -> tuple[Tracked, Mapping[Group, Challenged]]:
    """Challenge the components that are due at the checkpoint after ``previous``, and return the new schedule too."""
    now, schedule = previous.stamp + CHECKPOINT_INTERVAL, {}
    step = Step(tracked.store, {each.key: each for each in tracked.store.segments}, now)
    given = {link.robot for link in find_links(step.store, step.segments, step.low, now) if link.pose.prior}
    for component in tracked.components:
        # While the window holds the known poses of all robots, these would restore the same solution.
        if len(component.segments) < 2 or component.covariance is None or given.issuperset(component.segments):
            continue
        # Known poses need no early challenge, because no search has chosen them.
        wait = SEARCH.challenge_window_s if component.has_world else CHECKPOINT_INTERVAL
        record = previous.challenges.get(component.segments) or Challenged(previous.stamp, wait, previous.stamp)
        is_mismatch = not tracked.mismatched.isdisjoint(component.segments)
        record = record if is_mismatch else record._replace(fitted=now)
        suspects = [key for key in component.segments if key in tracked.health.in_state(HealthState.SUSPECTED)]
        wait = 0.0 if is_mismatch or suspects else record.wait
        if not tracked.obstructed.isdisjoint(component.segments):
            wait = min(wait, SEARCH.obstructed_interval_s)
        if now - record.stamp >= wait:
            is_given_up = now - record.fitted >= SEARCH.longest_mismatch_s
            record = Challenged(now, min(2 * record.wait, SEARCH.max_challenge_interval_s), record.fitted)
            with suppress(Undetermined):  # The recent data then contradict nothing.
                keys = _choose_robots(step, component, suspects)
                if found := challenge(step, component, keys, is_given_up=is_given_up):
                    tracked = _replace_solution(step, tracked, component, found)
                    continue
        schedule[component.segments] = record
    return tracked, schedule


def _choose_robots(step: Step, component: Component, suspects: list[SegmentKey]) -> list[SegmentKey]:
    """Return the robots to challenge: a neighborhood of those whose odometry is up to date."""
    robots = {key: s for key, s in component.sequences.items() if key in component.segments and not key.beacon}
    newest = max((s.last for s in robots.values()), default=0)
    current = Component({key: s for key, s in robots.items() if s.last == newest})
    centers = [key for key in suspects if key in current.sequences] or current.segments
    if not centers:
        return []
    center = Random(step.index).choice(centers)  # The intervals are regular, so taking turns could skip robots.
    return list(nearest_segments(current, [center])[: SEARCH.max_challenged_segments])


def _replace_solution(step: Step, tracked: Tracked, component: Component, found: Contradiction) -> Tracked:
    """Return the state in which a component has given way to the result of its challenge.

    If the search has covered all of it, the hypotheses take its place. Otherwise it loses only the displaced robots,
    so that the world frame stays with those on which both solutions agree.
    """
    is_whole = found.hypothesis_set.segments == component.sequences.keys()
    apart = frozenset(component.segments) if is_whole else found.displaced
    if not apart:
        return tracked
    kept = excerpt(component, [key for key in component.segments if key not in apart])
    singles = [single_component(step.segments[key], step.low, step.g) for key in sorted(apart)]
    components = [*(each for each in tracked.components if each is not component), *singles]
    outdated = [each for each in tracked.hypothesis_sets if not apart.isdisjoint(each.segments)]
    sets = [each for each in tracked.hypothesis_sets if apart.isdisjoint(each.segments)]
    # The wrong solution has blamed robots and distorted the sensor models.
    cleared = apart.union(*(each.segments for each in outdated if is_whole))
    health = Health({key: each for key, each in tracked.health.conditions.items() if key not in cleared})
    robots, store = {key.robot for key in apart}, tracked.store
    if kept.segments:
        components.append(kept)
    else:
        sets.append(found.hypothesis_set)
    if all(len(each.sequences) == 1 for each in components):
        store = store.with_calibration(without_prejudice(store.sensors))
    return tracked._replace(
        components=sorted(components, key=lambda each: each.segments),
        hypothesis_sets=sets,
        health=health,
        displaced=tracked.displaced | found.displaced,
        odometry={robot: fit for robot, fit in tracked.odometry.items() if robot not in robots},
        memory=tracked.memory.without(apart, [store.core_of(key).number for key in apart]),
        store=store.leaving_out(store.sensors.left_out.without_segments([store.core_of(key).number for key in apart])),
    )
