"""What the tests of the fixes do to the trust in them, and to the world poses."""

from dataclasses import replace
from math import inf
from types import SimpleNamespace

import pytest

from dgorl.estimator.events import collect_events
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.steps.check_fixes import _count_misleading_docks, check_fixes
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.fix_tests import FixTests, Source
from dgorl.estimator.world.fixes.faults import find_wrong_fixes
from dgorl.estimator.world.frame_record import WorldFrame
from tests.support.checkpoints import tracked_team

R1, R2, R3 = (SegmentKey(name, 0, 0.0) for name in ("r1", "r2", "r3"))
NOW = 100.0
TRUSTED = WorldFrame()
DISPUTED = WorldFrame(disputed=frozenset(["r1"]))
DISTRUSTED = WorldFrame({"r1": 7.0})


def source(key, wrong_s=None, is_alone=False, now=NOW):
    return Source(key, True, now, inf if wrong_s is None else now - wrong_s, -inf if is_alone else now)


def check(checkpoint, tests):
    step = SimpleNamespace(now=checkpoint.stamp, view=SimpleNamespace(given=SimpleNamespace(fix_patience=60.0)))
    return check_fixes(checkpoint, tests, step)


def judge_sources(world, tests, displaced=()):
    return check(Checkpoint(NOW, world=world, displaced=frozenset(displaced)), tests).world


def test_fixes_that_the_team_outvotes_are_distrusted_since_their_first_rejection():
    tests = FixTests([source(R2)], [source(R1, 4.0)])
    assert judge_sources(TRUSTED, tests) == judge_sources(DISPUTED, tests) == WorldFrame({"r1": 96.0})
    assert judge_sources(DISTRUSTED, tests) == DISTRUSTED


@pytest.mark.parametrize(
    "tests", [FixTests([], [source(R1, 4.0)]), FixTests([source(R2)], [source(R1, 4.0, is_alone=True)])]
)
def test_a_dispute_that_nothing_decides_lasts_until_the_fixes_are_no_longer_rejected(tests):
    with collect_events(NOW) as events:
        assert judge_sources(TRUSTED, tests) == DISPUTED
        assert judge_sources(DISPUTED, tests) == DISPUTED
        assert judge_sources(DISTRUSTED, tests) == DISTRUSTED
        assert judge_sources(DISPUTED, FixTests()) == TRUSTED
    assert [each.words for each in events] == [("source", "contested", "disputed"), ("source", "settled", "trusted")]


def test_only_peers_restore_the_trust_in_fixes():
    assert judge_sources(DISTRUSTED, FixTests([source(R1)])) == TRUSTED
    assert judge_sources(DISTRUSTED, FixTests()) == DISTRUSTED
    assert judge_sources(DISTRUSTED, FixTests([source(R1, is_alone=True)])) == DISTRUSTED
    assert judge_sources(DISTRUSTED, FixTests([source(R1)], [source(R1, 4.0)])) == DISTRUSTED


@pytest.mark.parametrize("world", [DISPUTED, DISTRUSTED])
def test_a_new_pose_restores_the_trust_in_the_fixes_of_its_robot(world):
    assert world.relocating({R1}).conclude(NOW) == WorldFrame(replaced_at=NOW, relocated=frozenset([R1]))
    assert world.relocating({R2}).conclude(NOW).distrusted == world.distrusted


def test_fixes_that_have_supported_a_wrong_pose_are_distrusted():
    assert judge_sources(TRUSTED, FixTests([source(R1), source(R2)]), {R1}).distrusted == {"r1": NOW}


@pytest.mark.parametrize(("wrong_s", "moves"), [(59.0, False), (60.0, True)])
def test_the_world_follows_most_sources_after_a_minute(wrong_s, moves):
    checkpoint, _, (r1, r2, r3) = tracked_team()
    track = checkpoint.tracks[0].with_sources([(r3, True)])
    before = replace(checkpoint, tracks=(track,), coasting=(track.coast(),), world=DISTRUSTED)
    after = check(before, FixTests([source(r3)], [source(r1, wrong_s), source(r2, 3.0)]))
    assert [track.component.has_world for track in (*after.tracks, *after.coasting)] == [not moves] * 2
    assert after.tracked >= {r1, r2, r3}
    assert after.world.moved_by == (("r1", "r2") if moves else ())
    assert after.world.distrusted == ({"r3": checkpoint.stamp} if moves else {"r1": 7.0})


def test_a_world_that_is_gone_does_not_move():
    checkpoint, _, (r1, *_) = tracked_team()
    before = replace(checkpoint, tracks=(checkpoint.tracks[0].without_world(),))
    assert check(before, FixTests([], [source(r1, 70.0)])).world.moved_by == ()


@pytest.mark.parametrize(
    ("world", "is_alone", "is_removed"), [(TRUSTED, True, True), (DISTRUSTED, True, False), (TRUSTED, False, False)]
)
def test_fixes_outlast_only_the_odometry_of_a_lone_robot_unless_they_are_distrusted(world, is_alone, is_removed):
    checkpoint, _, (r1, r2, _) = tracked_team()
    after = check(replace(checkpoint, world=world), FixTests([source(r2)], [source(r1, 60.0, is_alone)]))
    assert after.displaced == ({r1} if is_removed else set())
    assert (r1 not in after.tracked) == is_removed


@pytest.mark.parametrize(
    ("since", "fix_age_s", "is_accepted", "is_named"),
    [(20.0, 5.0, False, True), (20.0, 5.0, True, False), (20.0, 15.0, False, False), (90.0, 50.0, False, True)],
)
def test_distrusted_fixes_are_named_while_they_arrive(since, fix_age_s, is_accepted, is_named):
    view = SimpleNamespace(fixes={"r1": SimpleNamespace(between=lambda low, high: low <= NOW - fix_age_s <= high)})
    faults = find_wrong_fixes(WorldFrame({"r1": since}), FixTests([source(R1 if is_accepted else R3)]), view, NOW)
    assert [(each.robot, each.since) for each in faults] == ([("r1", since)] if is_named else [])


@pytest.mark.parametrize(
    ("faulty", "last_fix_of_r3", "count"), [(("r1", "r2"), 15.0, 2), (("r1",), 15.0, 0), (("r1", "r2"), 25.0, 0)]
)
def test_the_docks_have_misled_if_most_robots_fail_and_no_source_is_current(faulty, last_fix_of_r3, count):
    stamps = {"r1": 15.0, "r2": 15.0, "r3": last_fix_of_r3}
    accepted = [Source(SegmentKey(robot, 0, 0.0), True, stamp, inf, stamp) for robot, stamp in stamps.items()]
    faults = {robot: (SimpleNamespace(start=17.0),) for robot in faulty}
    tests = SimpleNamespace(accepted=accepted, wrong=(), is_surveyed=False)
    assert _count_misleading_docks(Checkpoint(25.0, odometry_faults=faults), tests) == count
