"""A population of random tags with one to five observers, which shows failures that fixed scenarios miss."""

import sys
from collections.abc import Iterator
from dataclasses import dataclass, replace
from math import inf, pi, sin
from typing import Literal

import numpy as np

from benchmarks.options import Options
from benchmarks.population import Outcome, judge, summarize
from benchmarks.scoring import run
from benchmarks.tables import number, table
from dgorl import Bearing, Log, Scenario, se2, simulate
from dgorl.measurements import Movement

Kind = Literal["antennas", "angle", "person", "robot"]
KINDS: dict[Kind, str] = {
    "antennas": "Person, 1 robot with 3 antennas",
    "angle": "Person, 1 or 2 robots with an angle radio",
    "person": "Person, 2 to 5 robots",
    "robot": "Robot whose odometry dies, 2 to 5 peers",
}
TAGS, DURATION_S = 100, 60.0
COLUMNS = ("Tag and observers", "Misled", "Largest wrong error (m)", "Located (%)", "Coverage (%)", "Median RMSE (m)")


@dataclass(frozen=True)
class Case:
    """One tag of the population, and the robots that measure it. Its number is the seed of its scenario."""

    kind: Kind
    scenario: Scenario
    dies_at: float = inf
    """The time in seconds at which the odometry of the last robot ends."""
    widest_angle: float = pi
    """Beyond this angle from straight ahead, the phase of an angle radio wraps and its front and back look alike."""

    @property
    def tag(self) -> str:
        """The name of the person, or of the robot that becomes a tag."""
        return (*self.scenario.names, *self.scenario.tags)[-1]

    def simulate(self) -> Log:
        """Return the log with ground truth."""
        log = simulate(self.scenario)
        kept = [m for m in log.measurements if not (isinstance(m, Movement) and self._is_dead(m))]
        if self.kind != "angle":
            return replace(log, measurements=tuple(kept))
        settings = {**log.configuration, "bearings": {"mirrored": self.widest_angle < pi}}
        return replace(log, measurements=(*kept, *self._bearings(log)), configuration=settings)

    def _is_dead(self, step: Movement) -> bool:
        return step.robot == self.tag and step.end > self.dies_at

    def _bearings(self, log: Log) -> Iterator[Bearing]:
        sigma, edge, person = self.scenario.bearing_sigma, sin(self.widest_angle), log.truth[self.tag][1:]
        for robot in log.robots:
            x, y, _ = se2.between(log.truth[robot][1:, 1:], person[:, 1:]).T
            angles = self.scenario.generator(f"angles {robot}").normal(np.arctan2(y, x), sigma)
            if self.widest_angle < pi:
                angles = np.arcsin(se2.wrap(pi * np.sin(angles) / edge) / pi * edge)
            for stamp, angle in zip(person[:, 0].tolist(), se2.wrap(angles).tolist(), strict=True):
                yield Bearing(robot, self.tag, stamp, angle, sigma)


def draw_case(case_number: int) -> Case:
    """Return the case with this number. It depends on nothing else."""
    random = np.random.default_rng([case_number, *b"tags"])
    kind, period = list(KINDS)[case_number % len(KINDS)], float(random.choice((0.1, 0.2, 0.2)))
    observers = int(random.integers(*{"antennas": (1, 2), "angle": (1, 3)}.get(kind, (2, 6))))
    scenario = Scenario(
        seed=case_number,
        robots=observers + (kind == "robot"),
        people=int(kind != "robot"),
        route="warehouse",
        area=random.uniform(10.0, 24.0),
        speed=random.uniform(0.3, 1.0),
        parked=3.0,
        period=period,
        steps=round(DURATION_S / period),
        gyro=bool(random.integers(2)),
        sensors=("range",),
        range_sigma=random.uniform(0.03, 0.1),
        range_slow_sigma=random.uniform(0.0, 0.05),
        range_bias=random.uniform(0.0, 0.08),
        bearing_sigma=random.uniform(0.03, 0.12),
    )
    if random.uniform() < 0.3:
        scenario = replace(scenario, nlos=random.uniform(0.03, 0.1), nlos_burst=2.5, nlos_excess=0.9)
    if kind == "robot":
        return Case(kind, scenario, dies_at=random.uniform(10.0, 25.0))
    scenario = replace(scenario, walking_speed=random.uniform(0.6, 1.5))
    if kind == "antennas":
        return Case(kind, replace(scenario, antennas=3, antenna_spacing=random.uniform(0.4, 1.2)))
    return Case(kind, scenario, widest_angle=float(random.choice((pi, pi / 2, pi / 3))))


def follow(case: Case) -> Outcome:
    """Replay a case from known initial poses, and judge the tag as the first robot sees it."""
    return judge([run(case.simulate(), "known", egos=["r1"]).pairs["r1", case.tag]])


def measure(options: Options) -> str:
    """Return the table of the population, and print the numbers of the tags that mislead."""
    numbers = options.seed_range(TAGS)
    outcomes: dict[Kind, dict[int, Outcome]] = {}
    for case in map(draw_case, numbers):
        seed = case.scenario.seed
        outcomes.setdefault(case.kind, {})[seed] = follow(replace(case, scenario=options.scenario(case.scenario, seed)))
    rows = []
    for kind in filter(outcomes.__contains__, KINDS):
        found = summarize(outcomes[kind])
        cells = (number(value, 1) for value in (found.largest_wrong_m, 100 * found.located, 100 * found.coverage))
        rows.append([KINDS[kind], f"{len(found.misled)} of {len(outcomes[kind])}", *cells, number(found.median_rmse_m)])
        print(f"Misled for 2 s or more, {kind}: {', '.join(map(str, found.misled)) or 'none'}.", file=sys.stderr)
    return f"{table(COLUMNS, rows)}\n\nRandom tags {numbers[0]} to {numbers[-1]}."
