"""Small end-to-end runs of ``dgorl bench``."""

import json
import subprocess
from pathlib import Path

import pytest
from rich.console import Console

from dgorl.cli.commands import bench
from dgorl.research.comparison.bench.baseline import Change, read, write
from dgorl.research.comparison.bench.cases import CASES, GRAPHS, TEAMS
from dgorl.research.comparison.bench.instructions import UpdateInstructions
from dgorl.research.comparison.bench.measure import Outcome, UpdateSummary
from dgorl.research.comparison.solvers.reference import Figure
from dgorl.research.comparison.solvers.table import SolverSummary
from tests.support.commandline import ENVIRONMENT, Dgorl, Help, command, error_line

TINY = ("--only", "5x10", "--graphs", 1, "--repeats", 3)


def run(*arguments: object, cwd: Path, **environment: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command("bench", *TINY, *arguments), cwd=cwd, env={**ENVIRONMENT, **environment}, capture_output=True,
        text=True, timeout=120, check=False,
    )  # fmt: skip


@pytest.mark.slow
def test_the_gate_fails_on_a_regression(dgorl: Dgorl, tmp_path: Path) -> None:
    path = tmp_path / "baseline.json"
    options = ("bench", *TINY, "--peers", "none", "--baseline", path)
    done = dgorl(*options, "--write-baseline", "--json")
    assert done.returncode == 0, done.stderr
    (native,) = json.loads(done.stdout)["cases"]["5x10"]["solvers"]
    assert (native["solver"], native["graphs"], native["reached"]) == ("native", 1, 1)
    (graph,) = read(path)["5x10"]

    # No machine is as fast as the first baseline or as slow as the second.
    fast, slow = ({"5x10": {graph: Figure(value, 0.0)}} for value in (1e-6, 1e9))
    write(fast, path)
    done = dgorl(*options, "--gate", "--write-baseline")
    assert done.returncode == 1
    *_, line = done.stderr.splitlines()
    assert line.startswith("5x10: ")
    assert "× the baseline's CPU time" in line
    assert read(path) != fast
    write(slow, path)
    assert dgorl(*options, "--gate").returncode == 0


@pytest.mark.slow
def test_an_unavailable_reference_solver_is_skipped(tmp_path: Path) -> None:
    done = run("--peers", "g2o", cwd=tmp_path, PATH="", CXX="")
    assert done.returncode == 0, done.stderr
    assert "g2o is left out: g2o in C++ needs a C++17 compiler" in done.stderr
    assert "5x10" in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("--graphs", 0), "--graphs must be at least 1, got 0"),
        (("--repeats", 0), "--repeats must be at least 1 without --instructions, got 0"),
        (("--repeats", -1, "--instructions"), "--repeats must be at least 0, got -1"),
        (("--peers", "none", "gtsam"), "--peers none cannot be combined"),
        (("--gate", "--baseline", "none.json"), "none.json: No such file"),
    ],
)
def test_invalid_options_are_explained(dgorl: Dgorl, arguments: tuple[object, ...], message: str) -> None:
    assert message in error_line(dgorl("bench", *arguments))


def test_help_names_every_case(help_of: Help) -> None:
    text = " ".join(help_of("bench").stdout.replace("│", " ").split())
    assert all(f" {case}" in text for case in CASES)


def test_tables_fit_a_terminal(capsys: pytest.CaptureFixture[str]) -> None:
    solvers = [
        SolverSummary("range", "tracking", name, 10, *(1234.5,) * 8, 40, 40, 10, 1e-9, 1234.5, 1234.5)
        for name in ("native", "native, told", "g2o", "gtsam")
    ]
    estimators = [UpdateSummary(name, 10, *(1234.5,) * 5) for name in ("dgorl", "calibration: false", "gtsam")]
    outcomes = {case: Outcome(tuple(solvers), ()) for case in GRAPHS}
    outcomes |= {case: Outcome((), tuple(estimators)) for case in TEAMS}
    changes = [Change(case, unit, 1e9, 10.0, 10.0) for case in CASES for unit in ("CPU time", "instructions")]
    instructions = {case: UpdateInstructions(1.2e10, 1.2e10, 1.2e10) for case in TEAMS}
    bench.show(outcomes, instructions, changes, Console(width=80, force_terminal=False))
    lines = capsys.readouterr().out.splitlines()
    assert max(map(len, lines)) <= 80
    assert not [line for line in lines if "…" in line]
    assert sum("10/10" in line for line in lines) == 4 * len(GRAPHS)
