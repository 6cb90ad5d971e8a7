"""A saved state keeps only what still holds under the settings and the keys of the next run."""

from dataclasses import replace

import pytest

from dgorl import Fix
from dgorl.estimator.saved.state import SavedComponent, SavedMember, SavedState
from dgorl.protocol.journal.carry_over import carry_over
from dgorl.protocol.journal.schema import Run

LEFT, RIGHT, MOVED = [1.0, 2.0, 0.5], [4.0, 2.0, 0.5], [6.0, 2.0, 0.5]
COMPONENT = SavedComponent((SavedMember("r1", 1, (1.0, 2.0, 0.5), 50.0),), (1.0, 0.0, 0.0, 1.0, 0.0, 1.0), True)
CALIBRATION = {robot: {"speed_scale": (0.9, 1e-4)} for robot in ("r1", "r2")}
STATE = SavedState(50.0, 0.0, (COMPONENT,), CALIBRATION, (("r1", "r2", 3),), has_fixes=True)
RUN = Run({"docks": {"left": LEFT, "right": RIGHT}}, (), ("r1", "r2"), 1, state=STATE, keys={"r1": "a", "r2": "b"})


@pytest.mark.parametrize(
    ("settings", "has_world"),
    [
        ({"docks": {"left": LEFT, "right": RIGHT, "new": MOVED}}, True),
        ({"docks": {"left": LEFT}}, True),
        ({"docks": {"west": LEFT, "east": RIGHT}}, True),
        ({"docks": {"left": MOVED, "right": RIGHT}}, False),
        ({"docks": {"left": RIGHT, "right": LEFT}}, False),
        ({"docks": {"west": MOVED}}, False),
        ({"gnss_antennas": {"r1": [0.5, 0.0]}}, False),
    ],
)
def test_only_a_new_survey_discards_the_world(settings, has_world):
    state = carry_over(RUN, replace(RUN, settings=RUN.settings | settings))
    assert [each.has_world for each in state.components] == [has_world]
    assert (state.outdated is None) == has_world


def test_the_fixes_of_a_dock_count_again_once_it_is_moved_back():
    fix = Fix("r1", 60.0, *LEFT)
    moved = replace(RUN, settings={"docks": {"left": MOVED}})
    state = carry_over(RUN, moved)
    assert fix in state.outdated
    assert fix not in carry_over(replace(moved, state=state), RUN).outdated


def test_a_new_key_discards_only_the_calibration_of_its_robot():
    state = carry_over(RUN, replace(RUN, keys={"r1": "a", "r2": "c"}))
    assert state == replace(STATE, calibration={"r1": CALIBRATION["r1"]})


def test_a_journal_without_keys_keeps_the_calibration():
    assert carry_over(replace(RUN, keys={}), RUN) == STATE
