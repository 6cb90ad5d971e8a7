"""Which robots are verified, and what follows if their solution loses."""

from dataclasses import replace
from math import inf

import numpy as np
import pytest

from dgorl.estimator.expansion.verification import Contradiction
from dgorl.estimator.integrity.life_cycle.robots import Record, Robots, State
from dgorl.estimator.integrity.life_cycle.schedule import VerificationSchedule
from dgorl.estimator.optimization.graph.component import Component, PoseSequence, Step
from dgorl.estimator.pipeline.steps import verify as verify_step
from dgorl.estimator.pipeline.steps.verify import choose_robots, report_contradiction, run_verifications
from dgorl.estimator.recovery import Failures
from dgorl.estimator.store.segments import SegmentKey
from tests.support.checkpoints import hypotheses_about, tracked_team

CONFIRMED = Record(State.CONFIRMED)
DUE = Record(State.TENTATIVE, -inf, VerificationSchedule(5.0))


def team(*records, has_world=True):
    checkpoint, _, keys = tracked_team()
    (track,) = checkpoint.tracks
    robots = Robots(dict(zip(keys, records, strict=True)))
    return replace(checkpoint, robots=robots, tracks=(track if has_world else track.without_world(),)), keys


def contradiction_of(track, displaced):
    return Contradiction(hypotheses_about(track, track.component.segments), frozenset(displaced))


def verified(monkeypatch, checkpoint, is_won, given=()):
    """Return the checkpoint after a verification that displaces all robots or none, and the options of each one run."""
    (track,) = checkpoint.tracks
    calls = []

    def verify(*_, **options):
        calls.append(options)
        return None if is_won else contradiction_of(track, track.component.segments)

    monkeypatch.setattr(verify_step, "verify", verify)
    return run_verifications(checkpoint, set(given), Step.at(tracked_team()[1], 10.0), Failures()), calls


def test_a_newcomer_is_verified_and_cannot_take_the_confirmed_robots_with_it(monkeypatch):
    checkpoint, keys = team(CONFIRMED, CONFIRMED, DUE)
    after, _ = verified(monkeypatch, checkpoint, is_won=False)
    assert after.components[0].segments == keys[:2]
    assert after.robots[keys[2]] == Record()


@pytest.mark.parametrize("record", [Record(State.CONFIRMED, -inf, VerificationSchedule(5.0)), Record(State.TENTATIVE)])
def test_neither_confirmed_nor_untested_robots_are_verified(monkeypatch, record):
    assert verified(monkeypatch, team(CONFIRMED, CONFIRMED, record)[0], is_won=False)[1] == []


def test_robots_that_all_have_known_poses_are_not_verified(monkeypatch):
    checkpoint, keys = team(DUE, DUE, DUE)
    assert verified(monkeypatch, checkpoint, is_won=True, given=keys)[1] == []
    assert verified(monkeypatch, checkpoint, is_won=True, given=keys[:2])[1] == [{"is_given_up": False}]


def test_a_long_mismatch_of_any_robot_gives_up_the_solution(monkeypatch):
    checkpoint, _ = team(CONFIRMED, DUE, Record(State.TENTATIVE, -inf, VerificationSchedule(5.0, 0.0, 30.0)))
    assert verified(monkeypatch, checkpoint, is_won=True)[1] == [{"is_given_up": True}]


def test_a_robot_is_confirmed_by_its_last_verification(monkeypatch):
    checkpoint, keys = team(CONFIRMED, DUE, Record(State.TENTATIVE, -inf, VerificationSchedule(35.0, 15.0)))
    after, _ = verified(monkeypatch, checkpoint, is_won=True)
    assert [after.robots[key].state for key in keys] == [State.CONFIRMED, State.TENTATIVE, State.CONFIRMED]
    assert after.robots[keys[1]].schedule == VerificationSchedule(5.0, 5.0)


