"""Scores simulated robots that have steered by their estimates: their wall contacts, stops and pace."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Any

import numpy as np

from dgorl.drive_permit import HARMLESS_SPEED
from dgorl.io.text import counted
from dgorl.se2 import Array
from dgorl.simulation.floors.driver import Contact, Drive
from dgorl.simulation.floors.floor import Floor
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.recommendation import estimate_mean

SAME_PLACE_M = 1.5
"""Contacts within this distance are reported as one place."""
ANCHORS_ONLY_NOTE = "The radios measure only anchors, so there are no ranges between robots."


@dataclass(frozen=True)
class Driving:
    """How the robots without a lidar fared in one ``setup``. ``docks`` (N, 3) and ``anchors`` (M, 2) are in the world.

    The shares of the time count from the end of the initial standstill.
    """

    setup: str
    driven_m: float
    contacts: Sequence[Contact]
    without_permit_share: float
    slowed_share: float
    visited_share: float
    docks: Array
    anchors: Array
    restricted_shares: Sequence[float]
    """For each round, the share of the route on which the permit has slowed or stopped the robots.

    A stop counts as the distance that a robot could have driven meanwhile.
    """
    anchor_names: Sequence[str] = ()
    anchors_only: bool = False
    """Whether the robots have radios that measure only anchors."""

    def summarize(self) -> dict[str, Any]:
        """Return the entry ``driving`` of the summary's ``floor``."""
        restricted = estimate_mean(self.restricted_shares)
        rounds = len(self.restricted_shares)
        return {
            "setup": self.setup,
            "contacts_per_km": 1000 * len(self.contacts) / self.driven_m if self.driven_m else None,
            "driven_m": self.driven_m,
            "contacts": [asdict(each) for each in self.contacts],
            "harmless_contacts": sum(each.speed_m_s <= HARMLESS_SPEED for each in self.contacts),
            "without_permit_fraction": self.without_permit_share,
            "slowed_fraction": self.slowed_share,
            "visited_fraction": self.visited_share,
            "restricted_fraction": restricted.value,
            "restricted_interval": [max(restricted.low, 0.0), min(restricted.high, 1.0)] if rounds > 1 else None,
            "rounds": rounds,
            "anchors_only": self.anchors_only,
        }


def score_driving(
    steered: Mapping[str, Drive], scenario: Scenario, floor: Floor, truth: Mapping[str, Array], *, have_radios: bool
) -> Driving:
    """Return the score of a team from the finished drives of its robots without a lidar."""
    drives = steered.values()
    working_s = sum(drive.working_s for drive in drives) or np.inf
    driven_m = sum(drive.driven_m for drive in drives)
    limited_m = sum(drive.limited_m for drive in drives)
    missed_m = scenario.speed * sum(drive.without_permit_s for drive in drives)
    return Driving(
        setup=_name_setup(scenario, floor) if have_radios else "no radios",
        driven_m=driven_m,
        contacts=sorted((contact for drive in drives for contact in drive.contacts), key=lambda each: each.stamp),
        without_permit_share=sum(drive.without_permit_s for drive in drives) / working_s,
        slowed_share=sum(drive.slowed_s for drive in drives) / working_s,
        visited_share=floor.planner.measure_visited(np.vstack([truth[name][:, 1:3] for name in steered])),
        docks=floor.docks,
        anchors=np.array(list(floor.anchors.values()) if have_radios else []).reshape(-1, 2),
        anchor_names=tuple(floor.anchors) if have_radios else (),
        restricted_shares=[(limited_m + missed_m) / (driven_m + missed_m or np.inf)],
    )


def group_contacts(contacts: Sequence[Mapping[str, Any]]) -> list[tuple[float, float, int]]:
    """Return the x and y of each place of the summary's contacts, with their number there. The worst comes first."""
    positions = np.array([(each["x"], each["y"]) for each in contacts]).reshape(-1, 2)
    places = []
    while len(positions):
        is_near = np.linalg.norm(positions[:, None] - positions, axis=2) <= SAME_PLACE_M
        worst = int(is_near.sum(axis=1).argmax())
        x, y = positions[worst].tolist()
        places.append((x, y, int(is_near[worst].sum())))
        positions = positions[~is_near[worst]]
    return places


def describe_driving(driving: Mapping[str, Any]) -> Iterator[str]:
    """Yield sentences on the summary's entry ``driving``."""
    setup = driving["setup"]
    if driving.get("anchors_only"):
        yield ANCHORS_ONLY_NOTE
    if driving["contacts_per_km"] is None:
        yield f"With {setup}, no robot ever drove by its estimate."
        return
    distance = f"in {driving['driven_m']:,.0f} m"
    if contacts := driving["contacts"]:
        rate = f"{driving['contacts_per_km']:.1f} wall contacts per kilometer"
        harmless = f"{driving['harmless_contacts']} of them at {HARMLESS_SPEED:g} m/s or less"
        yield f"With {setup}, the robots had {rate}: {len(contacts)} {distance}, {harmless}."
    else:
        yield f"With {setup}, no robot touched a wall {distance}."


def _name_setup(scenario: Scenario, floor: Floor) -> str:
    aids = ["one lidar"] if "map" in scenario.fixes else []
    aids += [counted(len(floor.anchors), "anchor")] if floor.anchors else []
    return " and ".join(aids)
