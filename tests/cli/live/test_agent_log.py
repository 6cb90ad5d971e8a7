"""The agent's log is JSON, and repeated warnings are summarized."""

import json
import signal
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import pytest

from dgorl.live.agent.sensor_lines import line_of
from dgorl.measurements import Odometry
from tests.support.commandline import Dgorl
from tests.support.live.live_team import live_team

pytestmark = pytest.mark.long

INVALID_LINES = 3000
SUSPENDED_S = 6.0


def records(path: Path) -> list[dict]:
    return [json.loads(line) for line in path.read_text().splitlines()]


def wait(path: Path, condition: Callable[[list[dict]], bool]) -> list[dict]:
    deadline = time.monotonic() + 60
    while not condition(entries := records(path)) and time.monotonic() < deadline:
        time.sleep(0.3)
    return entries


@pytest.mark.slow
def test_repeated_warnings_are_logged_once_and_then_counted(tmp_path: Path) -> None:
    """The causes are invalid lines, a peer with another team file, a suspended process and a clock set back."""
    log = tmp_path / "r1.log"
    with live_team(tmp_path) as team:
        team.start("r1")
        team.start("r3", team.write("other.yaml", {"history": 90.0}))
        wait(log, lambda entries: any(record["event"] == "a message was rejected" for record in entries))
        agent = team.robots["r1"]
        agent.stdin.write(b"".join(b"nonsense %d \x1b[2J\n" % k for k in range(INVALID_LINES)))
        agent.stdin.flush()
        wait(log, lambda entries: any(record["event"] == "bad line" for record in entries))
        agent.send_signal(signal.SIGSTOP)
        time.sleep(SUSPENDED_S)
        agent.send_signal(signal.SIGCONT)
        now = time.time() - 2.0
        for k in range(5):
            agent.stdin.write(line_of(Odometry("r1", now + 0.1 * k, now + 0.1 * k + 0.1, 1.0, 0.0)) + b"\n")
        agent.stdin.flush()
        wait(log, lambda entries: any(record["event"].startswith("odometry overlaps") for record in entries))
        agent.terminate()
        agent.wait(60)
    entries = records(log)
    assert {"time", "level", "robot", "event"} <= set.intersection(*(set(record) for record in entries))
    assert len(entries) < 40
    events = Counter(record["event"] for record in entries if "times" not in record)
    assert events["bad line"] == 1
    total = sum(record.get("times", 1) for record in entries if record["event"] == "bad line")
    assert total == INVALID_LINES, "the remaining warnings are counted before the agent exits"
    (stop,) = (record for record in entries if record["event"].startswith("the agent was unresponsive"))
    assert SUSPENDED_S - 0.5 <= stop["for_s"] < SUSPENDED_S + 20
    (first, *_) = (record for record in entries if record["event"].startswith("odometry overlaps"))
    assert 1.0 < first["by_s"] < 3.5
    (neighbor,) = (r for r in entries if r["event"] == "a message was rejected" and r.get("from") == "r3")
    assert "other configuration" in neighbor["what"]


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        ((), 2, "Missing from dgorl agent: --robot"),
        (("--robot", "r1", "--team", "none.yaml"), 1, "none.yaml: cannot be read"),
        (("--robot", "r1", "--team", "none.yaml", "--rat"), 2, "--rat"),
    ],
)
def test_errors_are_json_too(dgorl: Dgorl, tmp_path: Path, arguments: tuple[str, ...], code: int, message: str) -> None:
    done = dgorl("agent", *arguments, cwd=tmp_path)
    assert done.returncode == code
    assert done.stdout == ""
    (record,) = (json.loads(line) for line in done.stderr.splitlines())
    assert record["level"] == "critical"
    assert message in record["event"]


def test_an_interruption_is_logged_as_json(tmp_path: Path) -> None:
    with live_team(tmp_path) as team:
        team.start("r1")
        wait(tmp_path / "r1.log", lambda entries: any(record["event"] == "joined" for record in entries))
        team.robots["r1"].send_signal(signal.SIGINT)
        assert team.robots["r1"].wait(60) == 130
    assert records(tmp_path / "r1.log")[-1]["event"] == "left"