def test_confirmed_robots_keep_their_calibration_if_a_newcomer_is_displaced():
    checkpoint, keys = team(CONFIRMED, CONFIRMED, DUE)
    (track,) = checkpoint.tracks
    after = report_contradiction(checkpoint, track, contradiction_of(track, keys[1:]))
    assert after.displaced == {keys[2]}
    kept = after.tracks[0].estimate
    assert {"range_bias", "speed_scale"} <= {each.name for each in kept.parameters}
    assert kept.values == pytest.approx(track.estimate.values_of(kept.parameters), abs=0.01)


def test_without_two_confirmed_robots_the_hypotheses_replace_the_track_and_its_verdicts():
    checkpoint, keys = team(CONFIRMED, DUE, DUE, has_world=False)
    (track,) = checkpoint.tracks
    blamed = SegmentKey("r4", 0, 0.0)
    searched = hypotheses_about(replace(track, paths={**track.paths, blamed: track.paths[keys[0]]}), [*keys, blamed])
    robots = checkpoint.robots.updated({blamed: Record(State.EXCLUDED, 5.0)})
    strangers = [SegmentKey(name, 0, 0.0) for name in ("r5", "r6")]
    unrelated = hypotheses_about(
        replace(track, paths=dict.fromkeys(strangers, track.paths[keys[0]]), priors=()), strangers
    )
    found = contradiction_of(track, keys[2:])
    after = report_contradiction(
        replace(checkpoint, robots=robots, hypothesis_sets=(searched, unrelated)), track, found
    )
    assert not after.tracks
    assert after.hypothesis_sets == (unrelated, found.hypothesis_set)
    assert after.displaced == {keys[2]}
    assert {each.state for each in after.robots.records.values()} == {State.SEARCHED}
    assert checkpoint.calibration.value("speed_scale", "r1") != after.calibration.value("speed_scale", "r1") == 0.0


def test_the_world_stays_with_the_robots_on_which_both_solutions_agree():
    checkpoint, keys = team(DUE, DUE, DUE)
    (track,) = checkpoint.tracks
    assert report_contradiction(checkpoint, track, contradiction_of(track, [])) is checkpoint
    after = report_contradiction(checkpoint, track, contradiction_of(track, keys[2:]))
    assert after.components[0].has_world
    assert after.components[0].segments == keys[:2]
    assert not after.hypothesis_sets
    for calibration in (after.calibration, after.tracks[0].estimate):
        assert {"range_bias", "speed_scale"} & {each.name for each in calibration.parameters} == {"speed_scale"}


def test_a_team_that_needs_no_verification_does_not_keep_another_from_it(monkeypatch):
    checkpoint, (r1, r2, r3) = team(CONFIRMED, CONFIRMED, DUE)
    tracks = tuple(checkpoint.tracks[0].without(keys) for keys in ([r3], [r1, r2]))
    monkeypatch.setattr(verify_step, "verify", lambda *_, **__: None)
    after = run_verifications(replace(checkpoint, tracks=tracks), set(), Step.at(tracked_team()[1], 10.0), Failures())
    assert after.robots[r3].schedule == VerificationSchedule(5.0, 5.0)


@pytest.mark.parametrize("seed", range(3))
def test_a_large_team_is_verified_around_a_robot_that_is_due(seed):
    keys = [SegmentKey(f"r{k:02}", 0, 0.0) for k in range(30)]
    row = Component({key: PoseSequence(0, np.array([[k, 0.0, 0.0]])) for k, key in enumerate(keys)})
    assert set(choose_robots(row, keys[-1:], seed)) == set(keys[-8:])


def test_a_robot_whose_odometry_has_ended_is_not_verified():
    keys = [SegmentKey(f"r{k}", 0, 0.0) for k in range(3)]
    paths = {key: PoseSequence(0, np.zeros((count, 3))) for key, count in zip(keys, (5, 2, 5), strict=True)}
    assert set(choose_robots(Component(paths), keys[1:2], 0)) == {keys[0], keys[2]}
