"""Finds the sources of fixes that hold the world frame now, and those among them that something else confirms."""

from __future__ import annotations

from collections.abc import Mapping

from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.tracking.fix_tests import FixTests, Source
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.fixes.tuning import FIXES
from dgorl.estimator.world.walls.record import WallRecord
from dgorl.measurements import Fix


def find_current_sources(step: Step, tests: FixTests) -> set[SegmentKey]:
    """Return the robots whose last fix was accepted, and is recent or has been followed by no travel."""
    return {each.key for each in tests.accepted if _is_current(step, each)}


def find_healthy_sources(
    step: Step, track: Track, walls: Mapping[SegmentKey, WallRecord], pose: Fix
) -> set[SegmentKey]:
    """Return the current sources that the walls confirm, or that the ranges tie to anchors or to another source.

    The localizer of its robot gets an operator's ``pose`` too. If it has jumped with that pose, its past counts.
    """
    tests = track.fix_tests
    followers = {key for key, each in tests.rejected.items() if _has_followed(each, pose)}
    doubted = {key for key, each in walls.items() if each.is_doubted}
    sound = (find_current_sources(step, tests) | followers) - doubted - track.unconfirmed
    linked = {key for key in sound if tests.links[key].is_agreed}
    confirmed = {key for key in sound if key in walls and walls[key].is_confirmed}
    return (confirmed | linked if len(linked) + tests.is_surveyed > 1 else confirmed) - track.suspects


def _has_followed(source: Source, pose: Fix) -> bool:
    is_later = source.wrong_since >= pose.stamp - FIXES.following_lead_s
    return source.key.robot == pose.robot and source.has_agreed and is_later


def _is_current(step: Step, source: Source) -> bool:
    if source.key not in step.segments:
        return False
    if step.now - source.stamp <= STATISTICS.filter.fix_pause_s:
        return True
    return is_stationary(step.segments[source.key], max(source.stamp, step.view.horizon(step.now)), step.now)
