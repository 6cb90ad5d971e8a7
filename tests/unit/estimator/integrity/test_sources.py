"""The transitions of the life cycle of fixes, and what a dispute does to a checkpoint."""

from dataclasses import replace
from math import inf
from types import SimpleNamespace

import pytest

from dgorl.estimator.integrity.life_cycle.sources import SourceEvidence, SourceRecord, Sources, SourceState
from dgorl.estimator.pipeline.steps.settle_disputes import find_wrong_fixes, judge_sources, settle_disputes
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.fix_tests import FixTests, Source
from dgorl.estimator.world.frame import (
    WorldFrame,
)
from tests.support.checkpoints import tracked_team

R1, R2, R3 = (SegmentKey(name, 0, 0.0) for name in ("r1", "r2", "r3"))
NOW = 100.0
EXPECTED = {
    "TRUSTED": {"CONTESTED": "DISPUTED", "OUTVOTED": "DISTRUSTED"},
    "DISPUTED": {"SETTLED": "TRUSTED", "OUTVOTED": "DISTRUSTED", "WORLD_MOVED": "TRUSTED"},
    "DISTRUSTED": {"CONFIRMED": "TRUSTED", "WORLD_MOVED": "TRUSTED"},
}


def source(key, wrong_s=None, is_alone=False, now=NOW):
    return Source(key, True, now, inf if wrong_s is None else now - wrong_s, -inf if is_alone else now)


def in_state(state, robot="r1", since=7.0):
    return Sources({} if state is SourceState.TRUSTED else {robot: SourceRecord(state, since)})


@pytest.mark.parametrize("state", SourceState)
def test_each_state_reacts_only_to_its_own_evidence(state):
    found = {each.name: in_state(state).after(each, ["r1"], NOW).state_of("r1").name for each in SourceEvidence}
    assert found == {each.name: EXPECTED[state.name].get(each.name, state.name) for each in SourceEvidence}


def test_fixes_that_the_team_outvotes_are_distrusted_since_their_first_rejection():
    tests = FixTests([source(R2)], [source(R1, 4.0)])
    assert judge_sources(Sources(), tests, set(), NOW).distrusted == {"r1": 96.0}
    assert judge_sources(in_state(SourceState.DISTRUSTED), tests, set(), NOW).distrusted == {"r1": 7.0}


@pytest.mark.parametrize(
    "tests", [FixTests([], [source(R1, 4.0)]), FixTests([source(R2)], [source(R1, 4.0, is_alone=True)])]
)
def test_a_dispute_that_nothing_decides_lasts_until_the_fixes_are_no_longer_rejected(tests):
    sources = judge_sources(Sources(), tests, set(), NOW)
    assert sources == in_state(SourceState.DISPUTED, since=96.0)
    assert not sources.distrusted
    assert judge_sources(sources, tests, set(), NOW + 5.0) == sources
    assert judge_sources(sources, FixTests(), set(), NOW) == Sources()


def test_only_peers_restore_the_trust_in_fixes():
    distrusted = in_state(SourceState.DISTRUSTED)
    assert judge_sources(distrusted, FixTests([source(R1)]), set(), NOW) == Sources()
    assert judge_sources(distrusted, FixTests([source(R1, is_alone=True)]), set(), NOW) == distrusted
    assert judge_sources(distrusted, FixTests([source(R1)], [source(R1, 4.0)]), set(), NOW) == distrusted


def test_fixes_that_have_supported_a_wrong_pose_are_distrusted():
    assert judge_sources(Sources(), FixTests([source(R1), source(R2)]), {R1}, NOW).distrusted == {"r1": NOW}


@pytest.mark.parametrize(("wrong_s", "moves"), [(59.0, False), (60.0, True)])
def test_the_world_follows_most_sources_after_a_minute(wrong_s, moves):
    checkpoint, _, (r1, r2, r3) = tracked_team()
    coasting = (checkpoint.tracks[0].coast(),)
    before = replace(
        checkpoint, coasting=coasting, world=WorldFrame(in_state(SourceState.DISTRUSTED), moved_by=("r3",))
    )
    after = settle_disputes(before, FixTests([source(r3)], [source(r1, wrong_s), source(r2, 3.0)]), 60.0)
    assert [track.component.has_world for track in (*after.tracks, *after.coasting)] == [not moves] * 2
    assert after.tracked >= {r1, r2, r3}
    assert after.world.moved_by == (("r1", "r2") if moves else ())
    assert after.world.sources.distrusted == ({"r3": checkpoint.stamp} if moves else {"r1": 7.0})


def test_a_world_that_is_gone_does_not_move():
    checkpoint, _, (r1, *_) = tracked_team()
    before = replace(checkpoint, tracks=(checkpoint.tracks[0].without_world(),))
    assert settle_disputes(before, FixTests([], [source(r1, 70.0)]), 60.0).world.moved_by == ()


@pytest.mark.parametrize(
    ("state", "is_alone", "is_removed"),
    [(SourceState.TRUSTED, True, True), (SourceState.DISTRUSTED, True, False), (SourceState.TRUSTED, False, False)],
)
def test_fixes_outlast_only_the_odometry_of_a_lone_robot_unless_they_are_distrusted(state, is_alone, is_removed):
    checkpoint, _, (r1, r2, _) = tracked_team()
    after = settle_disputes(
        replace(checkpoint, world=WorldFrame(in_state(state))),
        FixTests([source(r2)], [source(r1, 60.0, is_alone)]),
        60.0,
    )
    assert after.displaced == ({r1} if is_removed else set())
    assert (r1 not in after.tracked) == is_removed


@pytest.mark.parametrize(
    ("since", "fix_age_s", "is_accepted", "is_named"),
    [(20.0, 5.0, False, True), (20.0, 5.0, True, False), (20.0, 15.0, False, False), (90.0, 50.0, False, True)],
)
def test_distrusted_fixes_are_named_while_they_arrive(since, fix_age_s, is_accepted, is_named):
    checkpoint = SimpleNamespace(world=WorldFrame(in_state(SourceState.DISTRUSTED, since=since)))
    view = SimpleNamespace(fixes={"r1": SimpleNamespace(between=lambda low, high: low <= NOW - fix_age_s <= high)})
    faults = find_wrong_fixes(checkpoint, FixTests([source(R1 if is_accepted else R3)]), view, NOW)
    assert [(each.robot, each.since) for each in faults] == ([("r1", since)] if is_named else [])


def test_the_fixes_of_a_robot_that_a_verification_has_displaced_are_distrusted():
    checkpoint, _, (r1, r2, _) = tracked_team()
    after = settle_disputes(replace(checkpoint, displaced=frozenset([r1])), FixTests([source(r1), source(r2)]), 60.0)
    assert after.world.sources.distrusted == {"r1": checkpoint.stamp}
