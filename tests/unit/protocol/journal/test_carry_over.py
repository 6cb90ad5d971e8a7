"""A saved state keeps only what still holds under the settings and the keys of the next run."""

from contextlib import closing
from dataclasses import replace

import pytest

from dgorl import Fix, RelativePose
from dgorl.estimator.pipeline.saved.state import SavedComponent, SavedMember, SavedState
from dgorl.protocol.bundles.keys import Roster
from dgorl.protocol.journal.carry_over import carry_over
from dgorl.protocol.journal.journal import Journal
from dgorl.protocol.journal.schema import Run, connect, facts_of
from tests.support.site_maps import map_of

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


@pytest.mark.parametrize(
    "settings", [{"origin": [48.0, 11.0]}, {"origin_yaw": 0.5}, {"clock": "estimated"}, {"beacons": {"b1": [0.0, 0.0]}}]
)
def test_a_changed_site_discards_the_poses_but_not_the_calibration(settings):
    state = carry_over(RUN, replace(RUN, settings=RUN.settings | settings))
    assert (state.components, state.calibration) == ((), CALIBRATION)
    assert state.has_fixes == ("origin" not in next(iter(settings)))


def test_only_a_new_initial_pose_discards_the_poses():
    started = replace(RUN, starts=(RelativePose("world", "r1", 0.0, 1.0, 2.0, 0.5, (1, 0, 0, 1, 0, 1), prior=True),))
    assert carry_over(RUN, started).components == ()
    assert carry_over(started, started) == carry_over(started, RUN) == STATE


@pytest.mark.parametrize(
    "name",
    [
        "motion",
        "radio",
        "ranging",
        "bearings",
        "priors",
        "calibration",
        "corrections",
        "antennas",
        "devices",
        "odometry",
    ],
)
def test_changed_sensors_discard_the_calibration_and_widen_the_poses(name):
    state = carry_over(RUN, replace(RUN, settings=RUN.settings | {name: {"r1": 1}}))
    assert state == replace(STATE, calibration={}, has_other_sensors=True)


def test_a_robot_that_is_added_or_retired_changes_nothing_for_the_others():
    assert (
        carry_over(RUN, replace(RUN, robots=("r1", "r2", "r3"), settings=RUN.settings | {"devices": {"r3": 1}}))
        == STATE
    )
    distrusted = replace(RUN, state=replace(STATE, distrusted=(("r1", 5.0), ("r2", 6.0))))
    state = carry_over(distrusted, replace(RUN, robots=("r2",)))
    assert (state.members, state.jumps, state.distrusted) == ([], (), (("r2", 6.0),))
    assert state.calibration.keys() == {"r2"}
    assert carry_over(RUN, replace(RUN, robots=("r1",))).jumps == ()


def test_a_new_survey_among_surveyed_beacons_discards_the_poses_and_the_distrust():
    saved = replace(
        RUN, settings=RUN.settings | {"beacons": {"b1": [0, 0]}}, state=replace(STATE, distrusted=(("r1", 5.0),))
    )
    state = carry_over(saved, replace(saved, settings=saved.settings | {"docks": {"left": MOVED}}))
    assert (state.components, state.distrusted) == ((), ())


def test_the_docks_of_all_earlier_surveys_stay_outdated():
    first = replace(RUN, settings={"docks": {"left": MOVED}})
    state = carry_over(
        replace(first, state=carry_over(RUN, first)), replace(RUN, settings={"docks": {"left": [9, 9, 0]}})
    )
    assert set(state.outdated.docks) == {tuple(LEFT), tuple(RIGHT), tuple(MOVED)}


def test_the_poses_of_beacons_are_carried_over():
    beacon = replace(COMPONENT, members=(SavedMember("b1", 0, (1.0, 2.0, 0.0), 50.0),))
    saved = replace(RUN, settings={"beacons": {"b1": None}}, state=replace(STATE, components=(beacon,)))
    assert carry_over(saved, saved).components == (beacon,)


def test_nothing_is_carried_over_without_a_state():
    assert carry_over(None, RUN) is carry_over(replace(RUN, state=None), RUN) is None


def test_a_saved_state_holds_no_map_but_notices_another(path):
    state = replace(STATE, calibration={"": {"obstacle_excess": (0.1, 0.01)}})
    first, second = ({"site_map": map_of((x, 0, x + 1, 8)).as_data()} for x in (3, 5))
    roster = Roster("lab", dict.fromkeys(RUN.robots), insecure=True)
    with closing(Journal.open(path, "r1", roster, settings=first, keep=60.0)) as journal:
        journal.set_state(state)
    with closing(connect(path, "ro")) as database:
        assert first["site_map"]["cells"] not in facts_of(database)["saved"]
    for settings, expected in ((first, state.calibration), (second, {"": {}})):
        with closing(Journal.open(path, "r1", roster, settings=settings, keep=60.0)) as journal:
            assert journal.state.calibration == expected
    with_whole_map = replace(RUN, settings=first, state=state)  # Release 0.10.0 saves that.
    assert carry_over(with_whole_map, with_whole_map).calibration == state.calibration
