"""Tests of `demo` and `config`, and of the exit codes, help and interrupts of all commands."""

import json
import re
import signal
import subprocess
import sys
from itertools import pairwise
from pathlib import Path

import pytest
import yaml

import dgorl as package
from dgorl.cli.main import main
from dgorl.configuration import Configuration, merge, supplied_settings
from dgorl.io.text import as_dict
from dgorl.logs.formats import read
from dgorl.measurements import Bearing, Range, Rssi
from dgorl.tools.plotting.style import ROBOTS
from tests.support.commandline import ENVIRONMENT, INTERRUPTED, Dgorl, Help, command, error_line
from tests.support.pictures import shows_color

COMMANDS = (
    "demo", "run", "inspect", "calibrate", "simulate", "paper", "agent", "ros2", "fleet", "monitor", "doctor", "keys",
    "config", "convert", "bench",
)  # fmt: skip


@pytest.mark.long
@pytest.mark.parametrize("name", COMMANDS)
def test_help_has_an_example(help_of: Help, name: str) -> None:
    done = help_of(name)
    assert done.returncode == 0
    assert done.stdout.count(f"\n  dgorl {name}") >= 1
    assert "--json" in done.stdout or name in ("agent", "ros2")  # These always print JSON.


def test_research_commands_and_options_are_listed_last(help_of: Help) -> None:
    for page, heading, usual, research in (
        ("", "Research", ("  run ", "  agent "), ("  paper ", "  bench ")),
        ("run", "research options", ("│ --config", "│ --smooth"), ("│ --window", "│ --solver", "│ --estimator")),
    ):
        before, after = help_of(page).stdout.split(heading, 1)
        assert all(name in before for name in usual)
        assert all(name in after and name not in before for name in research)


def test_overview_and_version(dgorl: Dgorl, help_of: Help) -> None:
    overview = help_of("")
    assert overview.returncode == 0
    assert all(f"  {name} " in overview.stdout for name in COMMANDS)
    assert dgorl("--version").stdout == f"dgorl {package.__version__}\n"


@pytest.mark.long
@pytest.mark.parametrize(
    "arguments",
    [
        [], ["rum"], ["--frob"], ["run"], ["run", "x", "--frob"], ["run", "x", "--period", "often"],
        ["run", "x", "--initial", "maybe"], ["run", "x", "--measurements", "smell"], ["simulate"],
        ["simulate", "--out", "x", "--motion", "zigzag"], ["config", "extra"], ["demo", "--seed", "x"],
    ],
)  # fmt: skip
def test_usage_errors_exit_with_code_2(dgorl: Dgorl, arguments: list[str]) -> None:
    done = dgorl(*arguments)
    assert done.returncode == 2
    assert done.stdout == ""
    assert done.stderr
    assert "Traceback" not in done.stderr


def test_an_unknown_command_suggests_the_closest_match(dgorl: Dgorl) -> None:
    assert "did you mean `run`?" in dgorl("rum").stderr


def test_the_config_template_lists_and_explains_every_default(dgorl: Dgorl) -> None:
    text = dgorl("config", "--research").stdout
    assert supplied_settings(merge(Configuration(), yaml.safe_load(text) or {}, "config")) == {}
    assert yaml.safe_load(re.sub(r"(?m)^( *)# ", r"\1", text)) == as_dict(Configuration())
    for above, line in pairwise(text.splitlines()):
        assert above.lstrip().startswith("## ") or not line.lstrip().startswith("# "), line
    assert json.loads(dgorl("config", "--json").stdout) == as_dict(Configuration())


def test_the_config_template_leaves_out_only_the_research_settings(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["config"]) == 0
    text = capsys.readouterr().out
    expected = as_dict(Configuration())
    for name in ("window", "candidates", "solver", "distribution", "optimize", "limits"):
        del expected[name]
    for section in ("radio", "ranging", "bearings"):
        del expected[section]["kernel"], expected[section]["width"]
    assert yaml.safe_load(re.sub(r"(?m)^( *)# ", r"\1", text)) == expected
    assert "dgorl config --research" in text


