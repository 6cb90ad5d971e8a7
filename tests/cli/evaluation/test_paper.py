"""Small end-to-end runs of ``dgorl paper``."""

import json
import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import numpy as np
import pytest

from dgorl.research.comparison.experiment.experiments import Paper
from dgorl.research.comparison.experiment.results import read
from tests.support.commandline import INTERRUPTED, Dgorl, error_line
from tests.support.pictures import pixels

pytestmark = pytest.mark.long

TINY = ("--trials", 1, "--steps", 6)
CLAIMS = (
    "relative RMSE lower than that of split covariance intersection, same inputs, known initial poses",
    "relative RMSE lower than that of TRN with split CI, which also uses a terrain map, known initial poses",
    "relative RMSE lower than that of TRN, with ranges of σ 0.1 m, known initial poses",
    "absolute RMSE lower than that of TRN, with ranges of σ 0.5 m, known initial poses",
    "relative RMSE ÷ that of GTSAM's fixed-lag smoother, same window, known initial poses",
    "CPU time of an update ÷ that of gtsam-fixed-lag, known initial poses",
    "absolute error, mean, known initial poses, no alignment",
    "localization error over the side of 60 m",
    "localization error over the mean distance between robots",
    "absolute error, mean, each run SE(2)-aligned once",
    "solver time per graph, 5 robots, 60 keyframes, from tracking: DGORL",
    "CPU of one robot's process at 2 Hz, known initial poses",
    "relative position RMSE ÷ expected Cramér–Rao bound, known initial poses",
    "relative position RMSE of located peers ÷ bound, unknown initial poses",
    "updates at which the mean NEES lies in its 95 % band, known initial poses",
    "inside the 95 % ellipse, known initial poses",
)


WITHOUT_COMPILER = {**INTERRUPTED, "PATH": "", "CXX": ""}


PROGRAM = """
import sys
from dgorl.cli.commands import paper
from dgorl.cli.entry import start
from dgorl.research.comparison.experiment import rounds

rounds.NETWORKS = ((5, True),)
if not {with_figures}:
    paper.write_figures = lambda *_: []
sys.exit(start())
"""
"""A script that runs the command without its slowest parts: the 20-robot network and, optionally, the figures."""


def command(out: Path, *arguments: object, with_figures: bool = False) -> list[str]:
    program = PROGRAM.format(with_figures=with_figures)
    return [sys.executable, "-c", program, "paper", "--out", out.name, *map(str, (*TINY, *arguments))]


def paper(out: Path, *arguments: object, with_figures: bool = False) -> subprocess.CompletedProcess[str]:
    """Run a tiny experiment without a compiler, because compiling g2o takes half a minute."""
    argv = command(out, *arguments, with_figures=with_figures)
    return subprocess.run(
        argv, cwd=out.parent, env=WITHOUT_COMPILER, capture_output=True, text=True, timeout=600, check=False
    )


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("paper") / "out"
    done = paper(out, "--workers", 2, with_figures=True)
    assert done.returncode == 0, done.stderr
    assert "absolute error" in done.stdout
    assert done.stderr == ""
    return out


@pytest.mark.slow
def test_everything_is_written(folder: Path) -> None:
    written = {str(p.relative_to(folder)) for p in folder.rglob("*") if p.is_file() and p.parent.name != "parts"}
    written.discard(".dgorl-files")
    figures = {
        f"figures/{name}.{end}"
        for name in ("trajectories", "rmse", "comparison", "cpu", "distribution")
        for end in ("png", "pdf")
    }
    tables = {f"{name}{suffix}.parquet" for name in ("trials", "ranging") for suffix in ("", "_timings")}
    assert written == {"claims.md", "claims.json", "report.html"} | tables | figures
    for path in folder.glob("figures/*.png"):
        assert (np.ptp(pixels(path), axis=2) > 0.2).mean() > 0.001, f"{path.name} has no colored curves"
    table = read(folder / "trials.parquet")
    assert len(table["step"]) == sum(len(t.estimators) * 5 * t.scenario.steps for t in Paper(trials=1, steps=6).plan())


