"""The CPU measurements of the experiment: one robot's process, and the comparison of solvers."""

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict
from threading import Thread
from typing import Any

from dgorl.errors import MissingExtraError
from dgorl.research.comparison.experiment import one_robot
from dgorl.research.comparison.experiment.one_robot import Cost
from dgorl.research.comparison.experiment.results import FinishedTrials, write_text
from dgorl.research.comparison.solvers.comparison import compare_solvers
from dgorl.research.comparison.solvers.compiled import g2o_library
from dgorl.simulation.scenario import Scenario

ROBOTS = 10
"""The largest number of robot processes whose CPU use is measured. They mostly sleep, so they run beside the trials."""
GRAPHS = 10
PEERS = ("g2o",)


class CpuMeasurements:
    """CPU measurements that run alongside the trials, or that are cached from an earlier run."""

    def __init__(self, cache: FinishedTrials, scenarios: Sequence[Scenario], pace: float) -> None:
        self._scenarios = list(scenarios[:ROBOTS])
        self._running: list[Any] = []
        self._compiler: Thread | None = None
        about = [asdict(scenario) for scenario in self._scenarios]
        self._robots = cache.path_of("robots", scenarios=about, pace=pace)
        self._solvers = cache.path_of("solvers", graphs=self._graphs, peers=PEERS, seed=scenarios[0].seed)

    @property
    def _graphs(self) -> int:
        return min(GRAPHS, len(self._scenarios))

    @classmethod
    @contextmanager
    def start(cls, cache: FinishedTrials, scenarios: Sequence[Scenario], pace: float) -> Iterator[CpuMeasurements]:
        """Start the measurements that are not cached. Their processes end with the context."""
        measurements = cls(cache, scenarios, pace)
        if not measurements._solvers.exists():
            measurements._compiler = Thread(target=_compile, daemon=True)
            measurements._compiler.start()
        missing = [] if measurements._robots.exists() else measurements._scenarios
        with one_robot.processes(missing, "known", pace) as measurements._running:
            yield measurements

    def robots(self) -> list[Cost]:
        """Wait for the robot processes, and return the CPU use of each. Raises DgorlError if one fails."""
        if not self._robots.exists():
            costs = [one_robot.cost(process) for process in self._running]
            write_text(json.dumps([asdict(cost) for cost in costs]), self._robots)
        return [Cost(**entry) for entry in json.loads(self._robots.read_text(encoding="utf-8"))]

    def solvers(self) -> Mapping[str, Any]:
        """Return the solver comparison as a dictionary. Call this while nothing else is running."""
        if not self._solvers.exists():
            if self._compiler is not None:
                self._compiler.join()
            table = compare_solvers(self._graphs, self._scenarios[0].seed, peers=PEERS).as_dict()
            write_text(json.dumps(table), self._solvers)
        found: Mapping[str, Any] = json.loads(self._solvers.read_text(encoding="utf-8"))
        return found


def _compile() -> None:
    """Compile g2o in the background. The solver comparison reports any failure."""
    with suppress(MissingExtraError):
        g2o_library()
