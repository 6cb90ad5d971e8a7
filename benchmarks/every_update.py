"""The tracker's poses beside the optimum of the graph (``optimize: every_update``), with UWB ranges."""

from collections.abc import Iterator, Sequence

import numpy as np

from benchmarks import recordings, teams
from benchmarks.options import Options
from benchmarks.scoring import SCORE_COLUMNS, run, score
from benchmarks.tables import describe_seeds, number, table
from dgorl import Log, simulate

SEEDS = 5
TEAMS = tuple(row for row in teams.ROWS if row[0] == "Warehouse" and row[1].startswith("UWB"))
RECORDINGS = tuple(
    row
    for row in recordings.RECORDINGS
    if row.title in ("TIERS", "UPF 1", "UPF 4", "MURP 16", "Warthog") and row.initial == "unknown"
)
SETTINGS = ({}, {"optimize": "every_update"})


def measure(options: Options) -> str:
    """Return the table. Each cell has the figure with the default settings, and then with every update optimized."""
    seeds = options.seed_range(SEEDS)
    rows = []
    for title, sensors, initial, scenario in TEAMS:
        logs = [simulate(options.scenario(scenario, seed)) for seed in seeds]
        rows.append([f"Simulated: {title.lower()}, {sensors}", *_compare(logs, initial)])
    present = (row for row in RECORDINGS if options.data is not None and (options.data / row.path).exists())
    rows += ([row.title, *_compare([recordings.load(row, options)], row.initial, row.peers)] for row in present)
    return f"{table(('Log', *SCORE_COLUMNS[:4], 'Update (ms)'), rows)}\n\nSimulated teams: {describe_seeds(seeds)}"


def _compare(logs: Sequence[Log], initial: str, robots: Sequence[str] | None = None) -> Iterator[str]:
    """Score the estimates of the first robot."""
    both = []
    for settings in SETTINGS:
        pairs, seconds = [], []
        for log in logs:
            ego, *peers = robots or log.robots
            records = run(log, initial, "dgorl", [ego], **settings)
            pairs += [pair for pair in records.between_robots() if pair.peer in peers]
            seconds.append(records.tick_s[ego].mean())
        both.append([*score(pairs).cells()[:4], number(1e3 * np.mean(seconds), 1)])
    return map(" / ".join, zip(*both, strict=True))
