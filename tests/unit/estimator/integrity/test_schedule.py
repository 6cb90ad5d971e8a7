"""Verifications come at growing intervals until a robot is confirmed, and again after a doubt."""

from dgorl.estimator.integrity.life_cycle.schedule import VerificationSchedule

PASSED = VerificationSchedule(35.0, 35.0)


def verification_times(schedule, is_tested=True):
    times = []
    for now in range(5, 200, 5):
        schedule = schedule.after_interval(is_tested=is_tested, is_mismatch=False)
        if schedule.is_due:
            times.append(now)
            schedule = schedule.after_passing()
    return times


def test_the_intervals_grow_until_the_schedule_is_passed():
    assert verification_times(VerificationSchedule()) == [5, 15, 35]


def test_a_schedule_is_passed_once_a_verification_has_had_only_newer_data():
    assert [VerificationSchedule(40.0, passed_s).is_passed for passed_s in (25.0, 30.0)] == [False, True]


def test_neither_a_passed_nor_an_untested_schedule_brings_a_verification():
    assert verification_times(PASSED) == []
    assert verification_times(VerificationSchedule(), is_tested=False) == []


def test_a_doubt_brings_a_verification_at_once_and_restarts_the_schedule():
    schedule = PASSED.after_doubt()
    assert schedule == VerificationSchedule(5.0, 0.0, 0.0)
    assert schedule.is_due
    assert verification_times(schedule.after_passing()) == [10, 30]


def test_only_an_unbroken_mismatch_gives_up_the_solution():
    schedule = PASSED
    for _ in range(6):
        assert not schedule.is_given_up
        schedule = schedule.after_passing().after_interval(is_tested=False, is_mismatch=True).after_doubt()
    assert schedule.is_given_up
    assert schedule.after_interval(is_tested=True, is_mismatch=False).mismatch_s == 0.0


def test_a_newcomer_starts_without_credit_or_blame():
    assert VerificationSchedule() == VerificationSchedule(tested_s=0.0, passed_s=0.0, mismatch_s=0.0)
