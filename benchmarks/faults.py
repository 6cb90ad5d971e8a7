"""A team in which one robot is kidnapped or develops a sensor fault."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from math import inf

from benchmarks.options import Options
from benchmarks.scoring import SCORE_COLUMNS, run, score
from benchmarks.tables import describe_seeds, median_time, table
from dgorl import Log, Measurement, Odometry, Range, Scenario, simulate
from dgorl.measurements import known_at
from dgorl.tools.evaluation.metrics import is_wrong
from dgorl.tools.evaluation.records import PairRecord

SEEDS = 5
TEAM = Scenario(robots=5, area=24.0, steps=240, speed=0.7, sensors=("range",), route="warehouse", parked=3.0)
ROBOT = "r3"
KIDNAPPING_M, RANGE_OFFSET_M, OUTAGE_S = 8.0, 5.0, 10.0
ONSET = 1 / 3
"""The fault begins after this fraction of the log."""


def kidnapped(scenario: Scenario) -> Log:
    """Simulate a log in which one robot is moved without its odometry noticing."""
    return simulate(replace(scenario, teleport=f"{ROBOT}@{ONSET * scenario.duration}:{KIDNAPPING_M}"))


def long_ranges(scenario: Scenario, onset: float = ONSET) -> Log:
    """Simulate a log in which every range that one robot measures becomes too long."""
    return with_fault(
        scenario, lambda m, _: replace(m, range=m.range + RANGE_OFFSET_M) if isinstance(m, Range) else m, onset
    )


def frozen_odometry(scenario: Scenario) -> Log:
    """Simulate a log in which one robot's odometry stops reporting motion while it keeps driving."""
    return with_fault(scenario, lambda m, _: replace(m, v=0.0, omega=0.0) if isinstance(m, Odometry) else m)


def outage(scenario: Scenario) -> Log:
    """Simulate a log in which all of one robot's own measurements are missing for ``OUTAGE_S`` seconds."""
    return with_fault(scenario, lambda m, elapsed: m if elapsed > OUTAGE_S else None)


FAULTS: Mapping[str, Callable[[Scenario], Log]] = {
    "None": simulate,
    f"Kidnapped by {KIDNAPPING_M:g} m": kidnapped,
    f"Ranges {RANGE_OFFSET_M:g} m too long": long_ranges,
    "Frozen odometry": frozen_odometry,
    f"Sensor outage of {OUTAGE_S:g} s": outage,
}


def measure(options: Options) -> str:
    """Return the scores after the onset of each fault, separately for the affected and the sound pairs."""
    seeds, rows = options.seed_range(SEEDS), []
    scenarios = [options.scenario(TEAM, seed) for seed in seeds]
    onset = ONSET * scenarios[0].duration
    for title, make_log in FAULTS.items():
        pairs = [pair for scenario in scenarios for pair in run(make_log(scenario), "known").between_robots()]
        affected = [pair for pair in pairs if ROBOT in (pair.ego, pair.peer)]
        sound = [pair for pair in pairs if ROBOT not in (pair.ego, pair.peer)]
        times = zip(*(reaction_times(pair, onset) for pair in affected), strict=True)
        reaction = ["–", "–"] if make_log is simulate else [median_time(column) for column in times]
        rows.append([title, f"with {ROBOT}", *score(affected, onset).cells(), *reaction])
        rows.append([title, "others", *score(sound, onset).cells(), "–", "–"])
    header = ("Fault", "Pairs", *SCORE_COLUMNS, "Detected (s)", "Relocalized (s)")
    return f"{table(header, rows)}\n\n{describe_seeds(seeds)}"


def reaction_times(pair: PairRecord, onset: float) -> tuple[float, float]:
    """Return the seconds from a fault's onset until the peer is no longer located, and until it is correct again."""
    detected = pair.t[(pair.t >= onset) & ~pair.located].min(initial=inf)
    relocalized = pair.t[(pair.t > detected) & pair.located & ~is_wrong(pair)].min(initial=inf)
    return detected - onset, relocalized - onset


def with_fault(
    scenario: Scenario, change: Callable[[Measurement, float], Measurement | None], onset: float = ONSET
) -> Log:
    """Simulate a log, and apply ``change`` to the faulty robot's odometry and ranges after the fault's onset.

    ``change`` also receives the seconds since the onset, and may return None to drop the measurement.
    """
    log = simulate(scenario)

    def changed() -> Iterator[Measurement | None]:
        for m in log.measurements:
            elapsed = known_at(m) - onset * scenario.duration
            yield change(m, elapsed) if isinstance(m, Odometry | Range) and m.robot == ROBOT and elapsed > 0 else m

    return replace(log, measurements=tuple(m for m in changed() if m is not None))
