"""Measures the four jobs of examples/jobs with DGORL, with true poses and with dead reckoning."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import count
from math import hypot, inf, nan

import numpy as np
from examples.jobs import area_coverage, formation, perimeter
from examples.jobs.hall import JOBS, SETTINGS, WALLS, scatter

from benchmarks.options import Options
from benchmarks.tables import describe_seeds, number, table
from dgorl import ClosedLoop, LoopStep, Odometry, Outage, PowerLoss, Progress, Wheels, YawRate, se2
from dgorl.simulation.closed_loop import Controller
from dgorl.simulation.perfect import PerfectEstimates
from dgorl.simulation.rehearsal import Rehearsal
from dgorl.simulation.troubles import Trouble

SEEDS = 12
LIMIT_S = 600.0
RADIUS_M = 0.2
TOOL_M = 0.7
"""A point of the floor or of the fence is reached within this distance. The lanes are 1 m apart."""
REST_S = 2.0
"""Dead reckoning measures the gyros' bias for this long."""


class Poses(StrEnum):
    """What the controllers steer by."""

    TRUE = "true poses"
    DGORL = "DGORL"
    RECKONED = "dead reckoning"


@dataclass
class Outcome:
    """One run of a job. Its ``error`` is in percent of the points missed, or in meters."""

    seconds: float = inf
    error: float = 0.0
    has_touched_peer: bool = False
    has_touched_wall: bool = False


class Judge:
    """Follows a job by the true poses, and by what its controllers have done."""

    def __init__(self, job: str, controllers: Mapping[str, Controller]) -> None:
        self._job = job
        self._controllers = controllers
        self._points = perimeter.POSTS if job == "perimeter" else _find_floor()
        self._is_reached = np.zeros(len(self._points), bool)
        self._errors: list[float] = []
        self._legs = dict.fromkeys(controllers, 0)
        self._stretches: dict[str, list[complex]] = {}

    def take(self, step: LoopStep) -> bool:
        """Take a step, and return whether the job has ended."""
        alive = {name: self._controllers[name] for name in step.estimates}
        leader, *followers = alive
        for name in alive:
            self._is_reached |= abs(self._points - complex(*step.truth[name][:2])) < TOOL_M
        if self._job == "coverage":
            return all(each.is_done for each in alive.values())
        if self._job == "perimeter":
            for name, each in alive.items():
                if each.stretch != self._stretches.get(name):
                    self._legs[name] = 0
                self._stretches[name] = each.stretch
                self._legs[name] += bool(each.stretch) and not each.route
            return all(self._legs[name] >= 2 for name in alive)
        if self._job == "transport" and self._controllers["r1"].is_loaded:
            self._errors.append(abs(hypot(*(step.truth["r2"] - step.truth["r3"])[:2]) - 3.0))
            if not set(alive) >= {"r1", "r2", "r3"}:
                return not any(any(step.commands[name]) for name in alive if name != "r4")
        if self._job == "formation" and step.truth[leader][0] > formation.GOAL[0] / 2:
            places = (complex(*se2.between(step.truth[leader], step.truth[name])[:2]) for name in followers)
            self._errors.append(max(abs(a - b) for a, b in zip(places, formation.SLOTS[1:], strict=False)))
        return bool(self._errors) and alive[leader].guard.progress is Progress.ARRIVED

    @property
    def error(self) -> float:
        """The job's error so far."""
        if self._job in ("coverage", "perimeter"):
            return 100 * float(1 - self._is_reached.mean())
        if not self._errors:
            return nan
        return float(np.median(self._errors)) if self._job == "formation" else max(self._errors)


def _find_floor() -> np.ndarray:
    points = area_coverage.POINTS
    x, y = np.mgrid[points.real.min() : points.real.max() : 0.25, points.imag.min() : points.imag.max() : 0.25]
    return (x + 1j * y).ravel()


def run_job(job: str, poses: Poses, seed: int, troubles: Sequence[Trouble] = (), seconds: float = LIMIT_S) -> Outcome:
    """Run one job to its end. The walls are known to no robot, and stop none."""
    loop = ClosedLoop(scatter(seed), SETTINGS, seed, wheels=Wheels(), gyros=True, troubles=troubles)
    controllers = {name: JOBS[job]() for name in loop.starts}
    judge = Judge(job, controllers)
    outcome = Outcome()
    run: Callable[..., Iterator[LoopStep]] = replace(loop, perfect=poses is Poses.TRUE).run
    for step in _reckon(loop, controllers, seconds) if poses is Poses.RECKONED else run(controllers, seconds):
        outcome.has_touched_peer = step.contacts > 0
        places = np.array(list(step.truth.values()))[:, :2]
        outcome.has_touched_wall |= bool((places - RADIUS_M < WALLS[0]).any() or (places + RADIUS_M > WALLS[1]).any())
        if judge.take(step):
            outcome.seconds = step.stamp
            break
    outcome.error = judge.error
    return outcome


