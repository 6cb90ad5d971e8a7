"""Measures one team of the gate, and stores the results of all."""

import csv
from collections.abc import Mapping, Sequence
from math import nan
from pathlib import Path
from typing import NamedTuple

from benchmarks import tracker_alone
from benchmarks.gate.recorded import OFFICE_DRIVES, RECORDED, load_team
from benchmarks.gate.restart import replay_with_restart
from benchmarks.gate.teams import TRACKER, GateTeam
from benchmarks.population import judge
from benchmarks.scoring import height_score, log_score, run, typical_error
from dgorl import DgorlError, Fix, Log
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.io.output_files import atomic_file
from dgorl.tools.evaluation.metrics import figures
from dgorl.tools.evaluation.records import PairRecord, collect
from dgorl.tools.evaluation.world_scores import record_world_poses

STORED = Path(__file__).with_name("stored.csv")
PERIOD_S = 1.0
DECIMALS = 4


class Result(NamedTuple):
    """The figures of one team. The score, the error and the coverage are NaN if nothing is located."""

    score: float
    error_m: float
    located: float
    coverage: float
    misled_s: float
    wrong_distance_s: float


def measure(team: GateTeam, log: Log | None = None) -> Result:
    """Replay a team, and return its figures over all pairs, rounded as they are stored. ``log`` saves simulating it."""
    try:
        log = log or load_team(team)
        result = _score_tracker(team, log) if team.initial == TRACKER else _score_replay(team, log)
    except Exception as error:
        raise RuntimeError(f"The team {team.name} has failed.") from error
    return Result(*(round(value, DECIMALS) for value in result))


def _score_tracker(team: GateTeam, log: Log) -> Result:
    found = tracker_alone.score(tracker_alone.prepare(log, team.family), STATISTICS)
    return Result(found.score, found.median_error_m, found.located, found.coverage, found.misled_s, nan)


def _score_replay(team: GateTeam, log: Log) -> Result:
    pairs = _replay(team, log)
    result = _score_pairs(pairs)
    if team.family != "levels":
        return result
    wrong_s = figures(pairs)["spatial_wrong_s"] or 0.0
    return result._replace(score=result.score + height_score(pairs), misled_s=max(result.misled_s, wrong_s))


def _replay(team: GateTeam, log: Log) -> list[PairRecord]:
    """Return the records of the pairs that a team's family is about."""
    if team.family == "restored":
        return collect(replay_with_restart(log, team.initial, PERIOD_S), log.truth).between_robots()
    if team.family == "heavy_walls" or team in OFFICE_DRIVES:
        with_lidar = {m.robot for m in log.measurements if isinstance(m, Fix)}
        egos = [robot for robot in log.robots if robot not in with_lidar]
        records = run(log, team.initial, egos=egos, period=PERIOD_S)
        return [record_world_poses(records, ego) for ego in egos]
    if recording := RECORDED.get(team):
        pairs = run(log, team.initial, egos=recording.egos, period=PERIOD_S).between_robots()
        return [pair for pair in pairs if pair.peer in (recording.peers or log.robots)]
    records = run(log, team.initial, period=PERIOD_S)
    pairs = records.between_robots()
    if team.family == "tags":  # The robots would outnumber the tag.
        tag = max((pair.peer for pair in pairs), key=lambda name: (name.startswith("p"), name))
        return [pair for pair in pairs if pair.peer == tag]
    has_world = team.family.endswith(("fixes", "map")) or team.family == "anchors"
    return list(records.pairs.values()) if has_world else pairs


def _score_pairs(pairs: Sequence[PairRecord]) -> Result:
    found = judge(pairs)
    shares = found.score.located, found.score.coverage
    return Result(log_score(pairs), typical_error(pairs), *shares, found.misled_s, found.wrong_distance_s)


def write(path: Path, results: Mapping[str, Result]) -> None:
    """Write the results by the names of their teams, one on each line."""
    with atomic_file(path) as staged, staged.open("w", newline="", encoding="utf-8") as file:
        rows = ([name, *result] for name, result in results.items())
        csv.writer(file, lineterminator="\n").writerows([["team", *Result._fields], *rows])


def read(path: Path) -> dict[str, Result]:
    """Return the results that :func:`write` has stored. Raises DgorlError if a line is damaged."""
    results = {}
    with path.open(newline="", encoding="utf-8-sig") as file:
        rows = csv.DictReader(file)
        for row in rows:
            try:
                results[row["team"]] = Result(*(float(row[name]) for name in Result._fields))
            except KeyError, TypeError, ValueError:
                raise DgorlError(
                    f"{path}:{rows.line_num}: expected the columns team, {', '.join(Result._fields)}, with a name and "
                    "numbers. Restore the file from git, or run `make gate-renew`."
                ) from None
    return results
