"""Which robots are challenged, and what follows if their solution loses."""

from dataclasses import replace
from math import inf

import numpy as np
import pytest

from dgorl.estimator.expansion.challenge import Contradiction
from dgorl.estimator.integrity.life_cycle.robots import Record, Robots, State
from dgorl.estimator.integrity.life_cycle.trial import Trial
from dgorl.estimator.optimization.graph.component import Component, PoseSequence, Step
from dgorl.estimator.pipeline.steps import verify as challenges
from dgorl.estimator.pipeline.steps.verify import choose_robots, report_contradiction, run_challenges
from dgorl.estimator.recovery import Failures
from dgorl.estimator.store.segments import SegmentKey
from tests.support.checkpoints import hypotheses_about, tracked_team

PROVEN = Record(State.PROVEN)
DUE = Record(State.ON_TRIAL, -inf, Trial(5.0))


def team(*records, has_world=True):
    checkpoint, _, keys = tracked_team()
    (track,) = checkpoint.tracks
    robots = Robots(dict(zip(keys, records, strict=True)))
    return replace(checkpoint, robots=robots, tracks=(track if has_world else track.without_world(),)), keys


def contradiction_of(track, displaced):
    return Contradiction(hypotheses_about(track, track.component.segments), frozenset(displaced))


def challenged(monkeypatch, checkpoint, is_won, given=()):
    """Return the checkpoint after a challenge that displaces all robots or none, and the options of each one run."""
    (track,) = checkpoint.tracks
    calls = []

    def challenge(*_, **options):
        calls.append(options)
        return None if is_won else contradiction_of(track, track.component.segments)

    monkeypatch.setattr(challenges, "challenge", challenge)
    return run_challenges(checkpoint, set(given), Step.at(tracked_team()[1], 10.0), Failures()), calls


def test_a_newcomer_is_challenged_and_cannot_take_the_proven_robots_with_it(monkeypatch):
    checkpoint, keys = team(PROVEN, PROVEN, DUE)
    after, _ = challenged(monkeypatch, checkpoint, is_won=False)
    assert after.components[0].segments == keys[:2]
    assert after.robots[keys[2]] == Record()


@pytest.mark.parametrize("record", [Record(State.PROVEN, -inf, Trial(5.0)), Record(State.ON_TRIAL)])
def test_neither_proven_nor_untested_robots_are_challenged(monkeypatch, record):
    assert challenged(monkeypatch, team(PROVEN, PROVEN, record)[0], is_won=False)[1] == []


def test_robots_that_all_have_known_poses_are_not_challenged(monkeypatch):
    checkpoint, keys = team(DUE, DUE, DUE)
    assert challenged(monkeypatch, checkpoint, is_won=True, given=keys)[1] == []
    assert challenged(monkeypatch, checkpoint, is_won=True, given=keys[:2])[1] == [{"is_given_up": False}]


def test_a_long_mismatch_of_any_robot_gives_up_the_solution(monkeypatch):
    checkpoint, _ = team(PROVEN, DUE, Record(State.ON_TRIAL, -inf, Trial(5.0, 0.0, 30.0)))
    assert challenged(monkeypatch, checkpoint, is_won=True)[1] == [{"is_given_up": True}]


def test_a_robot_is_proven_by_its_last_challenge(monkeypatch):
    checkpoint, keys = team(PROVEN, DUE, Record(State.ON_TRIAL, -inf, Trial(35.0, 15.0)))
    after, _ = challenged(monkeypatch, checkpoint, is_won=True)
    assert [after.robots[key].state for key in keys] == [State.PROVEN, State.ON_TRIAL, State.PROVEN]
    assert after.robots[keys[1]].trial == Trial(5.0, 5.0)


def test_proven_robots_keep_their_calibration_if_a_newcomer_is_displaced():
    checkpoint, keys = team(PROVEN, PROVEN, DUE)
    (track,) = checkpoint.tracks
    after = report_contradiction(checkpoint, track, contradiction_of(track, keys[1:]))
    assert after.displaced == {keys[2]}
    kept = after.tracks[0].estimate
    assert {"range_bias", "speed_scale"} <= {each.name for each in kept.parameters}
    assert kept.values == pytest.approx(track.estimate.values_of(kept.parameters), abs=0.01)


def test_without_two_proven_robots_the_hypotheses_replace_the_track_and_its_verdicts():
    checkpoint, keys = team(PROVEN, DUE, DUE, has_world=False)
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


def test_a_team_that_needs_no_challenge_does_not_keep_another_from_it(monkeypatch):
    checkpoint, (r1, r2, r3) = team(PROVEN, PROVEN, DUE)
    tracks = tuple(checkpoint.tracks[0].without(keys) for keys in ([r3], [r1, r2]))
    monkeypatch.setattr(challenges, "challenge", lambda *_, **__: None)
    after = run_challenges(replace(checkpoint, tracks=tracks), set(), Step.at(tracked_team()[1], 10.0), Failures())
    assert after.robots[r3].trial == Trial(5.0, 5.0)


@pytest.mark.parametrize("seed", range(3))
def test_a_large_team_is_challenged_around_a_robot_that_is_due(seed):
    keys = [SegmentKey(f"r{k:02}", 0, 0.0) for k in range(30)]
    row = Component({key: PoseSequence(0, np.array([[k, 0.0, 0.0]])) for k, key in enumerate(keys)})
    assert set(choose_robots(row, keys[-1:], seed)) == set(keys[-8:])
