"""Teams in which one robot stands for some seconds while its wheels keep turning."""

from dataclasses import replace
from math import inf

from benchmarks.options import Options
from benchmarks.scoring import SCORE_COLUMNS, run, score
from benchmarks.tables import describe_seeds, median_time, number, table
from dgorl import Scenario, simulate
from dgorl.simulation.world import move
from dgorl.tools.evaluation.records import PairRecord

SEEDS = 20
TEAM = Scenario(robots=3, area=16.0, steps=300, period=0.2, sensors=("range",), route="warehouse", parked=2.0)
ROBOT, ONSET, STALL_S, DRIVE_S, PROMPT_S = "r2", 0.4, 10.0, 3.0, 2.0
"""After the fraction ``ONSET`` of the log, the stall begins as soon as the wheels go on driving for ``DRIVE_S``."""
CASES = ((3, 0.3, True), (3, 0.3, False), (3, 0.8, True), (5, 0.3, True))
"""The number of robots, their speed in m/s, and whether they have gyros."""


def measure(options: Options) -> str:
    """Return how soon a stall is reported, and the scores of the stalled robot's pairs from its onset on."""
    seeds, rows = options.seed_range(SEEDS), []
    for robots, speed, gyro in CASES:
        delays, affected = [], list[PairRecord]()
        for seed in seeds:
            scenario = options.scenario(replace(TEAM, robots=robots, speed=speed, gyro=gyro), seed)
            onset = find_onset(scenario)
            pairs = run(simulate(replace(scenario, stall=f"{ROBOT}@{onset}:{STALL_S}")), "known").between_robots()
            affected += (pair for pair in pairs if ROBOT in (pair.ego, pair.peer))
            delays.append(report_delay(next(pair for pair in pairs if pair.ego == ROBOT), onset))
        prompt = number(100 * sum(delay <= PROMPT_S for delay in delays) / len(delays), 0)
        team = [str(robots), f"{speed:g}", "yes" if gyro else "no"]
        rows.append([*team, median_time(delays), prompt, *score(affected, onset).cells()])
    header = ("Robots", "Speed (m/s)", "Gyro", "Reported (s)", f"Within {PROMPT_S:g} s (%)", *SCORE_COLUMNS)
    return f"{table(header, rows)}\n\n{describe_seeds(seeds)}"


def find_onset(scenario: Scenario) -> float:
    """Return the time at which the stall begins. A robot that waits or turns on the spot could not stall."""
    is_driving = move(scenario).twists[:, scenario.names.index(ROBOT), 0] > 0
    first, steps = round(ONSET * scenario.steps), round(DRIVE_S / scenario.period)
    return scenario.period * next((k for k in range(first, scenario.steps) if is_driving[k : k + steps].all()), first)


def report_delay(pair: PairRecord, onset: float) -> float:
    """Return the seconds from the onset until the ego of a pair reports that it is stalled, or infinity."""
    assert pair.stalled is not None
    return float(pair.t[pair.stalled[:, 1] & (pair.t > onset)].min(initial=inf)) - onset
