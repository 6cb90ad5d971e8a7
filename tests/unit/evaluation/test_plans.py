"""A plan pools its rounds, recommends a setup, and says what remains."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Range, Scenario
from dgorl.occupancy.files import MAP_FILE, write_map
from dgorl.occupancy.grid import OCCUPIED, OccupancyMap
from dgorl.simulation.floors.driver import Contact
from dgorl.simulation.floors.floor import Floor
from dgorl.tools.evaluation import plans
from dgorl.tools.evaluation.driving import Driving, group_contacts
from dgorl.tools.evaluation.floor import assess_floor
from dgorl.tools.evaluation.passages import Passage
from dgorl.tools.evaluation.plan_report import describe_plan, tabulate_plan
from dgorl.tools.evaluation.plans import Cure, Plan, compare_setups, make_teams
from dgorl.tools.evaluation.pooling import find_recurring_passages
from dgorl.tools.evaluation.recommendation import Recommendation
from tests.unit.evaluation.test_floor import SITE, record

ANCHORS = {f"a{k}": (float(k), 0.0) for k in range(1, 17)}
FAULTS = {
    "touched": {"contacts": [Contact("r1", 1.0, 12.0, 4.7, 0.15)]},
    "stopped": {"without_permit_share": 0.3},
    "lost": {"driven_m": 0.0},
}


def plan_of(*faults, driven_m=300.0, visited_share=0.9, has_goals=False, recommended=0, is_stable=True):
    setups = []
    for count, fault in zip((4, 8, 16), faults, strict=True):
        driving = Driving(
            f"{count} anchors", driven_m, [], 0.0, 0.0, visited_share, np.zeros((1, 3)), np.zeros((count, 2)), [0.1]
        )
        floor = assess_floor(record({"r1": 0.0}, 0.2 if fault == "narrow" else 0.05), SITE, ())
        setups.append(replace(floor, driving=replace(driving, **FAULTS.get(fault, {}))))
    return Plan(setups, ANCHORS, Recommendation(recommended, 2, (0, 1, 2), is_stable), has_goals)


def floor_in_room(folder, side_m, seed=0):
    cells = np.pad(np.zeros((10 * side_m, 10 * side_m), np.uint8), 1, constant_values=OCCUPIED)
    write_map(OccupancyMap.from_cells(cells, 0.1, (0.0, 0.0, 0.0)), folder)
    team = {"robots": 2, "sensors": ("range",), "odometry_type": "differential", "fixes": ("docks",)}
    scenario = Scenario(floor=folder / MAP_FILE, anchors=16, goals=[(1, 1), (3, 3)], steps=4, seed=seed, **team)
    return scenario, Floor(scenario)


@pytest.mark.parametrize("fault", ["narrow", *FAULTS])
def test_the_least_setup_without_a_fault_suffices(fault):
    assert plan_of(fault, None, None, recommended=1).summarize()["least_sufficient"] == "8 anchors"


@pytest.mark.parametrize("is_stable", [False, True])
def test_a_plan_ends_with_a_recommendation_although_no_setup_suffices(is_stable):
    plan = plan_of("touched", "narrow", "narrow", recommended=1, is_stable=is_stable)
    summary = plan.summarize()
    assert (summary["least_sufficient"], summary["recommended_anchors"], summary["stable"]) == (None, 8, is_stable)
    assert list(plan.chosen_anchors) == list(ANCHORS)[:8]
    *sentences, last = describe_plan(plan)
    assert "8 anchors" in last
    assert any("--rounds" in each for each in sentences) != is_stable


@pytest.mark.parametrize(
    ("larger", "anchors"), [((None, None), 8), (("narrow", None), 16), (("narrow", "narrow"), None)]
)
def test_a_remaining_passage_gets_the_least_cures(larger, anchors):
    plan = plan_of("narrow", *larger)
    (passage,) = plan.summarize()["remaining_passages"]
    assert passage["cure"]["anchors"] == anchors
    margins = [(passage["gap_m"] + (passage["cure"]["widen_m"] - less) / 2) / 0.2 for less in (0.051, -1e-9)]
    assert margins[0] < 2.5 <= margins[1]
    assert (f"{anchors} anchors" in tabulate_plan(plan)[1].rows[0][-1]) == (anchors is not None)


def test_a_setup_that_never_used_a_passage_does_not_cure_it():
    assert plan_of(None, None, None).find_cure(Passage(3.0, 1.0, 0.1, 0.1, 0.1, 1.0)) == Cure(0.3, None)


def test_a_passage_counts_if_it_was_narrow_in_half_of_the_rounds_that_used_it():
    narrow, wide, worse = (assess_floor(record({"r1": 0.0}, sigma), SITE, ()) for sigma in (0.2, 0.05, 0.4))
    elsewhere = replace(wide, positions=wide.positions + 3.0)
    assert find_recurring_passages([narrow, wide, wide]) == []
    assert find_recurring_passages([narrow, wide, elsewhere, elsewhere]) == narrow.passages
    assert find_recurring_passages([worse, narrow, narrow]) == narrow.passages


@pytest.mark.long
def test_a_small_room_is_offered_only_the_anchors_that_keep_apart(tmp_path):
    assert [len(team.floor.anchors) for team in make_teams(*floor_in_room(tmp_path, 7))] == [0, 0, 4, 8]


@pytest.mark.long
def test_a_stop_counts_as_the_route_that_it_costs(tmp_path):
    scenario, floor = floor_in_room(tmp_path, 7)
    team = make_teams(scenario, floor)[-1]
    first, second = team.drives.values()
    first.driven_m = 90.0
    first.limited_m = 5.0
    second.without_permit_s = 10.0 / scenario.speed
    assert team.score(team.to_log().truth).restricted_shares == [pytest.approx(0.15)]


@pytest.mark.long
@pytest.mark.parametrize(("excess", "rounds"), [(0.0, 3), (0.02, 6)])
def test_only_a_close_comparison_drives_further_rounds(tmp_path, monkeypatch, excess, rounds):
    seeds = []

    def assess_team(team, _):
        driving = team.score(team.to_log().truth)
        seeds.append(team.scenario.seed)
        close = excess * (0.8 + 0.3 * (team.scenario.seed % 2))
        share = {"no radios": 0.0, "8 anchors": close, "16 anchors": 0.0}.get(driving.setup, 0.3)
        floor = assess_floor(record({"r1": 0.0}, 0.05), SITE, ())
        return replace(floor, driving=replace(driving, driven_m=100.0, restricted_shares=[share]))

    monkeypatch.setattr(plans, "assess_team", assess_team)
    summary = compare_setups(*floor_in_room(tmp_path, 15, seed=2), 6).summarize()
    drivings = [each["driving"] for each in summary["setups"]]
    assert [each["rounds"] for each in drivings] == [3, 3, 3, rounds, rounds]
    assert drivings[-1]["driven_m"] == 100.0 * rounds
    assert (summary["recommended_anchors"], summary["stable"]) == (8, rounds == 3)
    assert sorted(set(seeds)) == list(range(2000, 2000 + rounds))


@pytest.mark.parametrize(
    ("drive", "doubt"),
    [
        ({"driven_m": 100.0, "has_goals": True}, "the robots have driven only 100 m"),
        ({"visited_share": 0.2}, "the robots have visited only 20 % of the floor"),
        ({"visited_share": 0.2, "has_goals": True}, None),
    ],
)
def test_a_drive_that_is_too_short_approves_no_setup(drive, doubt):
    plan = plan_of(None, None, None, **drive)
    summary = plan.summarize()
    assert (summary["least_sufficient"], summary["doubt"]) == (None if doubt else "4 anchors", doubt)
    assert (f"Do not rely on this: {doubt}" in " ".join(describe_plan(plan))) == bool(doubt)


def test_contacts_at_one_door_are_one_place():
    contacts = [{"x": x, "y": 5.0} for x in (3.0, 12.0, 12.4, 11.9)]
    assert group_contacts(contacts) == [(12.0, 5.0, 3), (3.0, 5.0, 1)]


@pytest.mark.parametrize(("recommended", "is_warned"), [(1, False), (2, True)])
def test_the_last_line_says_when_common_boards_serve_too_few_anchors(recommended, is_warned):
    *_, last = describe_plan(plan_of(None, None, None, recommended=recommended))
    assert ("MaUWB" in last) == is_warned


@pytest.mark.long
def test_radios_that_measure_only_anchors_are_never_told_to_buy_a_lidar(tmp_path, monkeypatch):
    def assess_team(team, _):
        peers = {m.peer for m in team.advance(1.0) if isinstance(m, Range)}
        assert peers == team.floor.anchors.keys()
        driving = replace(team.score(team.to_log().truth), driven_m=100.0, restricted_shares=[0.0])
        return replace(assess_floor(record({"r1": 0.0}, 0.05), SITE, ()), driving=driving)

    monkeypatch.setattr(plans, "assess_team", assess_team)
    plan = compare_setups(*floor_in_room(tmp_path, 7), 3, anchors_only=True)
    summary = plan.summarize()
    setups = [(each["driving"]["setup"], each["driving"]["anchors_only"]) for each in summary["setups"]]
    assert setups == [("no radios", False), ("4 anchors", True), ("8 anchors", True)]
    assert (summary["recommended_anchors"], summary["anchors_only"]) == (4, True)
    first, *_, last = describe_plan(plan)
    assert "only anchors" in first
    assert last == "Recommendation: buy 4 anchors."
