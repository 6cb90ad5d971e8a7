"""A plan names the least setup that suffices, or says what remains."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl.evaluation.driving import Driving, group_contacts
from dgorl.evaluation.floor import assess_floor
from dgorl.evaluation.plans import Plan, describe_plan
from dgorl.simulation.floors.driver import Contact
from tests.unit.evaluation.test_floor import SITE, record

ANCHORS = {f"a{k}": (float(k), 0.0) for k in range(1, 17)}
FAULTS = {
    "touched": {"contacts": [Contact("r1", 1.0, 12.0, 4.7, 0.15)]},
    "stopped": {"without_permit_share": 0.3},
    "lost": {"driven_m": 0.0},
}


def plan_of(*faults, driven_m=300.0, visited_share=0.9, has_goals=False):
    setups = []
    for count, fault in zip((4, 8, 16), faults, strict=True):
        driving = Driving(
            f"{count} anchors", driven_m, [], 0.0, 0.0, visited_share, np.zeros((1, 3)), np.zeros((count, 2))
        )
        floor = assess_floor(record({"r1": 0.0}, 0.2 if fault == "narrow" else 0.05), SITE, ())
        setups.append(replace(floor, driving=replace(driving, **FAULTS.get(fault, {}))))
    return Plan(setups, ANCHORS, has_goals)


@pytest.mark.parametrize("fault", ["narrow", *FAULTS])
def test_the_least_setup_without_a_fault_is_chosen(fault):
    plan = plan_of(fault, None, None)
    assert plan.summarize()["least_sufficient"] == "8 anchors"
    assert list(plan.chosen_anchors) == list(ANCHORS)[:8]


def test_a_plan_says_what_remains_and_doubts_a_lucky_setup():
    assert next(describe_plan(plan_of("touched", "narrow", "narrow"))) == (
        "No setup suffices. With 16 anchors, 1 passage remains too narrow."
    )
    assert "try other seeds" in " ".join(describe_plan(plan_of(None, "touched", None)))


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
