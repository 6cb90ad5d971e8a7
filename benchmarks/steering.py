"""How often robots that steer by their estimates touch a wall, in the closed loop of ``dgorl demo --floor``."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache

import numpy as np

from benchmarks.options import Options
from benchmarks.tables import describe_seeds, number, table
from dgorl import Scenario
from dgorl.cli.floor_options import FLOOR_TEAM
from dgorl.drive_permit import HARMLESS_SPEED
from dgorl.simulation.floors.files import OFFICE
from dgorl.simulation.floors.floor import NAV2_PADDING_M, Floor
from dgorl.simulation.scenario import Positions
from dgorl.tools.evaluation.floor import FloorAssessment
from dgorl.tools.evaluation.trials import FloorRehearsal, assess_team

TEAMS = 24
ANCHORS = 8
TEAM = replace(FLOOR_TEAM, robots=3, steps=960, walls="heavy", robot_radius=0.17, fixes=("docks",))
"""Its robots have the size of a TurtleBot 4."""
HEADER = (
    *("Setup", "Contacts per km", "Contacts", "At the harmless speed", "Slowed (%)", "Without a permit (%)"),
    *("Median error (m)", "95 % of the errors (m)"),
)


def measure(options: Options) -> str:
    """Return the table. The teams take turns in the shipped office and on the floors in the folder of recordings."""
    seeds = options.reserved_seeds(TEAMS)
    maps = [] if options.data is None else sorted((options.data / "floors").glob("*.yaml"))
    floors = [OFFICE, *map(str, maps)]
    results: dict[str, list[FloorAssessment]] = {}
    for seed in seeds:
        for setup, assessment in run_setups(options.scenario(replace(TEAM, floor=floors[seed % len(floors)]), seed)):
            results.setdefault(setup, []).append(assessment)
    rows = [[setup, *summarize(teams)] for setup, teams in results.items()]
    return f"{table(HEADER, rows)}\n\n{describe_seeds(seeds)}"


def run_setups(scenario: Scenario) -> Iterator[tuple[str, FloorAssessment]]:
    """Yield the name and the assessment of each setup."""
    setups = {
        "No radios": scenario,
        "One peer with a lidar": replace(scenario, robots=scenario.robots + 1, fixes=("docks", "map")),
        "Eight anchors, spread evenly": replace(scenario, anchors=ANCHORS, anchor_placement="spread"),
        "Eight planned anchors": replace(scenario, anchors=_plan(scenario.floor)),
    }
    for name, setup in setups.items():
        yield name, assess_team(FloorRehearsal(setup, Floor(setup, NAV2_PADDING_M), have_radios=setup is not scenario))


def summarize(teams: Sequence[FloorAssessment]) -> list[str]:
    """Return the cells of a row after its name."""
    drives = [team.driving for team in teams if team.driving is not None]
    speeds = np.array([contact.speed_m_s for drive in drives for contact in drive.contacts])
    driven_km = sum(drive.driven_m for drive in drives) / 1000
    errors = np.concatenate([team.errors for team in teams])
    return [
        number(len(speeds) / driven_km if driven_km else None, 1),
        str(len(speeds)),
        str((speeds <= HARMLESS_SPEED).sum()),
        number(100 * np.mean([drive.slowed_share for drive in drives]), 0),
        number(100 * np.mean([drive.without_permit_share for drive in drives]), 0),
        *(number(np.quantile(errors, share) if len(errors) else None) for share in (0.5, 0.95)),
    ]


@cache
def _plan(floor: str | None) -> Positions:
    """Return the planned anchors of a floor, which no seed changes."""
    return tuple(Floor(replace(TEAM, floor=floor, anchors=ANCHORS, steps=1), NAV2_PADDING_M).anchors.values())
