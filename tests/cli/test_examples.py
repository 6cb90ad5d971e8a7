"""The examples work: the systemd unit, the Python programs and the notebook."""

import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from dgorl.cli.commands.agent import Options
from dgorl.cli.parsing import parse
from tests.support.commandline import ENVIRONMENT
from tests.support.live.ports import free_port

EXAMPLES = Path(__file__).parents[2] / "examples"
UNIT = EXAMPLES / "systemd" / "dgorl-agent@.service"

TEAM = "team: barn\ninsecure: true\nrobots: {r1: {}, r2: {}}\ntransport: {addresses: {r1: tcp/127.0.0.1:0}}\n"


def test_the_agent_accepts_the_command_of_the_systemd_unit():
    (command,) = re.findall(r"^ExecStart=(.*)$", UNIT.read_text(encoding="utf-8"), re.MULTILINE)
    program, agent, *arguments = shlex.split(command.replace("%i", "r1"))
    assert (Path(program).name, agent) == ("dgorl", "agent")
    options = parse(Options, "agent", None, arguments)
    assert (options.robot, options.local) == ("r1", "tcp/127.0.0.1:7448")
    assert options.key
    assert options.journal


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="systemd-analyze is not installed")
def test_systemd_accepts_the_unit(tmp_path):
    unit = tmp_path / "dgorl-agent@r1.service"
    unit.write_text(UNIT.read_text(encoding="utf-8").replace("/opt/dgorl/bin/dgorl", sys.executable), encoding="utf-8")
    done = subprocess.run(["systemd-analyze", "verify", "--man=no", unit], capture_output=True, text=True, timeout=60)
    complaints = [line for line in done.stderr.splitlines() if "dgorl-agent" in line]
    assert not complaints, done.stderr


@pytest.mark.long
def test_the_feed_example_sends_measurements_and_receives_estimates(tmp_path):
    endpoint = f"tcp/127.0.0.1:{free_port()}"
    (tmp_path / "team.yaml").write_text(TEAM, encoding="utf-8")
    command = [sys.executable, "-m", "dgorl", "agent", "--robot", "r1", "--team", "team.yaml", "--local", endpoint]
    with subprocess.Popen(
        command, cwd=tmp_path, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as agent:
        try:
            assert agent.stdout is not None
            agent.stdout.readline()  # The first estimate shows that the agent is ready.
            feed = [sys.executable, str(EXAMPLES / "feed.py"), "--endpoint", endpoint, "--seconds", "2.5"]
            output = subprocess.run(feed, capture_output=True, text=True, timeout=60, check=True).stdout
        finally:
            agent.terminate()
            agent.communicate(timeout=60)
    estimates = [json.loads(line) for line in output.splitlines()]
    assert any(estimate["data"].startswith("r1:") for estimate in estimates)
    assert not any(estimate["rejected"] for estimate in estimates)
    assert agent.returncode == 0


def program(name: str, *arguments: object) -> str:
    """Run an example and return its output."""
    command = [sys.executable, str(EXAMPLES / name), *map(str, arguments)]
    done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.long
def test_the_log_example_prints_one_line_per_update(small):
    lines = program("log.py", small).splitlines()
    assert len(lines) == 12
    assert lines[0].startswith(("0.5 isolated None ", "0.5 ambiguous None "))  # r2 may start out of range.


@pytest.mark.long
def test_the_live_loop_example_prints_a_suggestion_for_each_peer():
    lines = program("live_loop.py", "--seconds", 3, "--rate", 10).splitlines()
    assert lines[-1].startswith("  3.0 s  r2 is ")
    assert lines[-1].count("r1: circle left") == 2


@pytest.mark.slow
def test_the_formation_example_assembles_its_triangle():
    first, *_, last = program("formation.py", 3).splitlines()
    assert first.endswith("maneuvers: r1, r2, r3")
    assert "tracked" in last
    assert float(re.search(r"slot error +(\S+) m", last)[1]) < 1.0


@pytest.mark.slow
def test_the_follow_me_example_follows_and_stops():
    *following, lost = program("follow_me.py").splitlines()
    # With realistic radios, the person is located only about two thirds of the time. The example steers without that.
    assert all(re.search(r", [23]\.\d m away, the robot drives", line) for line in following)
    assert len(following) == 5
    assert lost.endswith("the robot stops")


@pytest.mark.slow
def test_the_notebook_shows_maps():
    nbformat, nbclient = pytest.importorskip("nbformat"), pytest.importorskip("nbclient")
    notebook = nbformat.read(EXAMPLES / "notebook.ipynb", as_version=4)
    nbclient.NotebookClient(notebook, timeout=120, kernel_name="python3").execute()
    outputs = {cell.id: cell.outputs for cell in notebook.cells if cell.cell_type == "code"}
    assert all("image/png" in outputs[name][0].data for name in ("map-early", "map-late"))
    assert "'r4': ('tracked'" in outputs["numbers"][0].data["text/plain"]


@pytest.mark.long
@pytest.mark.parametrize(("options", "largest_m"), [((), 1.0), (("--perfect",), 0.1)])
def test_the_triangle_forms_in_another_simulator(options, largest_m):
    pytest.importorskip("irsim")
    found = re.findall(r"is (\S+) m from its slot, and has touched: False", program("in_irsim.py", *options))
    assert len(found) == 2
    assert max(map(float, found)) < largest_m


JOBS = ("formation", "coverage", "perimeter", "transport")


def run_job(*arguments: object) -> tuple[list[float], float]:
    """Return how far each robot has driven in a job, and the least distance of two."""
    command = [sys.executable, "-m", "examples.jobs.hall", *map(str, arguments)]
    done = subprocess.run(command, cwd=EXAMPLES.parent, env=ENVIRONMENT, capture_output=True, text=True, timeout=240)
    assert done.returncode == 0, done.stderr
    *driven, closest = map(float, re.findall(r"(?:has driven|closer than) (\S+) m", done.stdout))
    return driven, closest


@pytest.mark.long
@pytest.mark.parametrize("job", JOBS)
def test_each_job_runs_in_another_simulator(job):
    pytest.importorskip("irsim")
    driven, closest = run_job(job, "--simulator", "ir-sim", "--seconds", 45)
    assert len(driven) == 4
    assert min(driven) > 5.0
    assert closest > 0.4


@pytest.mark.slow
@pytest.mark.parametrize("job", JOBS)
def test_each_job_runs_against_live_agents(job):
    driven, closest = run_job(job, "--simulator", "live", "--seconds", 60)
    assert min(driven) > 5.0
    assert closest > 0.4
