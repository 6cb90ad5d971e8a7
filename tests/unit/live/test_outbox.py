"""A move by hand reaches the agent, however long that is down."""

import json
import time
from contextlib import closing
from pathlib import Path

import pytest

from dgorl import YawRate
from dgorl.live.agent.sensor_lines import Carried, line_of, read_line
from dgorl.live.client import outbox as outbox_module
from dgorl.live.client.outbox import LONGEST_WAIT_S, MOST_WAITING_LINES, Outbox
from dgorl.protocol.bundles.bundle import Moved

ENDPOINT = "tcp/127.0.0.1:7448"


class Listener:
    is_listening = True

    def __init__(self) -> None:
        self.lines: list[dict] = []

    def send_line(self, message: bytes) -> None:
        self.lines += map(json.loads, message.splitlines())

    @property
    def types(self) -> list[str]:
        return [line["type"] for line in self.lines]


@pytest.fixture(autouse=True)
def own_state_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


def test_a_move_outlasts_a_full_queue_and_comes_first_with_a_time_that_the_agent_takes() -> None:
    outbox, agent = Outbox("r1", ENDPOINT), Listener()
    outbox.put(line_of(Carried(time.time() - 9000)))
    outbox.put(line_of(Moved(time.time() - 8000)))
    for _ in range(MOST_WAITING_LINES + 1):
        outbox.put(line_of(YawRate("r1", time.time(), 0.0)))
    earliest = time.time() - LONGEST_WAIT_S
    outbox.flush(agent)
    assert agent.types == ["carried", "moved", *["yaw_rate"] * MOST_WAITING_LINES]
    assert earliest <= agent.lines[0]["stamp"] <= agent.lines[1]["stamp"]


def test_measurements_expire(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(outbox_module, "LONGEST_WAIT_S", -1.0)
    outbox, agent = Outbox("r1", ENDPOINT), Listener()
    outbox.put(line_of(YawRate("r1", 0.0, 0.0)))
    outbox.put(line_of(Moved(0.0)))
    outbox.flush(agent)
    assert agent.types == ["moved"]


@pytest.mark.parametrize(("updates", "repeated"), [(1, ["moved"]), (2, [])])
def test_the_next_agent_gets_a_move_that_the_last_one_has_not_confirmed(updates: int, repeated: list[str]) -> None:
    outbox, first, second = Outbox("r1", ENDPOINT), Listener(), Listener()
    outbox.put(line_of(Moved(time.time())))
    for _ in range(updates):
        outbox.flush(first)
        outbox.note_update()
    outbox.flush(None)
    outbox.flush(second)
    assert (first.types, second.types) == (["moved"], repeated)


def test_the_next_program_reports_a_move_once() -> None:
    with closing(Outbox("r1", ENDPOINT)) as outbox:
        outbox.put(line_of(Moved(time.time())))
    agent = Listener()
    for robot in ("r2", "r1", "r1"):
        with closing(Outbox(robot, ENDPOINT)) as outbox:
            outbox.flush(agent)
        assert agent.types == ([] if robot == "r2" else ["moved"])


@pytest.mark.parametrize("kind", [Moved, Carried])
def test_an_agent_takes_a_move_of_any_age(kind: type) -> None:
    assert read_line(line_of(kind(5.0)), "r1", ["r1"], 9000.0, 180.0) == kind(8820.0)
