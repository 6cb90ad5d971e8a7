"""Challenges come at growing intervals until a robot is proven, and again after a doubt."""

from __future__ import annotations

import pytest

from dgorl.estimator.challenges.schedule import PROVEN, Signs, Trust

TESTED = Signs(is_tested=True)


def challenge_times(trust, signs):
    times = []
    for now in range(5, 200, 5):
        trust = trust.after_tracking(signs)
        if trust.is_due:
            times.append(now)
            trust = trust.after_passing()
    return times


def test_the_intervals_grow_until_the_robot_is_proven():
    assert challenge_times(Trust(), TESTED) == [5, 15, 35]


def test_neither_a_proven_nor_an_untested_robot_is_challenged():
    assert challenge_times(PROVEN, TESTED) == []
    assert challenge_times(Trust(), Signs()) == []


@pytest.mark.parametrize("signs", [Signs(is_doubted=True), Signs(is_mismatch=True)])
def test_a_doubt_brings_a_challenge_at_once_and_restarts_the_schedule(signs):
    trust = PROVEN.after_tracking(signs)
    assert trust.is_due
    assert challenge_times(trust.after_passing(), TESTED) == [10, 30]


def test_only_an_unbroken_mismatch_gives_up_the_solution():
    trust = PROVEN
    for _ in range(6):
        assert not trust.is_given_up
        trust = trust.after_passing().after_tracking(Signs(is_mismatch=True))
    assert trust.is_given_up
    assert not trust.after_tracking(TESTED).is_given_up


def test_a_newcomer_starts_without_credit_or_blame():
    assert Trust() == Trust(tested_s=0.0, passed_s=0.0, mismatch_s=0.0)
