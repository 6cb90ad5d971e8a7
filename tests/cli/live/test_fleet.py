"""`dgorl fleet` gives the same estimates as a replay, and survives network faults and killed agents."""

import csv
import json
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from statistics import median
from typing import Any

import pytest

from dgorl import Range
from dgorl.logs import formats
from dgorl.logs.writer import write_folder
from dgorl.measurements import known_at
from dgorl.protocol.journal.read import contents
from dgorl.protocol.journal.recompute import names_by_epoch
from dgorl.protocol.journal.schema import read_data_column
from tests.support.commandline import INTERRUPTED, Dgorl, command, error_line, killed_afterward, wait_for
from tests.support.recordings import ROOT, recording

pytestmark = pytest.mark.long

PAIRS = (("r1", "r2"), ("r4", "r3"), ("r1", "r4"), ("r3", "r2"))
"""The first two pairs are on the same side of the partition, and the last two are on opposite sides."""


def table(folder: Path, ego: str, peer: str) -> list[dict[str, str]]:
    with (folder / "relative" / ego / f"{peer}.csv").open() as file:
        return list(csv.DictReader(file))


@pytest.fixture(scope="module")
def log(dgorl: Dgorl, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A log of three robots that lasts 10 s."""
    log = tmp_path_factory.mktemp("logs") / "three"
    done = dgorl("simulate", "--robots", 3, "--steps", 20, "--area", 20, "--sensors", "rssi,range", "--out", log)
    assert done.returncode == 0, done.stderr
    return log


def run(dgorl: Dgorl, *argv: object, with_report: bool = False) -> tuple[dict[str, Any], str]:
    done = dgorl("fleet", *argv, "--json", *(() if with_report else ("--no-report",)))
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout), done.stderr


def run_until_agents_keep_up(
    dgorl: Dgorl, *argv: object, rate: float, kept_up: Callable[[dict[str, Any]], bool]
) -> tuple[dict[str, Any], str]:
    """Run a fleet, and repeat it at a third of the playback rate as long as ``kept_up(summary)`` is false.

    Agents work to deadlines in log time, which a busy machine misses. A defect persists at the lowest rate too.
    """
    for slowdown in (1, 3, 9):
        summary, stderr = run(dgorl, *argv, "--rate", rate / slowdown)
        if kept_up(summary):
            break
    return summary, stderr


def has_equal_data(summary: dict[str, Any]) -> bool:
    return summary["checks"]["equal_data"]


def assert_same_final_estimates(fleet: Path, replayed: Path, members: set[str]) -> None:
    """Assert that the fleet's last estimates equal those of a replay bit for bit."""
    final = json.loads((fleet / "final.json").read_text())
    assert final["egos"].keys() | {"world"} == members
    for ego, peers in final["egos"].items():
        assert set(peers) == members - {ego}
        for peer, estimate in peers.items():
            row = table(replayed, ego, peer)[-1]
            assert float(row["t"]) == final["stamp"]
            assert [float(row[name]) for name in ("x", "y", "theta")] == estimate["pose"]
            assert row["status"] == estimate["status"]


@pytest.mark.slow
def test_distributed_optimization_runs_over_the_network(dgorl: Dgorl, log: Path, tmp_path: Path) -> None:
    def has_converged(summary: dict[str, Any]) -> bool:
        return "distribution" in summary and summary["distribution"]["cost_gap"]["median"] < 0.05

    argv = (log, "--distribution", "gbp", "--initial", "known", "--duration", 5, "--settle", 1, "--out", tmp_path)
    summary, stderr = run_until_agents_keep_up(dgorl, *argv, rate=1, kept_up=has_converged)
    assert has_converged(summary), summary.get("distribution")
    assert summary["distribution"]["way"] == "gbp"
    assert "Distributed optimization produced " in stderr


def test_a_fleet_on_a_reliable_network_matches_a_replay(dgorl: Dgorl, log: Path, tmp_path: Path) -> None:
    fleet, replayed = tmp_path / "fleet", tmp_path / "run"
    summary, stderr = run(dgorl, log, "--rate", 5, "--initial", "known", "--out", fleet, with_report=True)
    assert summary["checks"] == {"robots": ["r1", "r2", "r3"], "equal_data": True, "equal_estimates": True}
    assert "Data: equal (r1, r2, r3)" in stderr
    assert dgorl("run", log, "--initial", "known", "--out", replayed, "--no-report").returncode == 0
    assert_same_final_estimates(fleet, replayed, {"r1", "r2", "r3", "world"})
    live_rows, known = (
        [line.split(",")[:4] for line in (folder / "calibration.csv").read_text().splitlines()]
        for folder in (fleet, replayed)
    )
    assert live_rows == known
    assert "path_loss_exponent" in {row["parameter"] for row in summary["calibration"]}
    rows = table(fleet, "r1", "r2")
    assert [float(row["t"]) for row in rows] == sorted({float(row["t"]) for row in rows})
    first, last = (read_data_column(row["data"]) for row in (rows[0], rows[-1]))
    assert last.keys() >= {key for key in first if key[0] == "r1"}
    for traffic in summary["traffic"].values():
        assert 0 < traffic["payload_bytes_per_s"] < 4000
        assert traffic["wire_bytes_per_s"] is None or traffic["wire_bytes_per_s"] > traffic["payload_bytes_per_s"] / 2
        assert traffic["bundles"] > 0
    assert (fleet / "figures" / "trajectories.png").is_file()
    assert (fleet / "report.html").is_file()
    assert dgorl("run", fleet / "live/r1.journal", "--out", fleet, "--no-report").returncode == 0
    assert (fleet / "live/r1.journal").is_file()
    run(dgorl, log, "--rate", 10, "--duration", 2, "--settle", 0, "--out", fleet)  # Reading did not block replacing.


@pytest.mark.slow
def test_agents_agree_despite_network_faults_a_restart_and_a_late_join(dgorl: Dgorl, tmp_path: Path) -> None:
    size = ("--simulation.robots", 3, "--simulation.steps", 48, "--simulation.area", 20)
    team = ("--simulate", *size, "--simulation.sensors", "rssi,range")
    faults = ("--loss", 0.3, "--delay", "0-0.3", "--duplicate", 0.2, "--reorder", 0.2, "--topology", "line")
    events = ("--kill", "r2@3", "--join", "r2@5", "--join", "r3@2", "--partition", "r1|r2,r3:6-8")
    argv = (*team, "--settle", 20, *faults, *events, "--out", tmp_path)
    summary, _ = run_until_agents_keep_up(dgorl, *argv, rate=3, kept_up=has_equal_data)
    assert summary["checks"]["robots"] == ["r1", "r2", "r3"]
    assert summary["checks"]["equal_data"]
    assert summary["checks"]["equal_estimates"]
    assert float(table(tmp_path, "r3", "r1")[0]["t"]) >= 2.0
    holdings = read_data_column(table(tmp_path, "r2", "r1")[-1]["data"])
    assert [robot for robot, _ in holdings].count("r2") == 1  # The restarted agent continued its epoch.


@pytest.mark.slow
def test_both_sides_of_a_partition_keep_running_and_merge_again(dgorl: Dgorl, tmp_path: Path) -> None:
    size = ("--simulation.robots", 4, "--simulation.steps", 50, "--simulation.area", 20)
    team = ("--simulate", *size, "--simulation.odometry-noise", 0.2)
    argv = (*team, "--simulation.sensors", "range", "--initial", "known", "--partition", "r1,r2|r3,r4:5-15")
    summary, _ = run_until_agents_keep_up(dgorl, *argv, "--out", tmp_path, rate=4, kept_up=has_equal_data)
    assert summary["checks"] == {"robots": ["r1", "r2", "r3", "r4"], "equal_data": True, "equal_estimates": True}
    during_partition = {
        pair: [row for row in table(tmp_path, *pair) if 7.0 <= float(row["t"]) < 15.0] for pair in PAIRS
    }
    for (ego, peer), rows in during_partition.items():
        ages = [float(row["age"]) for row in rows]
        if (ego, peer) in PAIRS[:2]:
            # Data sometimes arrives just after its update, and a random walk cannot be predicted meanwhile.
            assert sum(row["status"] in ("position", "tracked") for row in rows) > len(rows) / 2
            assert median(ages) < 2.0
        else:
            assert max(ages) > 7.0
    assert float(table(tmp_path, "r1", "r4")[-1]["age"]) < 2.0


@pytest.mark.slow
def test_no_bundle_is_lost_or_renamed_when_every_agent_is_killed(dgorl: Dgorl, log: Path, tmp_path: Path) -> None:
    kills = [(f"r{k % 3 + 1}", 1.13 + 1.31 * k) for k in range(6)]
    events = [word for robot, t in kills for word in ("--kill", f"{robot}@{t:.2f}", "--join", f"{robot}@{t + 0.7:.2f}")]
    summary, _ = run_until_agents_keep_up(dgorl, log, *events, "--out", tmp_path, rate=2, kept_up=has_equal_data)
    assert summary["checks"] == {"robots": ["r1", "r2", "r3"], "equal_data": True, "equal_estimates": True}
    journals = [contents(tmp_path / "live" / f"{robot}.journal") for robot in ("r1", "r2", "r3")]
    assert all(journal.bundles == journals[0].bundles for journal in journals)
    assert [len(journal.runs) for journal in journals] == [3, 3, 3]
    numbers = names_by_epoch(journals[0].bundles)
    assert [robot for robot, _ in sorted(numbers)] == ["r1", "r2", "r3"]  # Every agent continued its epoch.
    assert all(len(sequence) == 1 and sequence.low == 0 for sequence in numbers.values())


@pytest.mark.slow
def test_mrclam_faster_than_real_time_matches_a_replay(dgorl: Dgorl, tmp_path: Path) -> None:
    """Five agents at twenty times real time need an idle machine, so a busy one gets a lower rate."""
    complete = formats.read(recording("mrclam6"), ("range", "bearing"))
    end = min(map(known_at, complete.measurements)) + 80.0
    path = tmp_path / "log"
    # An agent cannot see how long a run of equal ranges will last, so it rejects some that a recording keeps.
    seen = set()

    def is_new(m) -> bool:
        key = (m.robot, m.peer, m.range) if isinstance(m, Range) else m
        return key not in seen and not seen.add(key)

    kept = tuple(m for m in complete.measurements if known_at(m) <= end and is_new(m))
    write_folder(replace(complete, measurements=kept), path)
    argv = (path, "--initial", "known", "--config", ROOT / "configs" / "mrclam.yaml", "--out")
    summary, _ = run_until_agents_keep_up(
        dgorl, *argv, tmp_path / "fleet", "--substep", 0, rate=20, kept_up=has_equal_data
    )
    assert summary["checks"]["equal_estimates"]
    assert dgorl("run", *argv, tmp_path / "run").returncode == 0
    assert_same_final_estimates(tmp_path / "fleet", tmp_path / "run", {"r1", "r2", "r3", "r4", "r5", "world"})


@pytest.fixture(scope="module")
def earlier_results(dgorl: Dgorl, log: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("earlier") / "out"
    run(dgorl, log, "--rate", 10, "--duration", 2, "--settle", 0, "--out", out)
    return out


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="the test reads /proc")
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_an_interrupted_fleet_stops_its_agents_and_keeps_earlier_results(
    log: Path, earlier_results: Path, tmp_path: Path, number: signal.Signals
) -> None:
    out = Path(shutil.copytree(earlier_results, tmp_path / "out"))
    before = {path: path.read_bytes() for path in out.rglob("*") if path.is_file()}
    assert out / "live" / "team.yaml" in before
    assert not (out / "live-unfinished").exists()
    argv = command("fleet", log, "--rate", 0.1, "--out", out, "--live")
    with (
        subprocess.Popen(argv, env=INTERRUPTED, stderr=subprocess.PIPE, text=True) as process,
        killed_afterward(process),
    ):
        logs = [out / "live-unfinished" / f"r{k}.log" for k in (1, 2, 3)]
        wait_for(lambda: all(path.is_file() and '"joined"' in path.read_text() for path in logs))
        assert len(processes_using(out / "live-unfinished")) == 3 + 2  # The agents, the live view and its supervisor.
        process.send_signal(number)
        process.communicate(timeout=60)
    assert process.returncode == (130 if number == signal.SIGINT else -number)
    wait_for(lambda: not processes_using(out / "live-unfinished"))
    assert {path: path.read_bytes() for path in before} == before
    if number == signal.SIGINT:
        assert {path for path in out.rglob("*") if path.is_file()} == before.keys()


def processes_using(folder: Path) -> list[str]:
    """Return the ids of the running processes whose command line contains the folder."""
    pids = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            pids += [file.parent.name] if str(folder) in file.read_text(errors="replace") else []
    return pids


@pytest.mark.slow
@pytest.mark.parametrize(
    ("argv", "message"),
    [
        ((), "give a log or --simulate"),
        (("--simulate", "--kill", "r9@3"), "unknown robot `r9`; the robots are r1, r2"),
        (("--simulate", "--kill", "r1@soon"), "must end in a number"),
        (("--simulate", "--clock-offset", "r1=nan"), "must end in a number"),
        (("--simulate", "--partition", "r1,r2"), "must be like A,B|C,D:10-20"),
        (("--simulate", "--loss", "1.5"), "loss must be from 0 to 1"),
        (("--simulate", "--delay", "slow"), "delay needs seconds like 0.1-0.5"),
        (("--simulate", "--delay", "0.1.2"), "delay needs seconds like 0.1-0.5"),
        (("--simulate", "--delay", "0.5-0.1"), "the smaller first, got '0.5-0.1'"),
        (("--simulate", "--partition", "r1|r2:9-3"), "the smaller first, got '9-3'"),
        (("--simulate", "--rate", "0"), "rate must be at least"),
        (("--simulate", "--join", "r1@1", "--join", "r1@2"), "--kill and --join must alternate for r1"),
    ],
)
def test_invalid_options_are_refused(dgorl: Dgorl, tmp_path: Path, argv: tuple[str, ...], message: str) -> None:
    assert message in error_line(dgorl("fleet", *argv, "--out", tmp_path / "out"))
