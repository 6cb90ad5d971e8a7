"""Counts the instructions of the solver and of updates with callgrind. The counts do not depend on machine load."""

import json
import os
import pickle
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from dgorl.errors import DgorlError, MissingExtraError
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.research.comparison.bench.counted import SolveJob, UpdateJob
from dgorl.research.comparison.solvers.graphs import SolverGraph
from dgorl.runtime.resources import supervised_process

COUNTED = re.compile(r"==(\d+)== Collected\s*:\s*(\d+)")


@dataclass(frozen=True)
class UpdateInstructions:
    """CPU instruction counts of the estimator: the median update, the costliest one, and per second of log time.

    The costliest update includes a checkpoint.
    """

    tick: float
    node: float
    second: float


def count_instructions(graphs: Sequence[SolverGraph]) -> list[int]:
    """Count the instructions that the core needs to build and solve each graph and compute its marginals.

    Raises MissingExtraError if valgrind is not installed, and DgorlError if it fails.
    """
    return _count([SolveJob(graph.problem, graph.newest, GRAPH.update_tolerance) for graph in graphs])


def count_update_instructions(ticking: UpdateJob) -> UpdateInstructions:
    """Count the CPU instructions of one robot's updates over 5 s, which include one checkpoint.

    Raises MissingExtraError if valgrind is not installed, and DgorlError if it fails.
    """
    each = _count([ticking])
    return UpdateInstructions(median(each), max(each), sum(each) / CHECKPOINT_INTERVAL)


def _count(jobs: Sequence[SolveJob | UpdateJob]) -> list[int]:
    """Run the jobs under callgrind, and return the instruction count of each solver call or update in them."""
    valgrind = shutil.which("valgrind")
    if valgrind is None:
        raise MissingExtraError(
            "counting instructions needs valgrind; install it, for example with `apt-get install valgrind`"
        )
    with TemporaryDirectory() as folder:
        jobs_file = Path(folder) / "jobs"
        jobs_file.write_bytes(pickle.dumps(jobs))
        command = [valgrind, "--tool=callgrind", "--instr-atstart=no", "--callgrind-out-file=/dev/null",
                   f"--log-file={folder}/%p.log"]  # fmt: skip
        arguments = [*command, sys.executable, "-m", "dgorl.research.comparison.bench.counted", str(jobs_file)]
        pipe, environment = subprocess.PIPE, {**os.environ, "PYTHONHASHSEED": "0"}
        with supervised_process(arguments, env=environment, stdout=pipe, stderr=pipe) as process:
            out, errors = process.communicate()
        if process.returncode:
            cause = (errors.strip().splitlines() or [f"exit code {process.returncode}"])[-1]
            raise DgorlError(f"the benchmark failed under valgrind: {cause}")
        output = "\n".join(log.read_text(encoding="utf-8") for log in Path(folder).glob("*.log"))
    counted = {int(process): int(count) for process, count in COUNTED.findall(output)}
    try:
        return [counted[working] - counted[idle] for idle, working in json.loads(out)]
    except KeyError as error:
        raise DgorlError("valgrind did not report an instruction count") from error
