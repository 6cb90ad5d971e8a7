"""For any sequence of events, the estimator never raises, is deterministic, and is correct on exact data."""

from math import inf

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.stateful import run_state_machine_as_test

from tests.support.sweeps import slow
from tests.support.team_machine import TeamMachine

pytestmark = pytest.mark.long


@pytest.mark.parametrize(("sequences", "steps"), [(6, 25), *slow((50, 50))])
def test_invariants_hold_for_random_event_sequences(sequences: int, steps: int) -> None:
    run_state_machine_as_test(
        TeamMachine,
        settings=settings(
            max_examples=sequences,
            stateful_step_count=steps,
            deadline=None,
            derandomize=True,
            suppress_health_check=list(HealthCheck),
        ),
    )


@pytest.mark.slow
def test_hypothesis_variance_stays_positive_after_a_long_event_sequence() -> None:
    """Subtracting the last step's noise from a pose that the weak prior holds tighter gives a negative variance."""
    state = TeamMachine()
    state.begin(
        lag=0.0,
        candidates=2,
        sensors=("bearing",),
        window=10.0,
        kind="anything",
        robots=2,
        seed=23052,
        known=False,
        history=30.0,
    )
    state.join(odometry_period=0.5, reports_twists=False)
    state.sensors_stop(seconds=60.0, index=2)
    state.drive(lateness=0.25, seconds=4.0)
    state.compare(seed=38, spacing=7.3)
    state.messages_are_late(delay=70.0, seconds=1.7, index=0)
    state.skip_updates(seconds=12.0)
    state.report_two_epochs(epoch=3, index=1)
    state.start_known(index=1)
    state.clock_jumps(seconds=-5.0, index=2)
    state.skip_updates(seconds=35.0)
    state.clock_jumps(seconds=5.0, index=0)
    state.start_known(index=0)
    state.skip_updates(seconds=6.0)
    state.skip_updates(seconds=35.0)
    state.start_known(index=2)
    state.start_known(index=0)
    state.work_incrementally(ahead=False)
    state.skip_updates(seconds=6.0)
    state.work_incrementally(ahead=True)
    state.clock_jumps(seconds=30.0, index=0)
    state.clock_jumps(seconds=0.3, index=0)
    state.start_known(index=0)
    state.skip_updates(seconds=6.0)
    state.measure_pose(other_index=2, index=2)
    state.sensors_stop(seconds=0.5, index=3)
    state.start_known(index=2)
    state.start_known(index=0)
    state.start_known(index=3)
    state.drive(lateness=0.25, seconds=1.0)
    state.messages_are_late(delay=inf, seconds=0.5, index=2)
    state.measure_pose(other_index=3, index=0)
    state.drive(lateness=0.0, seconds=1.0)
    state.clock_jumps(seconds=-30.0, index=3)
    state.change_odometry_format(odometry_period=0.5, reports_twists=True, index=1)
    state.skip_updates(seconds=12.0)
    state.skip_updates(seconds=6.0)
    state.drive(lateness=0.0, seconds=1.0)
    state.teardown()


def test_a_merge_of_segments_that_have_all_ended_starts_no_track() -> None:
    state = TeamMachine()
    state.begin(
        kind="calm", sensors=("range",), lag=0.3, robots=2, known=False, history=15.0, candidates=2, seed=0, window=5.0
    )
    state.update_often(seconds=0.5, updates=1)
    state.measure_pose(index=0, other_index=1)
    state.work_incrementally(ahead=False)
    state.skip_updates(seconds=6.0)
    state.skip_updates(seconds=12.0)
    state.update_often(seconds=0.5, updates=1)
    state.teardown()
