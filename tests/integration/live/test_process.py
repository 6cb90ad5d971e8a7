"""The agent's process: clocks, input, output, and journals that are ahead of the clock."""

import json
import logging
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from dgorl.configuration import Configuration
from dgorl.errors import ConfigurationError
from dgorl.live.agent.json_logs import JsonLines
from dgorl.live.agent.lines import LINES_WAITING, LinesIn, LinesOut
from dgorl.live.agent.process import Setup, run
from dgorl.live.agent.robot_clock import MachineClock, RecordingClock, wait_for_start
from dgorl.live.agent.sensor_lines import LONGEST_LINE
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import Report
from dgorl.live.transport.network import Network
from dgorl.live.transport.zenoh import ZenohTransport
from dgorl.runtime.resources import WireBytes
from tests.support.live.ports import free_port
from tests.support.outputs import read_report

ALONE = TeamFile("lab", {"r1": None}, insecure=True, transport=Network(multicast=False))


def run_alone(folder: Path, monkeypatch: pytest.MonkeyPatch, origin: float, until: float) -> list[Report]:
    """Run an agent without peers from ``origin`` to ``until`` [s], faster than real time, and return its reports."""
    with (folder / "output.jsonl").open("wb") as out:
        monkeypatch.setattr(sys, "stdout", out)
        pace = RecordingClock(origin, time.monotonic(), rate=20.0)
        run(Setup("r1", ALONE, folder / "r1.journal", synchronous="normal", pace=pace, until=until, settle=5.0))
        monkeypatch.undo()
    return [read_report(line) for line in (folder / "output.jsonl").read_bytes().splitlines()]


