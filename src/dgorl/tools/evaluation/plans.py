"""Compares the setups of a floor, from no radios to many anchors, in rounds, until one can be recommended."""

import gc
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import asdict, dataclass, replace
from math import ceil
from typing import Any

import numpy as np

from dgorl.occupancy.margin import LEAST_MARGIN
from dgorl.simulation.floors.anchors import are_apart
from dgorl.simulation.floors.floor import Floor
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.driving import Driving
from dgorl.tools.evaluation.floor import FloorAssessment
from dgorl.tools.evaluation.passages import Passage
from dgorl.tools.evaluation.pooling import are_one_place, has_passed, pool_rounds
from dgorl.tools.evaluation.recommendation import Recommendation, recommend
from dgorl.tools.evaluation.trials import FloorRehearsal, OnUpdate, assess_team, count_updates

ANCHOR_COUNTS = (4, 8, 16)
NO_RADIOS = 0
"""The index of the baseline. Its errors grow without bound, so no drive can recommend it."""
BASELINE_ROUNDS = 3
SEEDS_PER_PLAN = 1000
"""The rounds of a plan have consecutive seeds within a block of this size, so that two plans share none."""
MOST_STOPPED_SHARE = 0.05
"""A setup does not suffice if its robots lack a permit for more of the time."""
LEAST_VISITED_SHARE = 0.5
"""A run that visits less of the floor says little about the rest."""
LEAST_DRIVEN_M = 200.0
"""Robots without radios touch a wall only three or four times in this distance, so a shorter drive shows little."""
WIDENING_STEP_M = 0.05

Watch = Callable[[int, int], AbstractContextManager[OnUpdate]]
"""It gets the number of a round, from 1 on, and its count of updates. The round runs in the context that it returns."""


@dataclass(frozen=True)
class Cure:
    """A passage gets its margin if it is ``widen_m`` wider, or with the number of ``anchors`` of a larger setup."""

    widen_m: float
    anchors: int | None


@dataclass(frozen=True)
class Plan:
    """The pooled assessments of the ``setups``, from the least to the most, and the ``anchors`` of the largest."""

    setups: Sequence[FloorAssessment]
    anchors: Mapping[str, Sequence[float]]
    recommendation: Recommendation
    has_goals: bool = False
    """Whether the user has chosen where the robots drive, so that the rest of the floor does not matter."""

    @property
    def recommended(self) -> FloorAssessment:
        """The smallest setup that is about as good as the best."""
        return self.setups[self.recommendation.setup]

    @property
    def recommended_anchors(self) -> int:
        """The number of anchors to buy. It is zero if one lidar does as well."""
        return len(driving_of(self.recommended).anchors)

    @property
    def anchors_only(self) -> bool:
        """Whether the radios measure only anchors."""
        return driving_of(self.recommended).anchors_only

    @property
    def chosen_anchors(self) -> dict[str, list[float]]:
        """The recommended anchors. If none are needed, these are the fewest that were tried."""
        count = self.recommended_anchors or ANCHOR_COUNTS[0]
        return {name: list(position) for name, position in list(self.anchors.items())[:count]}

    @property
    def doubt(self) -> str | None:
        """Why the drive was too short for a conclusion, as a clause, or None."""
        return self._find_doubt(self.recommended)

    def find_cure(self, passage: Passage) -> Cure:
        """Return what would give a passage of the recommended setup its margin."""
        lacking_m = 2 * (LEAST_MARGIN * passage.sigma_m - passage.gap_m)
        widen_m = round(WIDENING_STEP_M * max(ceil(lacking_m / WIDENING_STEP_M - 1e-9), 1), 2)
        for larger in self.setups[self.recommendation.setup + 1 :]:
            if has_passed(larger, passage) and not any(are_one_place(passage, each) for each in larger.passages):
                return Cure(widen_m, len(driving_of(larger).anchors))
        return Cure(widen_m, None)

    def summarize(self) -> dict[str, Any]:
        """Return the content of plan.json."""
        proven = (each for each in self.setups if suffices(each) and not (self.doubt or self._find_doubt(each)))
        return {
            "least_sufficient": next((driving_of(each).setup for each in proven), None),
            "setups": [each.summarize() | {"suffices": suffices(each)} for each in self.setups],
            "anchors": {name: list(position) for name, position in self.anchors.items()},
            "doubt": self.doubt,
            "recommended_anchors": self.recommended_anchors,
            "anchors_only": self.anchors_only,
            "stable": self.recommendation.is_stable,
            "remaining_passages": [
                asdict(each) | {"cure": asdict(self.find_cure(each))} for each in self.recommended.passages
            ],
        }

    def _find_doubt(self, setup: FloorAssessment) -> str | None:
        driving = driving_of(setup)
        if driving.driven_m < LEAST_DRIVEN_M:
            return f"the robots have driven only {driving.driven_m:.0f} m"
        if not self.has_goals and driving.visited_share < LEAST_VISITED_SHARE:
            return f"the robots have visited only {100 * driving.visited_share:.0f} % of the floor"
        return None


