"""No robot drives far with a wrong pose, and the manual's rescue always works. A benchmark runs many more sequences."""

import pytest

from tests.support.hazards.run import run_script
from tests.support.hazards.script import Event, Kind, Script, draw_script

pytestmark = pytest.mark.long


def assert_is_safe(script, folder):
    outcome = run_script(script, folder)
    assert outcome.driven_m > 10.0
    assert [each for each in outcome.violations if each.is_visible] == []
    assert outcome.collisions == []
    assert outcome.failed_rescues == []
    return outcome


@pytest.mark.parametrize("seed", [1, 6, 9])
def test_a_random_sequence_has_no_hazard(tmp_path, seed):
    assert_is_safe(draw_script(seed), tmp_path)


@pytest.mark.parametrize(
    ("kind", "robot"), [(Kind.WRONG_CLICK, "r2"), (Kind.LOCALIZER_JUMPS, "r1"), (Kind.TURNED_REPORTED, "r2")]
)
def test_a_robot_stops_and_is_rescued(tmp_path, kind, robot):
    script = Script(seed=2, robots=2, anchors=0, events=(Event(25.0, kind, robot),))
    assert assert_is_safe(script, tmp_path).rescues


def test_a_rescue_outlasts_a_merge_of_the_path_before_it(tmp_path):
    """The search finds the carried robot's old segment in the second in which the operator sets its new pose."""
    assert assert_is_safe(draw_script(1064), tmp_path).rescues
