"""The drivers in examples/sensors read mock devices correctly, and an agent accepts their output."""

import importlib
import json
import os
import struct
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import closing
from itertools import islice
from math import radians
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any

import pytest
import zenoh

from dgorl.live.agent.sensor_lines import read_line
from tests.support.live.ports import free_port
from tests.support.radios import Dwm1001, Esp32, LinkTrack, SerialDevice, node_frame

SENSORS = Path(__file__).parents[3] / "examples" / "sensors"
FAKE_IW = """#!/bin/sh
echo x >> "$0.calls"
calls=$(wc -l < "$0.calls")
cat << END
Station 02:00:00:00:02:00 (on wlan0)
\trx packets:\t$((calls / 2))
\tsignal:  \t-4$calls [-52, -43] dBm
\tsignal avg:\t-30 dBm
Station 0c:bf:74:00:00:02 (on wlan0)
\trx packets:\t7
\tsignal:  \t-85 dBm
END
"""


@pytest.fixture
def driver(monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    """Return a function that imports a driver and overrides some of its constants."""
    monkeypatch.syspath_prepend(str(SENSORS))

    def load(name: str, **constants: float) -> ModuleType:
        module = importlib.import_module(name)
        for constant, value in constants.items():
            monkeypatch.setattr(module, constant, value)
        return module

    yield load
    for path in SENSORS.glob("*.py"):
        sys.modules.pop(path.stem, None)


def first(count: int, lines: Iterable[dict[str, Any]]) -> list[tuple[str, float]]:
    """Return the peer and the value of the first lines, after checking that an agent accepts them."""
    taken = list(islice(lines, count))
    for line in taken:
        read_line(json.dumps(line).encode(), "r1", ("r1", "r2", "r3"), time.time(), 180.0)
    return [
        (line.get("peer") or line["transmitter"], line.get("range") or line.get("bearing") or line["dbm"])
        for line in taken
    ]


def test_wifi_reports_rssi_once_per_new_packet(driver: Any, tmp_path: Path, monkeypatch: Any, capsys: Any) -> None:
    (tmp_path / "iw").write_text(FAKE_IW)
    (tmp_path / "iw").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    lines = driver("wifi", POLL_PERIOD_S=0.0).measurements("wlan0", {"02:00:00:00:02:00": "r2"})
    assert first(3, lines) == [("r2", -41.0), ("r2", -42.0), ("r2", -44.0)]
    assert capsys.readouterr().err.count("0c:bf:74:00:00:02=ROBOT") == 1


RANGE_REPORT = "AT+RANGE=tid:1,mask:05,seq:63,range:(120,7,30,0,0,0,0,0)"
SLOTS = ",ancid:(2,-1,0,-1,-1,-1,-1,-1)"
LEVELS = ",rssi:(-70.10,0.00,-77.93,0.00,0.00,0.00,0.00,0.00)"


@pytest.mark.parametrize(
    ("preset", "lines", "expected"),
    [
        ("arduino-dw1000", ["from: A82\t Range: 2.35 m\t RX power: -71.20 dBm"], [("r2", 2.35)]),
        ("arduino-dw1000", ["from: 0x0A82\tRange: 3.417 m", "from: a82\tRange: 1 m"], [("r2", 3.417), ("r2", 1.0)]),
        ("arduino-dw1000", [f"from: A82\t Range: {text} m" for text in ("-0.31", "nan", "ovf", "inf")], []),
        (
            "arduino-dw1000",
            ["delete inactive device: A82", None, "from: 9\t Range: 1.00 m", "from: A82\t Range: 2"],
            [],
        ),
        ("makerfabs", ["OK", RANGE_REPORT + LEVELS], [("r2", 1.2), ("r3", 0.3)]),
        ("makerfabs", [RANGE_REPORT + SLOTS], [("r3", 1.2), ("r2", 0.3)]),
        ("makerfabs", [RANGE_REPORT + LEVELS + SLOTS], [("r3", 1.2), ("r2", 0.3)]),
        ("makerfabs", [RANGE_REPORT + SLOTS[:12], RANGE_REPORT + ",ancid:(2,0)"], []),
        (
            "dwm3001cdk",
            [
                "SESSION_INFO_NTF: {session_handle=1, sequence_number=5, block_index=5, n_measurements=2",
                ' [mac_address=0x0000, status="RX_TIMEOUT"];',
                ' [mac_address=0x0002, status="SUCCESS", distance[cm]=150]}',
                ' [mac_address=0x0a82, status="SUCCESS", distance[cm]=225, RSSI[dBm]=-62.0];',
                ' [mac_address=0x0002, status="SUCCESS", distance[cm]=1',
            ],
            [("r3", 1.5), ("r2", 2.25)],
        ),
    ],
)
def test_text_presets_read_the_valid_ranges(driver: Any, preset: str, lines: list, expected: list) -> None:
    text = driver("text_uwb")
    (pattern, unit), peers = text.PRESETS[preset], {text.normalize("0a82"): "r2", "0": "r2", "2": "r3"}
    assert first(9, text.measurements(lines, text.range_pattern(pattern), unit, peers)) == expected


def test_text_driver_says_that_it_leaves_out_negative_ranges(driver: Any, capsys: Any) -> None:
    text = driver("text_uwb", SILENCE_S=0.0)
    pattern = text.range_pattern(text.PRESETS["arduino-dw1000"][0])
    assert not list(text.measurements(["from: A82\t Range: -3200.37 m"], pattern, "m", {"A82": "r2"}))
    assert "ranges that are not positive" in capsys.readouterr().err


def test_text_driver_reads_angles_and_leaves_out_those_in_another_unit(driver: Any, capsys: Any) -> None:
    text = driver("text_uwb")
    pattern = text.range_pattern(r"(?P<id>\d+),(?P<range>[^,]+),(?P<angle>[^,]+)")
    lines, peers = ["7,2.5,30", "7,2.5,350", "7,2.5,nan", "7,2.5,x"], {"7": "r2"}
    found = [value for _, value in first(9, text.measurements(lines, pattern, "m", peers))]
    assert found == pytest.approx([2.5, radians(30), 2.5, radians(-10), 2.5])
    clockwise_radians = text.measurements(["7,2.5,0.5", "7,2.5,30"], pattern, "m", peers, -1.0)
    assert first(9, clockwise_radians) == [("r2", 2.5), ("r2", -0.5), ("r2", 2.5)]
    assert "--angle-unit" in capsys.readouterr().err


def test_text_driver_refuses_the_reports_of_an_anchor(driver: Any) -> None:
    text, lines = driver("text_uwb"), [RANGE_REPORT, RANGE_REPORT.replace("tid:1", "tid:2")]
    with pytest.raises(SystemExit, match="Connect to a tag"):
        list(text.measurements(lines, text.range_pattern(text.PRESETS["makerfabs"][0]), "cm", {}))


def test_text_driver_accepts_an_id_in_any_notation(driver: Any) -> None:
    assert set(map(driver("text_uwb").normalize, ["A82", "0a82", "0x0A82", " 0Xa82"])) == {"A82"}


def test_a_driver_names_the_antennas_of_a_range(driver: Any, capfd: Any) -> None:
    feeder = driver("feeder")
    feeder.send([feeder.range_line(1.0, "r2:rear", 4.2), feeder.rssi_line(1.0, "r2:rear", -60.0)], "left")
    distance, rssi = (read_line(line.encode(), "r1", ["r2"], 1.0, 9.0) for line in capfd.readouterr().out.splitlines())
    assert (distance.peer, distance.from_antenna, distance.to_antenna, rssi.transmitter) == ("r2", "left", "rear", "r2")


def test_a_file_is_not_taken_for_a_port_with_a_loose_cable(driver: Any) -> None:
    pytest.importorskip("serial")
    with pytest.raises(SystemExit, match="is not a serial port"):
        driver("feeder").open_serial(__file__)


@pytest.mark.parametrize("end", [b"\r\n", b"\n", b"\r"])
def test_text_driver_reads_a_serial_port_by_a_pattern(end: bytes) -> None:
    class Board(SerialDevice):
        def idle(self) -> None:
            self.write(b"to a: 2500" + end)

    command = [sys.executable, str(SENSORS / "text_uwb.py"), "--unit", "mm", "--pattern"]
    refused = subprocess.run([*command, "(x)", "port", "a=r2"], capture_output=True, text=True, check=False)
    assert "needs a group for the range" in refused.stderr
    with Board() as board:
        arguments = [r"to (?P<id>\w+): (?P<range>\d+)", board.path, "a=r2"]
        with subprocess.Popen([*command, *arguments], stdout=subprocess.PIPE) as process:
            line = process.stdout.readline()
            process.kill()
    assert first(1, [json.loads(line)]) == [("r2", 2.5)]


@pytest.mark.parametrize("outcome", ["fails", "times out", "is late", None])
def test_esp32_assigns_ranges_to_the_right_robot_after_a_failed_session(driver: Any, outcome: str | None) -> None:
    pytest.importorskip("serial")
    esp32 = driver("esp32", SESSION_TIMEOUT_S=0.5 if outcome == "is late" else 60.0)
    with Esp32({"Robot 3": 5.07, "Robot2": outcome}) as board, driver("feeder").open_serial(board.path) as port:
        lines = esp32.measurements(port, {"Robot2": "r2", "Robot 3": "r3"})
        assert first(4, lines) == [("r3", -41.0), ("r3", 5.07)] * 2


@pytest.mark.parametrize(("in_shell", "is_streaming"), [(False, False), (True, False), (True, True)])
def test_dwm1001_shell_reports_ranges_from_any_state(driver: Any, in_shell: bool, is_streaming: bool) -> None:
    pytest.importorskip("serial")
    dwm = driver("dwm1001", SHELL_START_S=0.1, SILENCE_S=0.3)
    with Dwm1001(in_shell=in_shell, is_streaming=is_streaming) as tag, driver("feeder").open_serial(tag.path) as port:
        lines = dwm.shell_measurements(port, {"1151": "r2", "0ca8": "r3"})
        assert first(20, lines) == [("r2", 6.44), ("r3", 6.5)] * 10
        tag.is_streaming = tag.in_shell = False  # The module resets.
        assert first(20, lines) == [("r2", 6.44), ("r3", 6.5)] * 10


@pytest.mark.parametrize("in_shell", [False, True])
def test_dwm1001_binary_interface_skips_repeated_results(driver: Any, in_shell: bool) -> None:
    pytest.importorskip("serial")
    dwm = driver("dwm1001", SHELL_START_S=0.1, POLL_PERIOD_S=0.0)
    with Dwm1001(in_shell=in_shell, is_streaming=in_shell) as tag, driver("feeder").open_serial(tag.path) as port:
        port.timeout = 5.0  # The mock may answer slowly on a busy machine.
        assert first(3, dwm.tlv_measurements(port, {"1151": "r2"})) == [("r2", 6.44), ("r2", 6.45), ("r2", 6.46)]


@pytest.mark.parametrize("frame_type", [4, 5])
def test_linktrack_separates_roles_and_skips_damaged_frames(driver: Any, frame_type: int) -> None:
    pytest.importorskip("serial")
    linktrack = driver("linktrack")
    good = node_frame(frame_type, [(2, 1, 9), (0, 1, 2345), (1, 1, 70_000)])
    damaged = bytearray(node_frame(frame_type, [(0, 1, 1000)]))
    damaged[-1] ^= 1
    peers = {linktrack.normalize_id("1"): "r2", linktrack.normalize_id("a1"): "r3"}
    with LinkTrack(b"\x55\x05noise\x55" + damaged + good) as module, driver("feeder").open_serial(module.path) as port:
        expected = [("r2", 2.345), ("r2", -79.0), ("r3", 70.0), ("r3", -79.0)]
        assert first(8, linktrack.measurements(port, peers)) == expected * 2


@pytest.mark.parametrize("is_clockwise", [False, True])
def test_linktrack_reads_the_angles_of_an_aoa_module(driver: Any, is_clockwise: bool) -> None:
    pytest.importorskip("serial")
    linktrack = driver("linktrack")
    with LinkTrack(node_frame(7, [(2, 1, 2345)])) as module, driver("feeder").open_serial(module.path) as port:
        found = first(3, linktrack.measurements(port, {"T1": "r2"}, is_clockwise=is_clockwise))
    assert [value for _, value in found] == pytest.approx([2.345, radians(30 if is_clockwise else -30), -79.0])


def test_crazyflie_converts_log_packets_to_measurements(driver: Any) -> None:
    """The drone turns by 10 degrees and then flies one meter forward. cflib decodes the packets."""
    pytest.importorskip("cflib")
    crazyflie = driver("crazyflie")
    peers = {f"ranging.distance{k}": f"anchor{k}" for k in range(8)}
    state, ranges, more_ranges = blocks = crazyflie.log_blocks(list(peers))
    assert [variable.name for block in blocks[1:] for variable in block.variables] == list(peers)
    assert all(4 * len(block.variables) <= block.MAX_LEN for block in blocks)
    samples: list[Any] = []
    for block in blocks:
        block.data_received_cb.add_callback(lambda *sample: samples.append(sample))
    for block, uptime_ms, values in [
        (state, 5000, (0, 0, 1, 170)),
        (ranges, 5000, (250, 0, 0, 0, 0, 0)),
        (state, 5100, (0, 0, 1, -180)),
        (ranges, 5100, (250, 0, 0, 0, 0, 0)),
        (state, 5200, (-1, 0, 1, -180)),
        (more_ranges, 5200, (0, 300)),
    ]:
        block.unpack_log_data(struct.pack(f"<{len(values)}f", *values), uptime_ms)
    arrivals = iter([1000.0, 1000.01, 1000.15, 1000.16, 1000.2, 1000.3])
    lines = list(crazyflie.measurements(samples, peers, 0.01, lambda: next(arrivals)))
    for line in lines:
        read_line(json.dumps(line).encode(), "r1", ("r1", *peers.values()), 1000.0, 180.0)
    assert [(line["peer"], line["range"]) for line in lines if "range" in line] == [("anchor0", 2.5), ("anchor7", 3.0)]
    turn, flight = (SimpleNamespace(**line) for line in lines if line["type"] == "displacement")
    assert (turn.dx, turn.dy, turn.dtheta) == pytest.approx((0.0, 0.0, radians(10)))
    assert (flight.start, flight.end) == pytest.approx((1000.1, 1000.2))
    assert (flight.dx, flight.dy, flight.dtheta) == pytest.approx((1.0, 0.0, 0.0), abs=1e-12)


def test_a_driver_runs_as_a_program_and_keeps_the_case_of_an_ssid() -> None:
    pytest.importorskip("serial")
    with Esp32({"Robot2": 5.07}) as board:
        command = [sys.executable, str(SENSORS / "esp32.py"), board.path]
        with subprocess.Popen([*command, "Robot2=r2"], stdout=subprocess.PIPE) as program:
            lines = first(2, map(json.loads, program.stdout))
            program.kill()
    assert lines == [("r2", -41.0), ("r2", 5.07)]
    wrong = subprocess.run([*command, "r2"], capture_output=True, text=True, timeout=60, check=False)
    assert (wrong.returncode, "ID=ROBOT" in wrong.stderr) == (2, True)


def test_local_forwards_every_line_in_order() -> None:
    endpoint, received = f"tcp/127.0.0.1:{free_port()}", list[str]()
    config = zenoh.Config()
    for key, value in {"mode": "peer", "listen/endpoints": [endpoint], "scouting/multicast/enabled": False}.items():
        config.insert_json5(key, json.dumps(value))
    lines = [f'{{"type":"moved","stamp":{k}}}\n' for k in range(50)]
    with zenoh.open(config) as session:
        session.declare_subscriber("local/r1/measurements", lambda sample: received.append(sample.payload.to_string()))
        command = [sys.executable, str(SENSORS / "local.py"), "r1", endpoint]
        subprocess.run(command, input="".join(lines), text=True, timeout=60, check=True)
        until = time.monotonic() + 30.0
        while len(received) < len(lines) and time.monotonic() < until:
            time.sleep(0.01)
    assert received == lines


def test_local_waits_for_an_agent_that_starts_later(driver: Any, monkeypatch: Any, capsys: Any) -> None:
    local = driver("local", RETRY_PERIOD_S=0.0)
    endpoint = f"tcp/127.0.0.1:{free_port()}"
    config = zenoh.Config()
    for key, value in {"mode": "peer", "listen/endpoints": [endpoint], "scouting/multicast/enabled": False}.items():
        config.insert_json5(key, json.dumps(value))

    def lines() -> Iterator[str]:
        yield "early"
        with zenoh.open(config):
            yield "late"

    with closing(lines()) as stdin:
        monkeypatch.setattr(sys, "stdin", stdin)
        session, waiting = local.wait_for_agent(endpoint)
        session.close()
    assert waiting == ["early", "late"]
    assert "No agent answers" in capsys.readouterr().err


def test_a_serial_port_is_reopened_after_a_dropout(driver: Any, tmp_path: Path, capsys: Any) -> None:
    pytest.importorskip("serial")
    link = tmp_path / "radio"
    feeder = driver("feeder", REOPEN_PERIOD_S=0.01)
    lines = feeder.read_serial(str(link), lambda port: driver("linktrack").measurements(port, {"N1": "r2"}))
    with closing(lines):
        for meters in (2, 3):
            with LinkTrack(node_frame(5, [(0, 1, 1000 * meters)])) as module:
                link.symlink_to(module.path)
                assert any(line.get("range") == meters for line in lines)
                link.unlink()
    assert "Waiting for the device" in capsys.readouterr().err


@pytest.mark.parametrize(("uptime", "step"), [(16_776.0, 0.0), (60.0, 45.0), (60.0, -3600.0)])
def test_crazyflie_stays_on_the_clock_of_the_computer(driver: Any, uptime: float, step: float) -> None:
    pytest.importorskip("cflib")
    now = 0.0
    clocks = SimpleNamespace(monotonic=lambda: now, time=lambda: 1e9 + now + step * (now >= 2))
    crazyflie = driver("crazyflie", time=clocks)

    def samples() -> Iterator[Any]:
        nonlocal now
        for k in range(81):
            now = k / 20
            yield round(1000 * (uptime + now)) % 2**24, dict.fromkeys(crazyflie.STATE, now), None

    lines = crazyflie.in_unix_time(crazyflie.measurements(samples(), {}, clock=clocks.monotonic))
    ages = [clocks.time() - line["start"] for line in lines if "start" in line]
    assert ages == pytest.approx([0.05] * 80, abs=1e-4)
