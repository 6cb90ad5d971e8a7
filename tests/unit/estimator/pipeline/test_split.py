"""A component splits into the groups that neither measure each other nor know each other's position."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest

from dgorl import se2
from dgorl.estimator.events import EventKind, collect_events
from dgorl.estimator.integrity.life_cycle.robots import State
from dgorl.estimator.pipeline.steps import split
from dgorl.estimator.pipeline.steps.split import (
    continue_coasting,
    find_dead_reckoned_poses,
    find_groups,
    split_components,
)
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from tests.support.checkpoints import hypotheses_about, tracked_team

R1, R2, R3, STRANGER = (SegmentKey(name, 0, 0.0) for name in ("r1", "r2", "r3", "r9"))


def groups_of(sigmas, linked=(), has_world=False, direction=(1.0, 0.0)):
    """Return the groups of three robots whose positions have independent errors along one direction."""
    members = (R1, R2, R3, WORLD_KEY)[: 3 + has_world]
    error = np.array([*direction, 0.0])
    covariance = np.kron(np.diag(np.square([*sigmas, 0.0][: len(members)])), np.outer(error, error))
    component = SimpleNamespace(segments=(R1, R2, R3), has_world=has_world)
    track = SimpleNamespace(
        component=component, members=members, graph_state=lambda _: (np.zeros((len(members), 3)), covariance)
    )
    return [sorted(key.robot for key in group) for group in find_groups(track, linked, None)]


@pytest.mark.parametrize("direction", [(1.0, 0.0), (0.0, 1.0), (0.6, 0.8)])
def test_a_robot_without_contact_splits_off_at_a_sigma_of_ten_meters(direction):
    assert groups_of([0.0, 0.0, 9.9], direction=direction) == [["r1", "r2", "r3"]]
    assert groups_of([0.0, 0.0, 10.1], direction=direction) == [["r1", "r2"], ["r3"]]


def test_a_link_holds_robots_together_however_uncertain_they_are():
    assert groups_of([20.0] * 3, [(R1, R2), (R2, R3)]) == [["r1", "r2", "r3"]]
    assert groups_of([20.0] * 3, [(R2, R3), (R1, STRANGER), (STRANGER, R1)]) == [["r1"], ["r2", "r3"]]


def test_the_world_stays_with_the_robots_that_know_it_well_or_else_best():
    assert groups_of([30.0, 20.0, 12.0], has_world=True) == [["r1"], ["r2"], ["r3", "world"]]
    assert groups_of([30.0, 4.0, 1.0], has_world=True) == [["r1"], ["r2", "r3", "world"]]
    assert groups_of([8.0, 20.0, 7.0], has_world=True) == [["r1"], ["r2"], ["r3", "world"]]


def test_a_connected_team_does_not_part():
    checkpoint, view, _ = tracked_team()
    assert split_components(checkpoint, set(), view) == checkpoint


def test_a_lone_robot_is_searched_for_again_and_keeps_a_dead_reckoned_pose(monkeypatch):
    checkpoint, view, (r1, r2, r3) = tracked_team()
    (track,) = checkpoint.tracks
    monkeypatch.setattr(split, "find_groups", lambda *_: [{r1, r2, WORLD_KEY}, {r3}])
    after = split_components(replace(checkpoint, hypothesis_sets=(hypotheses_about(track, [r1, r2]),)), set(), view)
    assert [each.members for each in after.tracks] == [(r1, r2, WORLD_KEY)]
    assert not after.hypothesis_sets
    assert [after.robots[key].state for key in (r1, r2, r3)] == [State.CONFIRMED, State.CONFIRMED, State.SEARCHED]
    assert {after.robots[key].split_at for key in (r1, r2, r3)} == {10.0}
    dead_reckoned = {(each.reference, each.robot): each.pose for each in find_dead_reckoned_poses(after, view)}
    assert dead_reckoned.keys() == {(r1, r2), (r1, r3), (r2, r3)}
    assert dead_reckoned[r1, r3] == pytest.approx(
        se2.between(*(track.paths[key].poses[-1] for key in (r1, r3))), abs=0.05
    )
    assert [len(find_dead_reckoned_poses(replace(after, stamp=stamp), view)) for stamp in (10.5, 11.0)] == [3, 0]


def test_an_older_coasting_track_is_dropped_once_newer_ones_relate_all_its_pairs():
    checkpoint, view, (r1, r2, r3) = tracked_team()
    (track,) = checkpoint.tracks
    coasting = (track.without([r1]).coast(), track.without([r2]).coast(), track.coast())
    before = replace(checkpoint, tracks=(track.without([r3]),), coasting=coasting)
    after = continue_coasting(before, [each.run(view, (), 10.0) for each in coasting], view)
    assert [each.members for each in after.coasting] == [each.members for each in coasting[:2]]


def test_a_split_reports_the_sigma_of_the_least_certain_robot(monkeypatch):
    checkpoint, view, (r1, r2, r3) = tracked_team()
    monkeypatch.setattr(split, "find_groups", lambda *_: [{r1, r2, WORLD_KEY}, {r3}])
    monkeypatch.setattr(split, "_measure_position_sigmas", lambda *_: np.array([1.0, 12.0, 3.0]))
    with collect_events(checkpoint.stamp) as events:
        split_components(checkpoint, set(), view)
    (event,) = (each for each in events if each.kind is EventKind.SPLIT)
    assert dict(event.numbers) == {"groups": 2, "sigma_m": 12.0, "limit_m": 10.0}
