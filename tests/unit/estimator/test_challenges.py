"""Which robots are challenged, and what follows if their solution loses."""

from dataclasses import replace
from functools import cache

import pytest

from dgorl import Status
from dgorl.errors import Undetermined
from dgorl.estimator import search
from dgorl.estimator.challenges import run
from dgorl.estimator.challenges.outcome import apply_contradiction
from dgorl.estimator.challenges.schedule import PROVEN, Trust
from dgorl.estimator.expansion.challenge import Contradiction
from dgorl.estimator.expansion.hypotheses import Hypothesis, HypothesisSet
from dgorl.estimator.health.state import Condition, Health, HealthState
from dgorl.estimator.recovery import Failures
from dgorl.estimator.sensors.accidents import Accident
from tests.support.driven import estimates_of, localizers
from tests.support.errands import circles, errand_log, rest


@cache
def merged(parked_s=0):
    """Return a checkpoint of three tracked robots, its view, and their keys."""
    log = errand_log([[circles(k, 31), rest(parked_s)] for k in range(3)])
    team, _ = localizers(log)
    for measurement in log.measurements:
        team.add(measurement)
    team.update(31.0 + parked_s)
    (track,) = team.checkpoint.tracks
    return team.checkpoint, team.checkpoint.applied_to(team.history.view), track.members


def contradiction_of(track, displaced):
    best = Hypothesis(track.component, 0.0, 1.0, track.component, 0.0)
    return Contradiction(HypothesisSet(0, tuple((key,) for key in track.members), (best,)), frozenset(displaced))


def survivors(monkeypatch, trust, parked_s=0, **changes):
    """Return the robots that stay tracked if every challenge displaces all of them. Only r3 has the given trust."""
    checkpoint, view, keys = merged(parked_s)
    monkeypatch.setattr(run, "challenge", lambda *_, **__: contradiction_of(checkpoint.tracks[0], keys))
    before = replace(checkpoint, trust=dict(zip(keys, (PROVEN, PROVEN, trust), strict=True)), **changes)
    after = run.run_challenges(before, view, Failures())
    assert after.trust.keys() == after.tracked
    return sorted(key.robot for key in after.tracked)


def test_a_newcomer_is_challenged_and_cannot_take_the_proven_robots_with_it(monkeypatch):
    assert survivors(monkeypatch, PROVEN) == ["r1", "r2", "r3"]
    assert survivors(monkeypatch, Trust()) == ["r1", "r2"]


def test_time_without_motion_brings_no_challenge(monkeypatch):
    assert survivors(monkeypatch, Trust(), parked_s=10) == ["r1", "r2", "r3"]


@pytest.mark.parametrize("doubt", ["health", "accidents"])
def test_a_doubt_of_the_tracker_exposes_a_proven_robot(monkeypatch, doubt):
    key = merged()[2][2]
    doubts = {
        "health": Health({key: Condition(HealthState.SUSPECTED, 28.0)}),
        "accidents": {"r3": (Accident(26.0, 28.0, True, 0.05, 0.1, 0.0),)},
    }
    assert survivors(monkeypatch, PROVEN, **{doubt: doubts[doubt]}) == ["r1", "r2"]


def test_proven_robots_keep_their_calibration_if_a_newcomer_is_displaced():
    checkpoint, _, keys = merged()
    (track,) = checkpoint.tracks
    after = apply_contradiction(checkpoint, track, contradiction_of(track, keys[1:]), set(keys[:2]))
    assert after.displaced == {keys[2]}
    kept = after.tracks[0].estimate
    assert {"range_bias", "speed_scale"} <= {each.name for each in kept.parameters}
    assert kept.values == pytest.approx(track.estimate.values_of(kept.parameters), abs=0.01)


def test_without_two_proven_robots_the_hypotheses_replace_the_track():
    checkpoint, _, keys = merged()
    found = contradiction_of(checkpoint.tracks[0], keys[2:])
    after = apply_contradiction(checkpoint, checkpoint.tracks[0], found, set(keys[:1]))
    assert not after.tracks
    assert after.hypothesis_sets == (found.hypothesis_set,)


def test_a_pair_whose_merge_the_tracker_refuses_is_not_located(monkeypatch):
    def refuse(*_):
        raise Undetermined("the replay does not fit")

    monkeypatch.setattr(search, "hand_over", refuse)
    for estimate in estimates_of(errand_log([[circles(k, 32)] for k in range(3)]), [17.0, 22.0, 27.0, 32.0]):
        assert all(peer.status is Status.AMBIGUOUS and peer.hypotheses for peer in estimate.peers.values())
