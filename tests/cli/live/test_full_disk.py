"""An agent that starts on a full disk keeps receiving, and joins its team once there is space."""

import json
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.support.commandline import ENVIRONMENT, Dgorl, command
from tests.support.live.live_team import live_team

pytestmark = pytest.mark.long

SCRIPT = Path(__file__).parents[2] / "support" / "live" / "small_disk.py"
TIMEOUT_S = 60.0


def until(condition: Callable[[], bool]) -> bool:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.5)
    return True


@pytest.mark.slow
def test_an_agent_started_on_a_full_disk_joins_once_there_is_space(dgorl: Dgorl, tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    disk.mkdir()
    try:
        probe = ["unshare", "-rm", "mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", str(disk)]
        if done := subprocess.run(probe, capture_output=True, text=True, check=False).stderr:
            pytest.skip(f"a small disk cannot be mounted: {done.strip()}")
    except FileNotFoundError:
        pytest.skip("a small disk cannot be mounted: no unshare")
    output, log = tmp_path / "r1.jsonl", tmp_path / "r1.log"

    def events() -> list[dict]:
        return [json.loads(line) for line in log.read_text().splitlines()]

    def last() -> dict:
        reports = [json.loads(line) for line in output.read_text().splitlines()[-3:-1]]
        return reports[-1] if reports else {"peers": {}, "data": ""}

    with live_team(tmp_path) as team:
        team.start("r2")
        arguments = ("--robot", "r1", "--team", team.file, "--key", tmp_path / "r1.key", "--stdin")
        agent = command("agent", *arguments, "--journal", disk / "r1.journal")
        with output.open("wb") as out, log.open("wb") as messages:
            team.robots["r1"] = subprocess.Popen(
                ["unshare", "-rm", sys.executable, str(SCRIPT), str(disk), *agent],
                env={**ENVIRONMENT, "OPENBLAS_NUM_THREADS": "1"},
                stdin=subprocess.PIPE,
                stdout=out,
                stderr=messages,
            )
        assert until(lambda: "r2:" in last()["data"]), log.read_text()
        assert "r1:" not in last()["data"], "a robot sends no bundle that its journal lacks"
        assert last()["rejected"]["journal"] >= 1
        refusals = [event for event in events() if "full" in event["event"] or "full" in event.get("why", "")]
        assert [event["level"] for event in refusals] == ["error", "error"], (
            "the error is logged at startup and once a minute"
        )
        team.robots["r1"].stdin.write(b"free\n")
        team.robots["r1"].stdin.flush()
        assert until(lambda: "r1:" in last()["data"]), log.read_text()
        located = ("tracked", "position")
        assert until(lambda: last()["peers"].get("r2", {}).get("status") in located), last()
        monitor = ("monitor", "--team", team.file, "--once", "--json", "--robot", "r2")

        def is_located_by_r2() -> bool:
            done = dgorl(*monitor)
            telemetry = json.loads(done.stdout)["robots"]["r2"]["says"] if done.returncode == 0 else None
            return bool(telemetry) and telemetry["peers"].get("r1", {}).get("status") in located

        assert until(is_located_by_r2), dgorl(*monitor).stdout
    assert [event["event"] for event in events()].count("joined") == 1
