"""A faulty robot is identified, no other robot is blamed, and the others keep their accuracy."""

from __future__ import annotations

from dataclasses import replace

import pytest

from dgorl import Range
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.support import faulty_robot
from tests.support.driven import estimates_of, random_walk_log

pytestmark = pytest.mark.long

TEAM = Scenario(robots=5, area=25.0, steps=240, sensors=("range",))


def assert_harmless(result):
    assert result.false_alarms == ()
    assert result.ratio <= 1.5
    assert result.located >= 0.99 * result.located_without


def test_faulty_robot_is_identified_and_does_not_degrade_the_others():
    result = faulty_robot.trial(1, TEAM, 60.0, "faulty", "known")
    assert_harmless(result)
    assert result.detection_delay <= 2.0


def test_ranges_that_become_too_long_in_one_direction_are_harmless():
    """The other direction still locates the robot, so it need not be excluded."""
    assert_harmless(faulty_robot.trial(1, TEAM, 60.0, "both", "known"))


def test_ranges_that_were_always_too_long_in_one_direction_do_limited_harm():
    """They look like unequal crystals, so half of the error remains in both directions."""
    result = faulty_robot.trial(1, replace(TEAM, steps=120), 0.0, "both", "unknown")
    assert_harmless(result)
    assert result.detection_delay <= 30.0


def test_a_robot_with_faulty_ranges_from_the_start_is_excluded_alone():
    result = faulty_robot.trial(4, replace(TEAM, steps=160), 0.0, "faulty", "unknown")
    assert_harmless(result)
    assert result.detection_delay <= 30.0


def test_others_are_located_without_a_robot_that_reports_faulty_ranges_from_the_start():
    """Only the faulty robot measures its links. It distorts every hypothesis, but no other robot is blamed.

    The search merges it 5 m off, and the replay refuses that. The new search adds 10 s to the 20 s of an exclusion.
    """
    result = faulty_robot.trial(3, replace(TEAM, steps=160), 0.0, "faulty", "unknown")
    assert_harmless(result)
    assert result.detection_delay <= 30.0
    assert result.ratio <= 1.1


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "initial", "since"), [(0, "known", 0.0), (2, "unknown", 60.0), (3, "unknown", 0.0)])
def test_faulty_robot_is_identified_for_any_onset_and_initialization(seed, initial, since):
    result = faulty_robot.trial(seed, TEAM, since, "faulty", initial)
    assert_harmless(result)
    assert result.detection_delay <= 40.0


@pytest.mark.parametrize("reporter", ["faulty", "both"])
def test_injected_fault_affects_only_the_faulty_robots_measurements(reporter):
    """This checks the test setup: the fault must exist, and the other robots must stay fault-free."""
    log = simulate(Scenario(robots=3, area=20.0, steps=20, sensors=("range",)))
    before = [m for m in log.measurements if isinstance(m, Range)]
    after = [m for m in faulty_robot.with_range_bias(log, 5.0, reporter).measurements if isinstance(m, Range)]
    assert len(before) == len(after)
    for original, reported in zip(before, after, strict=True):
        assert {original.robot, original.peer} == {reported.robot, reported.peer}
        bias = faulty_robot.RANGE_BIAS_M if reported.robot == "r3" and reported.stamp > 5.0 else 0.0
        assert reported.range - original.range == pytest.approx(bias)
    reporters = {m.robot for m in after if "r3" in (m.robot, m.peer)}
    assert reporters == ({"r3"} if reporter == "faulty" else {"r1", "r2", "r3"})


def test_single_nlos_link_is_not_reported_as_a_faulty_robot() -> None:
    """The biased link holds all ranges that r1, or any other robot, measures to r2."""
    log = random_walk_log([(0, 0), (9, 0), (0, 9), (9, 9), (4, 4)], 50.0)
    ranges = [m for m in log.measurements if isinstance(m, Range)]
    repeated = [replace(m, stamp=m.stamp - 0.01 * k) for m in ranges for k in range(3)]
    obstructed = (replace(m, range=m.range + 4.0) if m.peer == "r2" and m.stamp > 30.0 else m for m in repeated)
    log = replace(log, measurements=(*(m for m in log.measurements if not isinstance(m, Range)), *obstructed))
    assert not any("inconsistent" in peer.reason for e in estimates_of(log, [36.0, 41.0, 46.0]) for peer in e.values())
