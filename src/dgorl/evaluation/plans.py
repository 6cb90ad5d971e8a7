"""Compares the setups of a floor, from no radios to many anchors, and finds the least that suffices."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from dgorl.evaluation.floor import FloorAssessment
from dgorl.evaluation.trials import OnUpdate, assess_team
from dgorl.io.text import counted
from dgorl.occupancy.margin import LEAST_MARGIN
from dgorl.simulation.floors.floor import Floor
from dgorl.simulation.floors.team import SteeredTeam
from dgorl.simulation.scenario import Scenario

ANCHOR_COUNTS = (4, 8, 16)
SETUP_COUNT = 2 + len(ANCHOR_COUNTS)
MOST_STOPPED_SHARE = 0.05
"""A setup does not suffice if its robots lack a permit for more of the time."""
LEAST_VISITED_SHARE = 0.5
"""A run that visits less of the floor says little about the rest."""
LEAST_DRIVEN_M = 200.0
"""Robots without radios touch a wall only three or four times in this distance, so a shorter drive shows little."""


@dataclass(frozen=True)
class Plan:
    """The assessments of the ``setups``, from the least to the most, and the ``anchors`` of the largest by name."""

    setups: Sequence[FloorAssessment]
    anchors: Mapping[str, Sequence[float]]
    has_goals: bool = False
    """Whether the user has chosen where the robots drive, so that the rest of the floor does not matter."""

    @property
    def least_sufficient(self) -> int | None:
        """The index of the least setup that suffices."""
        return next((k for k, each in enumerate(self.setups) if not list_shortfalls(each)), None)

    @property
    def chosen(self) -> int:
        """The index of the least setup that suffices, or else that of the largest."""
        return len(self.setups) - 1 if self.least_sufficient is None else self.least_sufficient

    @property
    def chosen_anchors(self) -> dict[str, list[float]]:
        """The anchors of the chosen setup. If that needs none, these are the fewest that were tried."""
        driving = self.setups[self.chosen].driving
        assert driving is not None
        count = len(driving.anchors) or ANCHOR_COUNTS[0]
        return {name: list(position) for name, position in list(self.anchors.items())[:count]}

    @property
    def doubt(self) -> str | None:
        """Why the drive was too short for a conclusion, as a clause, or None."""
        driving = self.setups[self.chosen].driving
        assert driving is not None
        if driving.driven_m < LEAST_DRIVEN_M:
            return f"the robots have driven only {driving.driven_m:.0f} m"
        if not self.has_goals and driving.visited_share < LEAST_VISITED_SHARE:
            return f"the robots have visited only {100 * driving.visited_share:.0f} % of the floor"
        return None

    def summarize(self) -> dict[str, Any]:
        """Return the content of plan.json."""
        setups: list[dict[str, Any]] = [
            each.summarize() | {"suffices": not list_shortfalls(each)} for each in self.setups
        ]
        is_proven = self.least_sufficient is not None and self.doubt is None
        return {
            "least_sufficient": setups[self.chosen]["driving"]["setup"] if is_proven else None,
            "setups": setups,
            "anchors": {name: list(position) for name, position in self.anchors.items()},
            "doubt": self.doubt,
        }


def compare_setups(scenario: Scenario, floor: Floor, on_update: OnUpdate) -> Plan:
    """Drive the same errands in each setup. ``scenario`` and ``floor`` are those with the most anchors."""
    bare = floor.with_first_anchors(0)
    teams = [
        SteeredTeam(scenario, bare, have_radios=False),
        SteeredTeam(replace(scenario, fixes=(*scenario.fixes, "map")), bare),
        *(SteeredTeam(scenario, floor.with_first_anchors(count)) for count in ANCHOR_COUNTS),
    ]
    setups = []
    while teams:  # A team that has driven holds all its measurements.
        setups.append(assess_team(teams.pop(0), on_update))
    height = [scenario.anchor_height] if scenario.anchor_height else []
    anchors = {name: [*position, *height] for name, position in floor.anchors.items()}
    return Plan(setups, anchors, has_goals=bool(scenario.goals))


def list_shortfalls(floor: FloorAssessment) -> list[str]:
    """Return the reasons for which a setup does not suffice, as clauses."""
    driving = floor.driving
    assert driving is not None
    shortfalls = []
    if count := len(floor.passages):
        shortfalls.append(f"{counted(count, 'passage')} {'remain' if count > 1 else 'remains'} too narrow")
    if driving.contacts:
        shortfalls.append(f"the robots had {counted(len(driving.contacts), 'wall contact')}")
    if not driving.driven_m:
        shortfalls.append("no robot drove by its estimate")
    elif driving.without_permit_share > MOST_STOPPED_SHARE:
        shortfalls.append(f"the robots had no permit for {100 * driving.without_permit_share:.0f} % of the time")
    return shortfalls


def describe_plan(plan: Plan) -> Iterator[str]:
    """Yield the conclusion in sentences."""
    chosen = plan.setups[plan.chosen]
    assert chosen.driving is not None
    setup = chosen.driving.setup
    if plan.least_sufficient is None:
        yield f"No setup suffices. With {setup}, {', and '.join(list_shortfalls(chosen))}."
        if chosen.passages:
            yield "Widen these passages, keep the robots out of them, or accept slow contacts there."
    else:
        yield f"The least setup that suffices has {setup}."
        yield f"No robot touched a wall, and each passage on their way had a margin of at least {LEAST_MARGIN:g}."
        for larger in plan.setups[plan.chosen + 1 :]:
            if larger.driving is not None and (shortfalls := list_shortfalls(larger)):
                yield f"But with {larger.driving.setup}, {', and '.join(shortfalls)}, so try other seeds."
    if plan.doubt is not None:
        yield f"Do not rely on this: {plan.doubt}, so simulate more --minutes."
    yield "Run the plan with three values of --seed, and choose a setup that suffices in all of them."