def driving_of(setup: FloorAssessment) -> Driving:
    """Return the drive of a setup, which is always simulated."""
    assert setup.driving is not None
    return setup.driving


def suffices(setup: FloorAssessment) -> bool:
    """Return whether the robots drove without any contact or narrow passage, and nearly always had a permit."""
    driving = driving_of(setup)
    is_working = driving.driven_m > 0 and driving.without_permit_share <= MOST_STOPPED_SHARE
    return is_working and not setup.passages and not driving.contacts


def make_teams(scenario: Scenario, floor: Floor, *, anchors_only: bool = False) -> list[FloorRehearsal]:
    """Return a team for each setup, from the least to the most. ``scenario`` and ``floor`` have the most anchors.

    More than the fewest anchors are offered only if the floor has room to keep them apart. One lidar is not
    offered for radios that measure ``anchors_only``, because no range would carry its pose to the other robots.
    """
    positions = np.array(list(floor.anchors.values()))
    counts = [count for count in ANCHOR_COUNTS if count == ANCHOR_COUNTS[0] or are_apart(positions[:count])]
    bare = floor.with_first_anchors(0)
    teams = [FloorRehearsal(scenario, bare, have_radios=False)]
    if not anchors_only:
        teams.append(FloorRehearsal(replace(scenario, fixes=(*scenario.fixes, "map")), bare))
    teams += (FloorRehearsal(scenario, floor.with_first_anchors(count), anchors_only=anchors_only) for count in counts)
    return teams


def compare_setups(
    scenario: Scenario,
    floor: Floor,
    most_rounds: int,
    watch: Watch = lambda *_: nullcontext(lambda: None),
    *,
    anchors_only: bool = False,
) -> Plan:
    """Drive rounds with new errands and walls until the recommendation is stable, or ``most_rounds`` have passed.

    ``scenario`` and ``floor`` are those with the most anchors. A setup that is clearly worse than the best drives no
    further round.
    """
    rounds: dict[int, list[FloorAssessment]] = {}
    recommendation = None
    for number in range(1, most_rounds + 1):
        own = replace(scenario, seed=SEEDS_PER_PLAN * scenario.seed + number - 1)
        teams = dict(enumerate(make_teams(own, floor.with_seed(own.seed), anchors_only=anchors_only)))
        contenders = [k for k in teams if k != NO_RADIOS] if recommendation is None else recommendation.contenders
        driving = [NO_RADIOS, *contenders] if number <= BASELINE_ROUNDS else contenders
        with watch(number, len(driving) * count_updates(own)) as on_update:
            for k in driving:  # A team that has driven holds all its measurements, so it is dropped at once.
                rounds.setdefault(k, []).append(assess_team(teams.pop(k), on_update))
                gc.collect()  # Its estimator refers to itself.
        scores = {k: [driving_of(each).restricted_shares[0] for each in rounds[k]] for k in contenders}
        recommendation = recommend(scores)
        if recommendation.is_stable:
            break
    assert recommendation is not None
    setups = [pool_rounds(each, floor.planner) for each in rounds.values()]
    offered = floor.with_first_anchors(len(driving_of(setups[-1]).anchors))
    height = [scenario.anchor_height] if scenario.anchor_height else []
    anchors = {name: [*position, *height] for name, position in offered.anchors.items()}
    return Plan(setups, anchors, recommendation, has_goals=bool(scenario.goals))