@pytest.mark.slow
def test_every_claim_has_its_row(folder: Path) -> None:
    page = (folder / "claims.md").read_text(encoding="utf-8")
    result = {
        claim["claim"]: claim for claim in json.loads((folder / "claims.json").read_text(encoding="utf-8"))["claims"]
    }
    for name in CLAIMS:
        assert f"| {name} |" in page
        assert result[name]["command"].startswith("dgorl paper --out")
        assert result[name]["trials"] == 1
    for figure in ("4.2 m", "8 %", "23 %", "10.2 ± 2.7 ms", "143 ± 49 %"):
        assert figure in page
    assert "| solver g2o | – | – | – | – | – | – | – | not measured: g2o in C++ needs a C++17 compiler" in page
    with_target = [name for name in result if result[name]["asked"]]
    assert all(result[name]["met"] in (True, False) for name in with_target)


@pytest.mark.slow
def test_a_second_run_reuses_the_cache_and_gives_the_same_result(folder: Path, tmp_path: Path) -> None:
    folder = Path(shutil.copytree(folder, tmp_path / "out"))
    before = {p.name: (p.stat().st_mtime_ns, p.read_bytes()) for p in (folder / "parts").iterdir()}
    table, page = ((folder / name).read_bytes() for name in ("trials.parquet", "claims.md"))
    done = paper(folder, "--workers", 2, "--json")
    assert done.returncode == 0, done.stderr
    assert {p.name: (p.stat().st_mtime_ns, p.read_bytes()) for p in (folder / "parts").iterdir()} == before
    assert (folder / "trials.parquet").read_bytes() == table
    assert (folder / "claims.md").read_bytes() == page
    assert {claim["claim"] for claim in json.loads(done.stdout)["claims"]} >= set(CLAIMS)


@pytest.mark.slow
def test_an_interrupted_run_keeps_finished_trials(folder: Path, tmp_path: Path) -> None:
    out = tmp_path / "out"
    process = subprocess.Popen(
        command(out, "--workers", 1), cwd=tmp_path, env=WITHOUT_COMPILER, text=True,
        stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True,
    )  # fmt: skip
    end = time.monotonic() + 300
    while not list(out.glob("parts/[!.]*.errors.parquet")) and time.monotonic() < end:
        time.sleep(0.02)
    os.killpg(process.pid, signal.SIGINT)
    stdout, stderr = process.communicate(timeout=60)
    assert process.returncode == 130
    assert stdout == ""
    assert stderr.endswith("nterrupted\n")
    assert "Run the same command again to continue" in stderr
    assert "Traceback" not in stderr
    finished = list(out.glob("parts/[!.]*.errors.parquet"))
    assert finished
    stamps = [part.stat().st_mtime_ns for part in finished]
    # Reuse the measurements that are not trials, to save time.
    for measured in folder.glob("parts/*.json"):
        shutil.copy(measured, out / "parts")
    done = paper(out, "--workers", 1)
    assert done.returncode == 0, done.stderr
    assert [part.stat().st_mtime_ns for part in finished] == stamps
    assert (out / "trials.parquet").read_bytes() == (folder / "trials.parquet").read_bytes()


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("--trials", 0), "--trials must be at least 1, got 0"),
        (("--workers", 0), "--workers must be at least 1, got 0"),
        (("--steps", -1), "--steps must be at least 1, got -1"),
        (("--seed", -1), "--seed must be at least 0, got -1"),
    ],
)
def test_bad_arguments(dgorl: Dgorl, tmp_path: Path, arguments: tuple[object, ...], message: str) -> None:
    assert message in error_line(dgorl("paper", "--out", tmp_path / "out", *arguments))
    assert not (tmp_path / "out").exists()


def test_an_output_path_that_is_a_file_is_refused(dgorl: Dgorl, tmp_path: Path) -> None:
    (tmp_path / "out").write_text("", encoding="utf-8")
    assert "a file, not a folder" in error_line(dgorl("paper", "--out", tmp_path / "out", *TINY))


@pytest.mark.slow
def test_an_unreachable_cluster_is_reported(dgorl: Dgorl, tmp_path: Path) -> None:
    done = dgorl("paper", "--out", tmp_path / "out", *TINY, "--cluster", "tcp://127.0.0.1:9")
    assert "no Dask scheduler answers" in error_line(done)


def test_usage(dgorl: Dgorl) -> None:
    assert dgorl("paper").returncode == 2
    assert "\n  dgorl paper" in dgorl("paper", "--help").stdout
