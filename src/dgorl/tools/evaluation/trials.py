"""Closes the loop between a simulated team on a floor and the estimator, and assesses the drive."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np

from dgorl.configuration import Configuration
from dgorl.estimate import TeamPose
from dgorl.logs.log import Log
from dgorl.replay import LoopReplay, Tick
from dgorl.se2 import Array
from dgorl.simulation.floors.team import SteeredTeam
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.driving import score_driving
from dgorl.tools.evaluation.floor import FloorAssessment, assess_floor
from dgorl.tools.evaluation.records import Records, collect

OnUpdate = Callable[[], object]
"""It is called after each update, for a progress bar."""


@dataclass(frozen=True)
class Trial:
    """The log of a drive, the estimates by which the robots have steered, and their assessment."""

    log: Log
    records: Records
    floor: FloorAssessment


def count_updates(scenario: Scenario) -> int:
    """Return the number of updates in a scenario's drive."""
    return int(scenario.duration / Configuration.period) + 1


def run_trial(team: SteeredTeam, on_update: OnUpdate = lambda: None) -> Trial:
    """Let a team drive, and keep all that ``dgorl run`` would estimate from its log."""
    truth: dict[str, Array] = {}

    def drive() -> Iterator[Tick]:
        yield from _close_loop(team, team.scenario.names, on_update)
        truth.update(team.record().truth)  # `collect` reads the truth after the last update.

    records = collect(drive(), truth)
    return Trial(team.record(), records, _assess(team, records))


def assess_team(team: SteeredTeam, on_update: OnUpdate = lambda: None) -> FloorAssessment:
    """Let a team drive, and return only the assessment. That is faster than a whole trial."""
    stamps = []
    poses: dict[str, dict[float, TeamPose]] = {name: {} for name in team.steered}
    for tick in _close_loop(team, team.steered, on_update):
        stamps.append(tick.stamp)
        for name, estimate in tick.estimates.items():
            if estimate.team_pose is not None:
                poses[name][tick.stamp] = estimate.team_pose
    return _assess(team, Records(team.steered, np.array(stamps), {}, {}, team.record().truth, team_poses=poses))


def _close_loop(team: SteeredTeam, egos: Sequence[str], on_update: OnUpdate) -> Iterator[Tick]:
    for tick in LoopReplay(team.record(), egos, team.scenario.duration, team.advance):
        team.steer_by(tick.estimates)
        on_update()
        yield tick


def _assess(team: SteeredTeam, records: Records) -> FloorAssessment:
    floor = assess_floor(replace(records, egos=team.steered), team.floor.site_map, (), team.scenario.robot_radius)
    assert floor is not None  # The robots have ground truth on the map.
    return replace(floor, driving=score_driving(team, records.truth))
