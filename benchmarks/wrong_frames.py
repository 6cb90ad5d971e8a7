"""How soon the walls stop a team whose fixes are shifted against its site map."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import cos, inf, sin, tau

from benchmarks.floors import draw_teams
from benchmarks.options import Options
from benchmarks.tables import describe_seeds, median_time, number, table
from dgorl import Fix, Log, Scenario, Witness, WorldStatus, simulate
from dgorl.replay import replay

TEAMS = 12
SHIFTS_M = (0.0, 0.5, 1.0, 3.0)
COLUMNS = (
    "Shift of the fixes (m)",
    "Teams with an objection",
    "Teams stopped",
    "Time until the stop (s)",
    "Usable (%)",
)


@dataclass(frozen=True)
class Outcome:
    """The verdicts of one team. The time is infinite if no robot was ever ``map_disputed``."""

    has_objection: bool
    stopped_after_s: float
    usable_share: float


def measure(options: Options) -> str:
    """Return the table, in which each row shifts the fixes of the same teams."""
    seeds = options.reserved_seeds(TEAMS)
    outcomes: dict[float, list[Outcome]] = {shift_m: [] for shift_m in SHIFTS_M}
    with draw_teams(options, seeds) as scenarios:
        for scenario in scenarios:
            log = simulate(scenario)
            for shift_m in SHIFTS_M:
                shifted = shift_fixes(log, scenario, shift_m)
                outcomes[shift_m].append(follow_verdicts(shifted))
    rows = ([number(shift_m, 1), *summarize(teams)] for shift_m, teams in outcomes.items())
    return f"{table(COLUMNS, rows)}\n\n{describe_seeds(seeds)}"


def shift_fixes(log: Log, scenario: Scenario, shift_m: float) -> Log:
    """Return the log with all fixes moved in one random direction."""
    direction = scenario.generator("shift of the fixes").uniform(0.0, tau)
    dx = shift_m * cos(direction)
    dy = shift_m * sin(direction)
    moved = (
        replace(each, x=each.x + dx, y=each.y + dy) if isinstance(each, Fix) else each for each in log.measurements
    )
    return replace(log, measurements=tuple(moved))


def follow_verdicts(log: Log) -> Outcome:
    """Replay a log from unknown initial poses, and judge every robot once a second."""
    has_objection = False
    stopped_after_s = inf
    is_usable = []
    for update in replay(log, log.settings({"period": 1.0}), initial="unknown"):
        for estimate in update.estimates.values():
            verdict = estimate.world_verdict
            is_usable.append(verdict is not None and verdict.status is WorldStatus.USABLE)
            if verdict is None:
                continue
            has_objection |= Witness.WALLS in verdict.objections
            if verdict.status is WorldStatus.MAP_DISPUTED:
                stopped_after_s = min(stopped_after_s, estimate.stamp)
    return Outcome(has_objection, stopped_after_s, sum(is_usable) / len(is_usable))


def summarize(teams: Sequence[Outcome]) -> list[str]:
    """Return the cells of one row. The time is the median of the stopped teams."""
    stops_s = [team.stopped_after_s for team in teams if team.stopped_after_s < inf]
    return [
        f"{sum(team.has_objection for team in teams)} of {len(teams)}",
        f"{len(stops_s)} of {len(teams)}",
        median_time(stops_s),
        number(100 * sum(team.usable_share for team in teams) / len(teams), 0),
    ]
