"""The program that runs under callgrind to count the CPU instructions of solver calls and updates.

A forked child inherits its parent's count. Each call therefore runs in one child, after another child that does
nothing, and the difference between their counts belongs to the call. Counting is switched on only before the first
call, because it slows the program down considerably.
"""

import gc
import json
import os
import pickle
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

from dgorl.configuration import Configuration
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices, Problem
from dgorl.localizer import Localizer
from dgorl.measurements import Measurement, known_at

Work = Callable[[], object]
WARM_UP_CALLS = 10


class SolveJob(NamedTuple):
    """A job that solves one graph with the native core."""

    problem: Problem
    newest: Indices
    tolerance: float

    def work(self) -> Iterator[Work]:
        """Yield one function, which solves the graph and whose instructions are to be counted."""
        # One-time work must not be counted. Python specializes a function's bytecode during its first calls.
        for _ in range(WARM_UP_CALLS):
            native.solve(*self)
            native.graph.cache_clear()
        yield lambda: native.solve(*self)


class UpdateJob(NamedTuple):
    """A job that runs a robot's updates at ``stamps``. Only the last ``counted`` updates are counted."""

    robot: str
    configuration: Configuration
    measurements: Sequence[Measurement]
    stamps: Sequence[float]
    counted: int

    def work(self) -> Iterator[Work]:
        """Run the earlier updates, and then yield a function for each update whose instructions are to be counted."""
        localizer, waiting = Localizer(self.robot, self.configuration), list(reversed(self.measurements))

        def tick(now: float) -> None:
            while waiting and known_at(waiting[-1]) <= now:
                localizer.add(waiting.pop())
            localizer.update(now)

        for now in self.stamps[: -self.counted]:
            tick(now)
        for now in self.stamps[-self.counted :]:
            yield partial(tick, now)
            # The counted update ran in a child process, so this process must repeat it.
            tick(now)


def main() -> None:
    """Run the pickled jobs in the file that the command line names, and print JSON.

    For each counted call, the output has the IDs of an idle child process and of the child that made the call.
    """
    jobs: list[SolveJob | UpdateJob] = pickle.loads(Path(sys.argv[1]).read_bytes())
    children: list[tuple[int, int]] = []
    for job in jobs:
        for work in job.work():
            if not children:
                gc.collect()
                gc.disable()
                subprocess.run(["callgrind_control", "-i", "on", str(os.getpid())], check=True, capture_output=True)
            children.append((_child(lambda: None), _child(work)))
    print(json.dumps(children))


def _child(work: Work) -> int:
    """Run the work in a child process, wait for it, and return its process id."""
    child = os.fork()
    if child == 0:
        work()
        os._exit(0)
    os.waitpid(child, 0)
    return child


if __name__ == "__main__":
    main()
