"""`dgorl agent` as a real process: input, output, signals and restarts."""

import json
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import pytest
import yaml
import zenoh

from dgorl.live.agent.sensor_lines import line_of
from dgorl.live.telemetry.report import Report
from dgorl.live.transport.zenoh import open_session
from dgorl.measurements import Odometry, Rssi
from dgorl.protocol.bundles.keys import make_key
from dgorl.protocol.journal.schema import read_data_column
from tests.support.commandline import INTERRUPTED, Dgorl, command
from tests.support.live.ports import free_port
from tests.support.outputs import read_report

pytestmark = pytest.mark.long

RATE = 5.0
EXAMPLES = Path(__file__).parents[3] / "examples"


class Process:
    """An agent process whose clock runs ``RATE`` times as fast as real time, from 0 s at monotonic time ``at``."""

    def __init__(self, folder: Path, robot: str, at: float, *options: object) -> None:
        self.at, self.robot = at, robot
        self.reports = folder / f"{robot}-{time.monotonic_ns()}.jsonl"
        self.messages = self.reports.with_suffix(".log")
        argv = ["agent", "--robot", robot, "--team", folder / "team.yaml", "--key", folder / f"{robot}.key"]
        argv += ["--journal", folder / f"{robot}.journal", "--origin=0", f"--at={at}", f"--rate={RATE}", *options]
        with self.reports.open("wb") as out, self.messages.open("wb") as errors:
            self.process = subprocess.Popen(
                command(*argv), stdin=subprocess.PIPE, stdout=out, stderr=errors, env=INTERRUPTED, cwd=folder
            )

    @property
    def now(self) -> float:
        return (time.monotonic() - self.at) * RATE

    def send(self, line: bytes) -> None:
        self.process.stdin.write(line + b"\n")
        self.process.stdin.flush()

    def estimates(self) -> list[Report]:
        lines = self.reports.read_bytes().splitlines(keepends=True)
        return [read_report(line) for line in lines if line.startswith(b'{"type":"estimate"') and line.endswith(b"\n")]

    def answers(self) -> list[dict[str, Any]]:
        lines = self.reports.read_bytes().splitlines(keepends=True)
        return [json.loads(line) for line in lines if line.startswith(b'{"type":"error"') and line.endswith(b"\n")]

    def event(self, name: str) -> dict[str, Any] | None:
        records = [json.loads(line) for line in self.messages.read_text().splitlines()]
        assert all({"time", "level", "robot", "event"} <= record.keys() for record in records)
        return next((record for record in records if record["event"] == name), None)

    def drive(self, begin: float) -> float:
        """Send odometry and the other robot's RSSI from ``begin`` seconds until now. Return the time reached."""
        other = {"r1": "r2", "r2": "r1"}[self.robot]
        while begin + 0.5 <= self.now:
            self.send(line_of(Odometry(self.robot, begin, begin + 0.5, 0.5, 0.1)))
            self.send(line_of(Rssi(other, self.robot, begin + 0.5, -60.0)))
            begin += 0.5
        return begin

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        with suppress(BrokenPipeError):
            self.process.stdin.close()

    def end(self, number: int) -> int:
        self.process.send_signal(number)
        return self.process.wait(60)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A folder with keys and a team file."""
    keys = {robot: make_key(tmp_path / f"{robot}.key").public for robot in ("r1", "r2")}
    team = {
        "team": "lab",
        "robots": {robot: {"key": key} for robot, key in keys.items()},
        "transport": {"addresses": {robot: f"tcp/127.0.0.1:{free_port()}" for robot in keys}},
    }
    (tmp_path / "team.yaml").write_text(yaml.safe_dump(team))
    return tmp_path


@pytest.fixture
def launch(folder: Path) -> Iterator[Callable[..., Process]]:
    with ExitStack() as stack:

        def start(robot: str, at: float, *options: object) -> Process:
            launched = Process(folder, robot, at, *options)
            stack.callback(launched.close)
            return launched

        yield start


def until(condition: Callable[[], object], seconds: float = 90.0) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def drive_until_data_is_exchanged(robots: list[Process]) -> None:
    """Feed the agents until each estimate uses the data of both robots."""
    fed_until = {robot.robot: float(int(robot.now)) for robot in robots}

    def have_both_robots_data() -> bool:
        for robot in robots:
            fed_until[robot.robot] = robot.drive(fed_until[robot.robot])
        all_reports = [robot.estimates() for robot in robots]
        return all(reports and len(read_data_column(reports[-1].data)) == 2 for reports in all_reports)

    until(have_both_robots_data)


def drive_until_poses_exist(robots: list[Process]) -> None:
    """Feed the agents until each has searched for the other's pose."""
    fed_until = {robot.robot: float(int(robot.now)) for robot in robots}

    def have_poses() -> bool:
        for robot in robots:
            fed_until[robot.robot] = robot.drive(fed_until[robot.robot])
        return all(any(peer.pose is not None for peer in robot.estimates()[-1].peers.values()) for robot in robots)

    until(have_poses)


