"""Measures active localization in a closed loop: the time until a team is first located, and how a formation holds."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from math import floor, inf, nan

import numpy as np
from examples.formation import LOCATED, Formation, drive, scattered, slot_error

from benchmarks.options import Options
from benchmarks.tables import describe_seeds, number, table
from dgorl import ClosedLoop, Configuration, Estimate, LoopStep, Maneuvers, Status
from dgorl.simulation.closed_loop import Controller

SEEDS = 30
LONGEST_START_S = 90.0
"""A team that is not tracked after this many seconds is scored with this time."""
RANDOM_TURN_S = 2.5
"""The seconds after which a robot that drives at random draws a new turn rate."""
ROUTE_M = 90.0
DECLARED = Configuration(odometry={"default": "differential"})
ODOMETRY = (("declared", DECLARED), ("not declared", Configuration()))
DELAYS = (("first update", 0.0), ("any time", 0.5))
"""When the robots start to drive, as a label and the added delay per seed in seconds.

Robots are located only at checkpoints, which are 5 s apart. Ten seeds with delays of 0.5 s cover that time evenly.
"""


@dataclass(frozen=True)
class Start:
    """The time in seconds from a standstill until all robots track each other, and their closest approach in meters."""

    seconds: float
    closest: float


@dataclass(frozen=True)
class Journey:
    """The scores of one formation run, from the time at which all robots first track each other.

    A run in which that never happens counts as never located.
    """

    located: float
    assembly_s: float
    slot_errors: Sequence[float]
    weaving: float
    closest: float


class WithoutWeaves(Formation):
    """A formation controller that follows the suggested maneuvers only until the robot first tracks all its peers."""

    def __init__(self) -> None:
        super().__init__()
        self._started = set[str]()

    def command(self, estimate: Estimate) -> tuple[float, float]:
        """Return the speed and turn rate for a robot, ignoring maneuvers once it has tracked all its peers."""
        if _tracks_all(estimate):
            self._started.add(estimate.robot)
        return super().command(replace(estimate, maneuvers={}) if estimate.robot in self._started else estimate)


def measure(options: Options) -> str:
    """Return the Markdown tables for starting from rest and for driving in formation."""
    seeds = options.seed_range(SEEDS)
    return f"{_starts(seeds, options.seconds)}\n\n{_journeys(seeds, options.seconds)}\n\n{describe_seeds(seeds)}"


def follow_maneuvers(estimate: Estimate) -> tuple[float, float]:
    """Return the speed and turn rate of the robot's suggested maneuver, or zero if there is none."""
    maneuver = estimate.maneuvers.get(estimate.robot)
    return (0.0, 0.0) if maneuver is None else (maneuver.v, maneuver.omega)


def drive_at_random(seed: int) -> Controller:
    """Return a controller that drives at the speed of maneuvers, with random turn rates within their limit."""
    limits = Maneuvers()

    def command(estimate: Estimate) -> tuple[float, float]:
        random = np.random.default_rng([seed, floor(estimate.stamp / RANDOM_TURN_S), *estimate.robot.encode()])
        return limits.speed, random.uniform(-limits.turn_rate, limits.turn_rate)

    return command


def is_tracked(step: LoopStep) -> bool:
    """Return whether every robot tracks every other."""
    return all(map(_tracks_all, step.estimates.values()))


def _tracks_all(estimate: Estimate) -> bool:
    return all(peer.status is Status.TRACKED for peer in estimate.values())


def start(loop: ClosedLoop, controller: Controller, seconds: float, wait: float = 0.5) -> Start:
    """Keep a team still for ``wait`` seconds, and then run a controller until the team is tracked."""
    closest = inf
    for step in loop.run(lambda estimate: controller(estimate) if estimate.stamp >= wait else (0, 0), wait + seconds):
        closest = min(closest, step.closest)
        if is_tracked(step):
            break
    return Start(step.stamp - wait, closest)


def journey(loop: ClosedLoop, controller: Formation, seconds: float = inf) -> Journey:
    """Run and score the formation of examples/formation.py. Position errors count from when it is assembled."""
    fix, assembled, closest, located, errors, weaving = nan, nan, inf, [], [], []
    for step, driven in drive(loop, ROUTE_M, controller):
        closest = min(closest, step.closest)
        if step.stamp > seconds:
            break
        if not located and not is_tracked(step):
            continue
        fix = fix if located else step.stamp
        if step.is_update:
            located += [peer.status in LOCATED for estimate in step.estimates.values() for peer in estimate.values()]
        if driven is not None:
            assembled = assembled if errors else step.stamp
            errors.append(slot_error(step))
            weaving.append(bool(step.estimates["r1"].maneuvers))
    return Journey(_over(np.mean, located or [0.0]), assembled - fix, errors, _over(np.mean, weaving), closest)


def _starts(seeds: range, seconds: float) -> str:
    rows, seconds = [], min(seconds, LONGEST_START_S)
    for when, delay in DELAYS:
        loops = [(ClosedLoop(scattered(2, seed), Configuration(), seed), 0.5 + seed % 10 * delay) for seed in seeds]
        planned = [start(loop, follow_maneuvers, seconds, wait) for loop, wait in loops]
        random = [start(loop, drive_at_random(loop.seed), seconds, wait) for loop, wait in loops]
        for motion, runs in (("Maneuvers", planned), ("Random driving", random)):
            times = [run.seconds for run in runs]
            ratio = np.mean(times) / np.mean([run.seconds for run in random])
            cells = number(np.mean(times), 1), number(max(times), 1), number(ratio)
            rows.append([motion, when, *cells, number(min(run.closest for run in runs))])
    times_header = "Mean time until tracked (s)", "Longest (s)", "Mean ÷ random driving"
    return table(("Two robots follow", "Start", *times_header, "Closest approach (m)"), rows)


def _journeys(seeds: range, seconds: float) -> str:
    rows = []
    cases = [("Followed", Formation, seeds, *each) for each in ODOMETRY]
    cases += [("Ignored", WithoutWeaves, seeds[::3], *each) for each in ODOMETRY[:1]]
    for weaves, controller, used, odometry, configuration in cases:
        runs = [journey(ClosedLoop(scattered(3, seed), configuration, seed), controller(), seconds) for seed in used]
        errors = np.concatenate([run.slot_errors for run in runs])
        located, within = [100 * run.located for run in runs], sum(max(r.slot_errors, default=inf) <= 1 for r in runs)
        rows.append(
            [
                *(weaves, odometry, number(np.mean(located), 1), number(np.min(located), 1)),
                *(number(100 * _over(np.mean, errors <= 1), 1), f"{within} of {len(runs)}"),
                *(number(_over(np.max, errors)), number(np.mean([run.assembly_s for run in runs]), 0)),
                *(number(100 * np.mean([run.weaving for run in runs]), 0), number(min(run.closest for run in runs))),
            ]
        )
    header = (
        *("Maneuvers after the initialization", "Odometry type", "Located (%)", "In the worst run (%)"),
        *("Within 1 m of the slots (%)", "Runs always within 1 m", "Largest slot error (m)", "Time to assemble (s)"),
        *("Maneuver offered (%)", "Closest approach (m)"),
    )
    return table(header, rows)


def _over(statistic: Callable[[np.ndarray], float], values: Sequence[float] | np.ndarray) -> float:
    return float(statistic(np.asarray(values))) if len(values) else nan