@pytest.mark.parametrize("flags", [[], ["--research"]])
def test_the_doctor_names_research_packages_only_on_request(
    flags: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    main(["doctor", "--json", *flags])
    subjects = {finding["what"].split()[0] for finding in json.loads(capsys.readouterr().out)["findings"]}
    research = {"g2opy", "gtsam", "pyarrow", "distributed"}
    assert "matplotlib" in subjects
    assert subjects & research == (research if flags else set())


@pytest.mark.long
def test_simulate_takes_every_option_and_the_seed(dgorl: Dgorl, tmp_path: Path) -> None:
    options = [
        "--robots", 4, "--area", 30, "--steps", 8, "--period", 1.0, "--speed", 0.4,
        "--sensors", "range,bearing",
        "--range-sigma", 0.2, "--path-loss-exponent", 2.5, "--shadowing-db", 3, "--shadowing-correlation", 2,
        "--reciprocity", 0.5, "--comm-range", 50, "--motion", "formation", "--nlos", 0.1,
        "--wheel-scale", 1.02,
        "--wheel-lag", 0.1, "--teleport", "r2@3:5", "--seed", 3,
    ]  # fmt: skip
    done = dgorl("simulate", *options, "--out", tmp_path / "a", "--json")
    assert done.returncode == 0, done.stderr
    log = read(tmp_path / "a")
    assert json.loads(done.stdout) == {
        "log": str(tmp_path / "a"), "robots": ["r1", "r2", "r3", "r4"], "measurements": len(log.measurements),
    }  # fmt: skip
    kinds = {type(m) for m in log.measurements}
    assert {Range, Bearing} <= kinds
    assert Rssi not in kinds
    dgorl("simulate", *options, "--out", tmp_path / "b")
    assert (tmp_path / "a/ranges.csv").read_bytes() == (tmp_path / "b/ranges.csv").read_bytes()
    dgorl("simulate", *options[:-1], 4, "--out", tmp_path / "b")
    assert (tmp_path / "a/ranges.csv").read_bytes() != (tmp_path / "b/ranges.csv").read_bytes()


def test_simulate_refuses_invalid_scenarios(dgorl: Dgorl, tmp_path: Path) -> None:
    assert "robots" in error_line(dgorl("simulate", "--robots", 0, "--out", tmp_path / "a"))
    assert "teleport" in error_line(dgorl("simulate", "--teleport", "r1", "--out", tmp_path / "a"))


@pytest.mark.slow
def test_the_demo_finds_five_robots_from_unknown_poses(dgorl: Dgorl, tmp_path: Path) -> None:
    done = dgorl("demo", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    out = tmp_path / "out/demo"
    tables = {path.stem for path in (out / "log").glob("*.csv")}
    assert tables == {"odometry", "imu", "ranges", "rssi", "groundtruth"}
    summary = json.loads((out / "summary.json").read_text("utf-8"))
    assert (len(summary["robots"]), summary["initial"], summary["measurements"]) == (5, "unknown", ["rssi", "range"])
    assert summary["team"]["tracked_fraction"] > 0.5
    assert summary["team"]["position_rmse_m"] < 0.5
    assert all(shows_color(out / "figures/trajectories.png", color) for color in ROBOTS[:5])
    assert "out/demo/figures/trajectories.png" in done.stdout
    assert not [word for word in ("calibrate", "doctor", "Warning") if word in done.stdout]


@pytest.mark.slow
def test_the_demo_of_the_paper_has_rssi_and_known_poses(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    summary = json.loads(dgorl("demo", "--paper", "--json", "--no-report", cwd=tmp_path).stdout)
    assert (summary["ticks"], summary["initial"], summary["measurements"]) == (100, "known", ["rssi"])
    assert read(tmp_path / "out/demo/log").measurements == package.simulate(package.Scenario()).measurements
    assert "only one of them" in error_line(dgorl("demo", "--paper", "--log", small))


def test_demo_of_a_log(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    done = dgorl("demo", "--log", small, "--json", "--no-report", cwd=tmp_path)
    assert json.loads(done.stdout)["log"] == str(small)
    assert (tmp_path / "out/small/summary.json").exists()


@pytest.mark.parametrize(
    ("name", "module"),
    [
        ("doctor", "dgorl.cli.main"),
        ("run", "numpy"),
        ("agent", "dgorl.cli.commands.agent"),
        ("config", "dgorl.configuration"),
        ("monitor", "rich"),
    ],
)
def test_an_interrupt_while_modules_are_imported(name: str, module: str) -> None:
    """The signal is sent when the command first imports this module."""
    template = """
import os, runpy, signal, sys
from importlib.abc import MetaPathFinder

class Interrupting(MetaPathFinder):
    def find_spec(self, name, path, target=None):
        if name == MODULE:
            os.kill(os.getpid(), signal.SIGINT)

signal.signal(signal.SIGINT, signal.default_int_handler)
sys.meta_path.insert(0, Interrupting())
sys.argv = ["dgorl", COMMAND, "--help"]
runpy.run_module("dgorl", run_name="__main__", alter_sys=True)
"""
    program = template.replace("MODULE", repr(module)).replace("COMMAND", repr(name))
    done = subprocess.run([sys.executable, "-c", program], env=INTERRUPTED, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout, done.stderr) == (130, "", "interrupted\n")


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "code", "message"), [("SIGINT", 130, "interrupted\n"), ("SIGTERM", -signal.SIGTERM, "")]
)
def test_a_signal_swallowed_by_a_destructor_is_repeated(name: str, code: int, message: str) -> None:
    program = """
import os, signal, sys, time
from dgorl.cli import main as line

class Swallowing:
    def __del__(self):
        os.kill(os.getpid(), signal.NUMBER)
        time.sleep(0.1)

def command(_):
    try:
        Swallowing()
        time.sleep(30)
    finally:
        time.sleep(2.5)
        print("cleaned up")

sys.unraisablehook = lambda unraisable: None
line.import_module = lambda name: type("Module", (), {"start": staticmethod(command)})
sys.exit(line.main(["demo"]))
"""
    done = subprocess.run(
        [sys.executable, "-c", program.replace("NUMBER", name)],
        capture_output=True,
        text=True,
        timeout=120,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler),
    )
    assert (done.returncode, done.stdout, done.stderr) == (code, "cleaned up\n", message)


def test_a_closed_pipe_prints_no_error() -> None:
    process = subprocess.Popen(command("config"), env=ENVIRONMENT, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert process.stdout is not None
    assert process.stderr is not None
    process.stdout.close()
    assert process.stderr.read() == b""
    process.stderr.close()
    assert process.wait(timeout=60) == 1