def test_a_first_start_logs_no_warning(launch: Callable[..., Process]) -> None:
    agent = launch("r1", time.monotonic())
    until(lambda: agent.event("joined"))
    records = [json.loads(line) for line in agent.messages.read_text().splitlines()]
    assert any("a new epoch begins" in record["event"] for record in records)
    assert [record for record in records if record["level"] == "warning" and "stalled" not in record["event"]] == []


def test_two_agents_exchange_data_and_exit_cleanly(launch: Callable[..., Process]) -> None:
    at = time.monotonic()
    robots = [launch(robot, at, "--stdin") for robot in ("r1", "r2")]
    first, second = robots
    until(lambda: all(robot.event("joined") for robot in robots))
    drive_until_data_is_exchanged(robots)
    drive_until_poses_exist(robots)
    first.send(b'{"type": "range", "stamp": 1, "peer": "r2"}')
    until(first.answers)
    assert first.answers()[0]["what"].startswith("Object missing required field `range`")

    # On SIGTERM, the agent prints a final estimate, leaves the network and logs its peak memory.
    assert first.end(signal.SIGTERM) == 0
    last = first.estimates()[-1]
    assert last.final
    assert last.rejected["bad line"] == 1
    assert last.peers["r2"].status in ("ambiguous", "unobservable", "isolated")
    left = first.event("left")
    assert left is not None
    assert isinstance(left["peak_rss_mb"], float)
    until(lambda: second.estimates()[-1].present == ())

    # After a simulated power failure, the agent continues its epoch and reuses no sequence number.
    second.process.kill()
    second.process.wait()
    joined, used = second.event("joined"), read_data_column(second.estimates()[-1].data)
    again = launch("r2", at, "--stdin")
    until(lambda: again.event("joined"))
    resumed = again.event("joined")
    assert joined is not None
    assert resumed is not None
    assert (joined["resumed"], resumed["resumed"]) == (False, True)
    assert resumed["epoch"] == joined["epoch"]
    assert resumed["next"] > used["r2", int(joined["epoch"], 16)].high
    until(again.estimates)
    assert used.keys() <= read_data_column(again.estimates()[-1].data).keys()
    assert again.end(signal.SIGINT) == 130
    assert again.estimates()[-1].final


@pytest.mark.slow
def test_agents_connect_over_a_custom_transport(launch: Callable[..., Process], folder: Path) -> None:
    """The agents and `monitor` use the example transport, which sends datagrams to a multicast group."""
    shutil.copy(EXAMPLES / "datagrams.py", folder)
    team = yaml.safe_load((folder / "team.yaml").read_text())
    group = f"239.7.4.1:{free_port(socket.SOCK_DGRAM)}"
    team["transport"] = {"implementation": "datagrams:Datagrams", "group": group, "interface": "127.0.0.1"}
    team["transport"]["encrypt"] = False
    (folder / "team.yaml").write_text(yaml.safe_dump(team))
    at = time.monotonic()
    robots = [launch(robot, at, "--stdin") for robot in ("r1", "r2")]
    until(lambda: all(robot.event("joined") for robot in robots))
    drive_until_data_is_exchanged(robots)
    argv = command("monitor", "--team", "team.yaml", "--once", "--json")
    monitor = subprocess.run(argv, cwd=folder, capture_output=True, text=True, check=True, env=INTERRUPTED)
    assert json.loads(monitor.stdout)["robots"].keys() == {"r1", "r2"}