def test_the_agent_exits_at_its_end_time(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    reports = run_alone(tmp_path, monkeypatch, 100.0, 140.0)
    assert [report.final for report in reports] == [False] * (len(reports) - 1) + [True]
    assert reports[-2].stamp == reports[-1].stamp == 140.0
    stamps = [report.stamp for report in reports[:-1]]
    assert stamps == sorted(set(stamps))
    assert all(stamp % Configuration().period == 0.0 for stamp in stamps)


def test_a_journal_that_is_ahead_of_the_clock_is_set_aside(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "dgorl.agent")

    def epoch() -> str:
        (joined,) = [record for record in caplog.records if record.getMessage() == "joined"]
        caplog.clear()
        return joined.fields["epoch"]

    run_alone(tmp_path, monkeypatch, 1000.0, 1004.0)
    first = epoch()
    run_alone(tmp_path, monkeypatch, 1005.0, 1008.0)
    assert epoch() == first
    run_alone(tmp_path, monkeypatch, 10.0, 14.0)
    assert "ahead of the clock" in caplog.text
    assert epoch() != first
    assert (tmp_path / "r1.journal.ahead-1008").is_file()


def test_a_wall_clock_step_is_detected(monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
    clocks = {"time": 1000.0, "monotonic": 7.0}
    for name in clocks:
        monkeypatch.setattr(time, name, lambda name=name: clocks[name])
    wall = MachineClock()
    assert wall.now() == 1000.0
    assert wall.ahead() == 0.0
    clocks.update(time=4601.0, monotonic=8.0)
    assert wall.ahead() == pytest.approx(3600.0)
    assert "wall clock jumped" in caplog.text
    assert wall.now() == pytest.approx(1001.0, abs=0.01)


class TestLinesIn:
    @pytest.fixture
    def pipe(self) -> Iterator[tuple[LinesIn, int]]:
        reading, writing = os.pipe()
        yield LinesIn(reading), writing
        os.close(reading)

    def test_lines_are_split_and_blank_ones_skipped(self, pipe: tuple[LinesIn, int]) -> None:
        lines, end = pipe
        os.write(end, b"one\n\n  \ntwo\nthr")
        reading = iter(lines)
        assert [next(reading), next(reading)] == [b"one", b"two"]
        os.write(end, b"ee\nlast")
        os.close(end)
        assert list(reading) == [b"three", b"last"]

    def test_a_new_iterator_misses_no_line(self, pipe: tuple[LinesIn, int]) -> None:
        lines, end = pipe
        os.write(end, b"first\nsecond\n")
        os.close(end)
        assert next(iter(lines)) == b"first"
        assert list(lines) == [b"second"]

    def test_available_lines_are_taken_without_waiting(self, pipe: tuple[LinesIn, int]) -> None:
        lines, end = pipe
        assert lines.take_available() == []
        os.write(end, b"one\ntw")
        assert (lines.take_available(), lines.has_ended) == ([b"one"], False)
        os.write(end, b"o")
        os.close(end)
        assert (lines.take_available(), lines.has_ended) == ([b"two"], True)

    def test_an_endless_line_is_truncated(self, tmp_path: Path) -> None:
        (tmp_path / "input").write_bytes(b"x" * 3 * LONGEST_LINE + b"\nnext\n")
        with (tmp_path / "input").open("rb") as file:
            long, following = LinesIn(file.fileno())
        assert LONGEST_LINE < len(long) < 1.1 * LONGEST_LINE
        assert following == b"next"

    def test_an_endless_line_is_not_taken_for_a_blank_one(self, tmp_path: Path) -> None:
        (tmp_path / "input").write_bytes(b"x".center(4 * LONGEST_LINE) + b"\n")
        with (tmp_path / "input").open("rb") as file:
            assert [len(line) for line in LinesIn(file.fileno())] == [LONGEST_LINE + 1]

    def test_the_first_line_gives_the_start_time(self, pipe: tuple[LinesIn, int]) -> None:
        lines, end = pipe
        os.write(end, b"12.5\nnow\n")
        os.close(end)
        assert wait_for_start(lines) == 12.5
        with pytest.raises(ConfigurationError, match="first line"):
            wait_for_start(lines)


def test_a_stalled_reader_does_not_block_the_agent(caplog: pytest.LogCaptureFixture) -> None:
    reading, writing = os.pipe()
    out = LinesOut(writing)
    for _ in range(LINES_WAITING + 200):
        out.write(bytes(1000))
    assert "a line is lost" in caplog.text
    os.close(reading)  # the stalled reader exits
    out.close()
    os.close(writing)


def test_logs_are_json() -> None:
    try:
        raise RuntimeError("why")
    except RuntimeError:
        record = logging.makeLogRecord(
            {
                "msg": "bad line",
                "levelname": "WARNING",
                "created": 5.0004,
                "fields": {"n": 1},
                "exc_info": sys.exc_info(),
            }
        )
    entry = json.loads(JsonLines("r1").format(record))
    assert entry.pop("exception").endswith("RuntimeError: why")
    assert entry == {"time": 5.0, "level": "warning", "robot": "r1", "event": "bad line", "n": 1}


def test_recording_clock_conversions_are_inverses() -> None:
    plain = RecordingClock(10.0, 5.0, rate=20.0)
    assert plain.to_robot(12.3) == plain.to_recording(12.3) == 12.3
    off = RecordingClock(10.0, 5.0, offset=3.0, drift=100.0)
    assert off.to_robot(10.0) == 13.0
    assert off.to_robot(10_010.0) == pytest.approx(10_014.0)
    assert off.to_recording(off.to_robot(512.5)) == pytest.approx(512.5, abs=1e-9)


@pytest.mark.skipif(sys.platform != "linux", reason="the test needs the counters of the Linux kernel")
def test_wire_bytes_match_the_kernels_count(tmp_path: Path) -> None:
    network = Network({"r1": f"tcp/127.0.0.1:{free_port()}"}, multicast=False)
    listening, other = (
        ZenohTransport("lab", robot, network, time.monotonic, tmp_path, ("r1", "r2")) for robot in ("r1", "r2")
    )
    try:
        listening.join()
        other.join()
        count = WireBytes()
        deadline = time.monotonic() + 60.0
        while not (listening.present() and other.present()):
            assert time.monotonic() < deadline
            time.sleep(0.01)
        descriptors = len(list(Path("/proc/self/fd").iterdir()))
        before = count()
        for number in range(10):  # resend, because messages dropped under congestion never reach the wire
            while listening.traffic.received_messages == number:
                assert time.monotonic() < deadline
                other.send("bundles", bytes(10_000))
                again = time.monotonic() + 2.0
                while listening.traffic.received_messages == number and time.monotonic() < again:
                    time.sleep(0.01)
        after = count()
        assert before is not None
        assert after is not None
        assert 100_000 < after - before < 130_000
        assert len(list(Path("/proc/self/fd").iterdir())) == descriptors
        other.close()
    finally:
        listening.close()