def _reckon(loop: ClosedLoop, controllers: Mapping[str, Controller], seconds: float) -> Iterator[LoopStep]:
    """Run a loop whose robots know their starts, and then believe their wheels and their gyros."""
    rehearsal = Rehearsal(loop)
    source = PerfectEstimates(loop)
    poses = dict(rehearsal.truth)
    twists = {name: np.zeros(3) for name in poses}
    resting_rates: dict[str, list[float]] = {name: [] for name in poses}
    commands: dict[str, tuple[float, ...]] = {}
    for k in count(1):
        before, now = (k - 1) / loop.rate, k / loop.rate
        if now > seconds:
            return
        measured = rehearsal.step(commands, before, now)
        for name in poses:
            rates = [each.yaw_rate for each in measured if isinstance(each, YawRate) and each.robot == name]
            speeds = [each.v for each in measured if isinstance(each, Odometry) and each.robot == name]
            if now <= REST_S:
                resting_rates[name] += rates
            else:
                turn_rate = np.mean(rates) - np.mean(resting_rates[name]) if rates else 0.0
                twists[name] = np.array([sum(speeds), 0.0, turn_rate])
                poses[name] = se2.compose(poses[name], se2.exp(twists[name] / loop.rate))
        if now > REST_S:
            estimates = source.estimate(before, now, poses, twists)
            commands = {name: tuple(controllers[name](estimate)) for name, estimate in estimates.items()}
            yield LoopStep(now, rehearsal.truth, estimates, commands, True, rehearsal.robots.contacts)


_ERRORS = {
    "formation": "distance from the slot (m)",
    "coverage": "floor missed (%)",
    "perimeter": "fence missed (%)",
    "transport": "change of the beam's length (m)",
}


def measure(options: Options) -> str:
    """Return the table of the four jobs with each kind of poses."""
    seeds = options.seed_range(SEEDS)
    limit_s = min(LIMIT_S, options.seconds)
    rows = [
        [f"{job.capitalize()}: {error}" if poses is Poses.TRUE else "", poses.value, *_summarize(outcomes)]
        for job, error in _ERRORS.items()
        for poses in Poses
        for outcomes in [[run_job(job, poses, seed, (), limit_s) for seed in seeds]]
    ]
    return f"{table(('Job and its error', 'Poses', *_COLUMNS), rows)}\n\n{describe_seeds(seeds)}"


def measure_troubles(options: Options) -> str:
    """Return the table of the jobs in which one robot fails. Which robot that is depends on the seed."""
    seeds = options.seed_range(SEEDS)
    limit_s = min(LIMIT_S, options.seconds)
    cases: list[tuple[str, str, Callable[[int], Trouble]]] = [
        ("formation", "power", lambda seed: PowerLoss(f"r{seed % 4 + 1}", 40.0)),
        ("coverage", "power", lambda seed: PowerLoss(f"r{seed % 4 + 1}", 100.0)),
        ("perimeter", "power", lambda seed: PowerLoss(f"r{seed % 4 + 1}", 60.0)),
        ("transport", "power", lambda seed: PowerLoss(f"r{seed % 3 + 1}", 75.0)),
        ("transport", "network for 10 s", lambda seed: Outage(75.0, 10.0, f"r{seed % 3 + 1}")),
    ]
    rows = [
        [f"{job.capitalize()}: {_ERRORS[job]}", loss, *_summarize(outcomes)]
        for job, loss, make in cases
        for outcomes in [[run_job(job, Poses.DGORL, seed, [make(seed)], limit_s) for seed in seeds]]
    ]
    return f"{table(('Job and its error', 'A robot loses its', *_COLUMNS), rows)}\n\n{describe_seeds(seeds)}"


_COLUMNS = "Ended", "Mean time (s)", "Mean error", "Largest error", "Touched a peer", "Touched a wall"


def _summarize(outcomes: Sequence[Outcome]) -> list[str]:
    times = [each.seconds for each in outcomes if each.seconds < inf]
    errors = [each.error for each in outcomes if not np.isnan(each.error)] or [nan]
    return [
        f"{len(times)} of {len(outcomes)}",
        number(float(np.mean(times)) if times else nan, 0),
        number(float(np.mean(errors))),
        number(max(errors)),
        str(sum(each.has_touched_peer for each in outcomes)),
        str(sum(each.has_touched_wall for each in outcomes)),
    ]
