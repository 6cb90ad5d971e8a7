"""Radios that measure only anchors, in the closed loops for Python."""

from dataclasses import replace
from math import dist

import pytest

import dgorl
from dgorl import ClosedLoop, Configuration, ConfigurationError, Person, PowerLoss, SimulatedLocalization, se2
from tests.unit.simulation.test_loops import ranges_in, run

STARTS = {"r1": (0.0, 0.0, 0.0), "r2": (0.0, 3.0, 0.0)}
ANCHORS = {"a1": (-6.0, 0.0), "a2": (8.0, -5.0), "a3": (8.0, 8.0), "a4": (-4.0, 8.0)}
SITE = Configuration(beacons=ANCHORS, odometry={"default": "differential"})
LOOP = ClosedLoop(STARTS, SITE, anchors_only=True)


def all_ranges(loop, steps=4):
    return [m for *_, measured in run(loop, steps) for m in ranges_in(measured)]


def links_of(*names):
    return {(name, anchor) for name in names for anchor in ANCHORS}


def test_the_option_removes_the_ranges_between_robots_and_changes_no_other():
    antennas = {"r1": {"front": (0.5, 0.0, 0.0), "rear": (-0.5, 0.0, 0.0)}}
    loop = ClosedLoop(STARTS, Configuration(beacons=ANCHORS, antennas=antennas), anchors_only=True)
    assert {(m.robot, m.peer) for m in all_ranges(loop)} == links_of("r1", "r2")
    assert all_ranges(loop) == [m for m in all_ranges(replace(loop, anchors_only=False)) if m.peer in ANCHORS]


def test_a_dead_robot_whose_radio_answers_has_no_range():
    loop = replace(LOOP, troubles=[PowerLoss("r1", 0.0, radio_answers=True)])
    assert {(m.robot, m.peer) for m in all_ranges(loop)} == links_of("r2")


@pytest.mark.parametrize("on_helmet", [False, True])
def test_a_person_measures_the_anchors_until_the_tag_is_silent(on_helmet):
    bob = Person([(2.0, 0.0)], on_helmet=on_helmet, silent_after=0.25)
    ranges = all_ranges(replace(LOOP, people={"bob": bob}, ideal_radios=True, range_sigma=1e-6))
    assert {(m.robot, m.peer) for m in ranges} == links_of("r1", "r2", "bob")
    own = [m for m in ranges if m.robot == "bob"]
    assert max(m.stamp for m in own) == 0.2
    behind_the_body = {m.peer for m in own if m.range > dist((2.0, 0.0), ANCHORS[m.peer]) + 1e-3}
    assert behind_the_body == (set() if on_helmet else {"a1"})


@pytest.mark.long
def test_robots_locate_each_other_and_a_person_through_the_anchors():
    loop = replace(LOOP, people={"bob": Person([(3.0, -2.0)], on_helmet=True)}, known_starts=True)
    *_, last = loop.run(lambda _: (0.3, 0.1), 11.0)
    estimate = last.estimates["r1"]
    for name in ("r2", "bob"):
        assert dist(estimate[name].pose[:2], se2.between(last.truth["r1"], last.truth[name])[:2]) < 1.0
        assert name not in estimate.fresh or not estimate.fresh[name].ranges


@pytest.mark.parametrize("perfect", [False, True])
@pytest.mark.parametrize("anchors_only", [False, True])
def test_another_simulator_gets_poses_without_ranges_between_robots(perfect, anchors_only):
    team = SimulatedLocalization(STARTS, SITE, known_starts=True, perfect=perfect, anchors_only=anchors_only)
    *_, estimates = (team.step(STARTS) for _ in range(20))
    assert any(each.ranges for name, each in estimates["r1"].fresh.items() if name == "r2") != anchors_only
    assert estimates["r1"]["r2"].pose == pytest.approx(STARTS["r2"], abs=1e-9 if perfect else 0.7)


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: replace(LOOP, anchors_only="yes"), "anchors_only must be True or False"),
        (lambda: ClosedLoop(STARTS, anchors_only=True), "no range at all.*beacons="),
        (lambda: replace(LOOP, configuration=Configuration(beacons={"a1": None})), "no surveyed anchor"),
        (lambda: SimulatedLocalization(STARTS, anchors_only=True), "no range at all"),
        (lambda: next(dgorl.run_live(replace(LOOP, people={"bob": Person([(2, 0)])}), dgorl.Guard)), "people out"),
    ],
)
def test_an_unusable_option_is_refused(make, message):
    with pytest.raises(ConfigurationError, match=message):
        make()
