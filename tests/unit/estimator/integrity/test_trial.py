"""Challenges come at growing intervals until a robot has passed its trial, and again after a doubt."""

from dgorl.estimator.integrity.life_cycle.trial import Trial

PASSED = Trial(35.0, 35.0)


def challenge_times(trial, is_tested=True):
    times = []
    for now in range(5, 200, 5):
        trial = trial.after_interval(is_tested=is_tested, is_mismatch=False)
        if trial.is_due:
            times.append(now)
            trial = trial.after_passing()
    return times


def test_the_intervals_grow_until_the_trial_is_passed():
    assert challenge_times(Trial()) == [5, 15, 35]


def test_a_trial_is_passed_once_a_challenge_has_had_only_newer_data():
    assert [Trial(40.0, passed_s).is_passed for passed_s in (25.0, 30.0)] == [False, True]


def test_neither_a_passed_nor_an_untested_trial_brings_a_challenge():
    assert challenge_times(PASSED) == []
    assert challenge_times(Trial(), is_tested=False) == []


def test_a_doubt_brings_a_challenge_at_once_and_restarts_the_schedule():
    trial = PASSED.after_doubt()
    assert trial == Trial(5.0, 0.0, 0.0)
    assert trial.is_due
    assert challenge_times(trial.after_passing()) == [10, 30]


def test_only_an_unbroken_mismatch_gives_up_the_solution():
    trial = PASSED
    for _ in range(6):
        assert not trial.is_given_up
        trial = trial.after_passing().after_interval(is_tested=False, is_mismatch=True).after_doubt()
    assert trial.is_given_up
    assert trial.after_interval(is_tested=True, is_mismatch=False).mismatch_s == 0.0


def test_a_newcomer_starts_without_credit_or_blame():
    assert Trial() == Trial(tested_s=0.0, passed_s=0.0, mismatch_s=0.0)