@pytest.mark.parametrize(
    ("lines", "answer"),
    [([2 * 2**20], b"bytes in one line"), ([40 * 2**20], b"bytes in one line"), ([2**20 + 1] * 60, b"queue was full")],
    ids=["2 MiB", "40 MiB", "burst"],
)
def test_oversized_lines_get_an_answer(launch: Callable[..., Process], lines: list[int], answer: bytes) -> None:
    endpoint = f"tcp/127.0.0.1:{free_port()}"
    agent = launch("r1", time.monotonic(), "--local", endpoint)
    until(lambda: agent.event("joined"))
    received: list[bytes] = []
    with open_session({"mode": "client", "connect/endpoints": [endpoint]}) as driver:
        driver.declare_subscriber("local/r1/estimate", lambda sample: received.append(sample.payload.to_bytes()))
        driver.declare_subscriber("local/r1/errors", lambda sample: received.append(sample.payload.to_bytes()))
        until(lambda: received)
        payload = b"\n".join(b"x" * size for size in lines)
        driver.put("local/r1/measurements", payload, congestion_control=zenoh.CongestionControl.BLOCK)
        # An agent that keeps up with a burst answers each of its lines.
        until(lambda: sum(b'"error"' in each for each in received) == len(lines) or any(answer in e for e in received))
    assert agent.end(signal.SIGTERM) == 0


def test_measurements_are_accepted_only_on_the_local_endpoint(launch: Callable[..., Process], folder: Path) -> None:
    endpoint = f"tcp/127.0.0.1:{free_port()}"
    contents = yaml.safe_load((folder / "team.yaml").read_text())
    contents["transport"]["encrypt"] = False  # Otherwise the outsider would have no link at all.
    (folder / "team.yaml").write_text(yaml.safe_dump(contents))
    team = contents["transport"]["addresses"]["r1"]
    agent = launch("r1", time.monotonic(), "--local", endpoint)
    until(lambda: agent.event("joined"))
    received: dict[str, list[bytes]] = {"driver": [], "outsider": []}

    def connect(name: str, address: str) -> zenoh.Session:
        session = open_session({"mode": "client", "connect/endpoints": [address]})
        session.declare_subscriber("local/r1/*", lambda sample: received[name].append(sample.payload.to_bytes()))
        session.declare_subscriber("dgorl/**", lambda sample: None)
        return session

    with connect("driver", endpoint) as driver, connect("outsider", team) as outsider:
        until(lambda: received["driver"])
        line = line_of(Odometry("r1", agent.now - 0.5, agent.now, 0.5, 0.0))
        for _ in range(5):
            outsider.put("local/r1/measurements", b"foreign measurement")
            outsider.put("local/r1/estimate", b"foreign estimate")
        driver.put("local/r1/measurements", line + b"\nnonsense\n")
        until(lambda: agent.estimates() and agent.estimates()[-1].rejected)
        until(lambda: any(b'"error"' in payload for payload in received["driver"]))
        until(lambda: any(b'"type":"estimate"' in payload for payload in received["driver"]))
    # A prediction may arrive before the first estimate.
    first_estimate = next(line for line in received["driver"] if b'"type":"estimate"' in line)
    assert read_report(first_estimate).robot == "r1"
    assert agent.end(signal.SIGTERM) == 0
    last = agent.estimates()[-1]
    assert last.rejected == {"bad line": 1}
    assert read_data_column(last.data)
    # The outsider receives only its own messages.
    assert set(received["outsider"]) <= {b"foreign measurement", b"foreign estimate"}


def test_startup_errors_are_one_line(dgorl: Dgorl, folder: Path) -> None:
    def agent(*argv: object, robot: str = "r1") -> str:
        done = dgorl("agent", "--robot", robot, "--team", folder / "team.yaml", *argv, cwd=folder)
        (record,) = (json.loads(line) for line in done.stderr.splitlines())
        assert (done.returncode, done.stdout, record["level"]) == (1, "", "critical")
        return str(record["event"])

    key = ("--key", folder / "r1.key")
    assert "no robot is called `r3`; the robots are r1, r2" in agent(robot="r3")
    assert "r1 needs its key" in agent()
    assert "not the key of r1" in agent("--key", folder / "r2.key")
    assert "must be on loopback" in agent(*key, "--local", "tcp/0.0.0.0:7448")
    assert "no-such.yaml" in dgorl("agent", "--robot", "r1", "--team", folder / "no-such.yaml").stderr
    for mistake, named in (((), "--team"), (("--team", "t", "--predict-rate", "-1"), "--predict-rate")):
        done = dgorl("agent", "--robot", "r1", *mistake)
        assert done.returncode == 2
        assert named in json.loads(done.stderr)["event"]


def test_the_agent_loads_no_large_libraries() -> None:
    program = (
        "import sys; from dgorl.cli.main import main; import dgorl.live.agent.process, dgorl.cli.commands.agent;"
        "from dgorl.cli.commands.agent import Options, parse_robot_options;"
        "parse_robot_options(Options, 'agent', None, ['--robot', 'r1', '--team', 'team.yaml']);"
        "print(sorted({'typeguard', 'rich', 'scipy', 'matplotlib', 'gtsam'} & set(sys.modules)))"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"
