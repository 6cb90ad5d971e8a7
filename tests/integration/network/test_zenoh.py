"""The Zenoh transport on loopback: fixed addresses, multicast, a router, mutual TLS and non-members."""

import json
import re
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
import zenoh

from dgorl.errors import ConfigurationError
from dgorl.live.team_file import TeamFile
from dgorl.live.transport.network import Network, Tls
from dgorl.live.transport.transport import Received
from dgorl.live.transport.zenoh import BURST, MOST_STRANGERS, RATE, NetworkError, ZenohTransport, open_session
from dgorl.protocol.bundles.keys import generate
from tests.support.live import certificates
from tests.support.live.ports import free_port

EXAMPLES = Path(__file__).parents[3] / "examples" / "networks"
DELIVERY_S = 0.3
"""The time [s] after which any message on loopback has arrived."""
ROBOTS = ("r1", "r2", "r3", "r4", "r5")
Join = Callable[..., ZenohTransport]


@pytest.fixture
def join() -> Iterator[Join]:
    """Yield a function that connects a robot to a network. All transports are closed at teardown."""
    with ExitStack() as stack:

        def enter(robot: str, network: Network, folder: Path = Path(), clock: Callable[[], float] = time.monotonic):
            transport = ZenohTransport("lab", robot, network, clock, folder, ROBOTS)
            stack.callback(transport.close)
            transport.join()
            return transport

        yield enter


def addresses(*robots: str, protocol: str = "tcp") -> dict[str, str]:
    return {robot: f"{protocol}/127.0.0.1:{free_port()}" for robot in robots}


def until(condition: Callable[[], object], seconds: float = 10.0) -> bool:
    """Return whether the condition becomes true within ``seconds``."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.01)
    return True


def receive(listener: ZenohTransport, count: int = 1, seconds: float = 10.0) -> list[tuple[str, str, bytes]]:
    """Return the first ``count`` messages that a robot receives."""
    received: list[Received] = []
    until(lambda: received.extend(listener.poll()) or len(received) >= count, seconds)
    return [message[:3] for message in received]


def assert_fully_connected(robots: dict[str, ZenohTransport]) -> None:
    names = set(robots)
    for name, transport in robots.items():
        assert until(lambda t=transport, others=names - {name}: t.present() == others), (name, transport.present())
    for name, transport in robots.items():
        transport.send("bundles", name.encode())
    for name, transport in robots.items():
        expected = sorted(("bundles", other, other.encode()) for other in names - {name})
        assert sorted(receive(transport, len(expected))) == expected


def test_robots_connect_by_fixed_addresses(join: Join) -> None:
    network = Network(addresses("r1", "r2", "r3"), multicast=False)
    # Start in reverse order, so that the first robot finds no peer and has to retry.
    assert_fully_connected({name: join(name, network) for name in ("r3", "r2", "r1")})


def test_robots_connect_by_multicast(join: Join) -> None:
    network = Network(interface="127.0.0.1", group=f"224.0.0.225:{free_port(socket.SOCK_DGRAM)}")
    assert_fully_connected({name: join(name, network) for name in ("r1", "r2", "r3")})


def test_robots_connect_through_a_router(join: Join) -> None:
    endpoint = f"tcp/127.0.0.1:{free_port()}"
    settings = {"mode": "router", "listen/endpoints": [endpoint], "scouting/multicast/enabled": False}
    with open_session(settings):
        network = Network(connect=(endpoint,), mode="client", multicast=False)
        assert_fully_connected({name: join(name, network) for name in ("r1", "r2", "r3")})


def test_a_client_without_its_router_reports_an_error(join: Join, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dgorl.live.transport.network.ROUTER_PATIENCE_MS", 200)
    endpoint = f"tcp/127.0.0.1:{free_port()}"
    with pytest.raises(NetworkError, match=f"network: .*{endpoint}"):
        join("r1", Network(connect=(endpoint,), mode="client", multicast=False))


def test_one_address_is_enough(join: Join) -> None:
    """r1 and r3 know only the address of r2. It introduces them, and they then connect directly."""
    endpoint = f"tcp/127.0.0.1:{free_port()}"
    ends = Network(connect=(endpoint,), multicast=False)
    middle = Network({"r2": endpoint}, multicast=False)
    robots = {"r1": join("r1", ends), "r2": join("r2", middle), "r3": join("r3", ends)}
    assert_fully_connected(robots)
    robots["r2"].close()
    robots["r1"].send("bundles", b"straight")
    assert receive(robots["r3"]) == [("bundles", "r1", b"straight")]


def test_presence_follows_departures_and_returns(join: Join) -> None:
    network = Network(addresses("r1", "r2"), multicast=False)
    first, second = join("r1", network), join("r2", network)
    assert until(lambda: first.present() == {"r2"})
    second.close()
    assert until(lambda: not first.present())
    second.send("bundles", b"too late")
    assert second.traffic.dropped == 1
    again = join("r2", network)
    assert until(lambda: first.present() == {"r2"} and again.present() == {"r1"})


def test_traffic_is_counted_and_messages_are_timestamped_on_arrival(join: Join) -> None:
    network = Network(addresses("r1", "r2"), multicast=False)
    first, second = join("r1", network, clock=lambda: 42.0), join("r2", network)
    assert until(lambda: second.present() and first.present())
    second.send("digest", b"abc")
    second.send("requests", b"de")
    received: list[Received] = []
    assert until(lambda: received.extend(first.poll()) or len(received) == 2)
    assert {message.at for message in received} == {42.0}
    assert (second.traffic.sent_messages, second.traffic.sent_bytes) == (2, 5)
    assert (first.traffic.received_messages, first.traffic.received_bytes) == (2, 5)
    assert second.poll() == []  # a sender does not receive its own messages


def test_only_monitors_receive_telemetry(join: Join) -> None:
    network = Network(addresses("r1", "r2"), multicast=False)
    first, second = join("r1", network), join("r2", network)
    assert until(lambda: first.present() and second.present())
    first.send("estimate", b"where")
    first.send("bundles", b"what")
    assert receive(second) == [("bundles", "r1", b"what")]
    assert first.traffic.sent_messages == 1
    received: list[bytes] = []
    with open_session({"mode": "client", "connect/endpoints": [network.addresses["r1"]]}) as monitor:
        monitor.declare_subscriber("dgorl/lab/*/estimate", lambda sample: received.append(sample.payload.to_bytes()))
        assert until(lambda: first.send("estimate", b"there") or received)
    assert received[0] == b"there"


def test_a_full_queue_drops_and_counts(join: Join, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dgorl.live.transport.zenoh.QUEUE", 5)
    network = Network(addresses("r1", "r2"), multicast=False)
    first, second = join("r1", network), join("r2", network)
    assert until(lambda: second.present() and first.present())
    for k in range(8):
        second.send("bundles", bytes([k]))
    assert until(lambda: first.traffic.dropped == 3)
    assert [message.payload for message in first.poll()] == [bytes([k]) for k in range(5)]
    second.send("bundles", b"after the overflow")
    assert receive(first) == [("bundles", "r2", b"after the overflow")]


def test_a_hung_robot_blocks_no_peer(join: Join) -> None:
    network = Network(addresses("r1", "r2", "r3"), multicast=False)
    stuck = False

    def clock() -> float:
        while stuck:
            time.sleep(0.01)
        return 0.0

    slow, fast, sender = join("r1", network, clock=clock), join("r2", network), join("r3", network)
    for transport in (slow, fast, sender):
        assert until(lambda t=transport: len(t.present()) == 2)
    stuck = True
    try:
        for _ in range(200):
            sender.send("bundles", bytes(50_000))  # 10 MB, more than the sockets' buffers hold
        assert len(sender.present()) == 2, "Zenoh closes a link on which a sender blocks"
        assert receive(fast)[0][1] == "r3"
    finally:
        stuck = False


class TestTls:
    @pytest.fixture
    def network(self, tmp_path: Path) -> Network:
        certificates.make(tmp_path, ("r1", "r2"))
        return Network(
            addresses("r1", "r2", protocol="tls"), multicast=False, tls=Tls("ca.pem", "{robot}.pem", "{robot}.key.pem")
        )

    def test_robots_connect_over_tls(self, join: Join, network: Network, tmp_path: Path) -> None:
        assert_fully_connected({name: join(name, network, tmp_path) for name in ("r1", "r2")})

    @pytest.mark.parametrize("has_certificate", [False, True], ids=["without certificate", "of another authority"])
    def test_a_non_member_has_no_access(
        self, join: Join, network: Network, tmp_path: Path, has_certificate: bool
    ) -> None:
        robots = {name: join(name, network, tmp_path) for name in ("r1", "r2")}
        certificates.make(tmp_path / "other", ("mallory",), "other")
        tls = {"root_ca_certificate": str(tmp_path / "ca.pem"), "verify_name_on_connect": False}
        if has_certificate:
            tls |= {
                "enable_mtls": True,
                "connect_certificate": str(tmp_path / "other" / "mallory.pem"),
                "connect_private_key": str(tmp_path / "other" / "mallory.key.pem"),
            }
        settings = {f"transport/link/tls/{key}": value for key, value in tls.items()}
        settings |= {
            "mode": "client",
            "connect/endpoints": [network.addresses["r1"]],
            "scouting/multicast/enabled": False,
            "connect/timeout_ms": 1000,
        }
        with pytest.raises(NetworkError):
            open_session(settings)
        # In peer mode, the session opens without a connection and keeps retrying.
        settings |= {"mode": "peer", "listen/endpoints": [], "connect/exit_on_failure": False, "connect/timeout_ms": -1}
        intercepted: list[str] = []
        with open_session(settings) as outsider:
            outsider.declare_subscriber("**", lambda sample: intercepted.append(str(sample.key_expr)))
            outsider.put("dgorl/lab/r9/bundles", b"forged")
            assert_fully_connected(robots)
            time.sleep(DELIVERY_S)
            outsider.put("dgorl/lab/r9/bundles", b"forged")
            time.sleep(DELIVERY_S)
            assert outsider.info.peers_zid() == []
        assert set(intercepted) == {"dgorl/lab/r9/bundles"}  # only its own messages
        assert [robot.poll() for robot in robots.values()] == [[], []]

    def test_missing_files_are_named(self, join: Join, network: Network, tmp_path: Path) -> None:
        (tmp_path / "r2.key.pem").unlink()
        with pytest.raises(ConfigurationError, match=r"r2\.key\.pem: no such file"):
            join("r2", network, tmp_path)


@pytest.mark.parametrize("name", ["scouting", "addresses", "router", "tls"])
def test_the_example_team_files_work(join: Join, tmp_path: Path, name: str) -> None:
    """The ports in each example are replaced by free ones, and the keys by new ones."""
    text = (EXAMPLES / f"{name}.yaml").read_text()
    for endpoint in sorted(set(re.findall(r"127\.0\.0\.1:\d+", text))):
        text = text.replace(endpoint, f"127.0.0.1:{free_port()}")
    group = f"224.0.0.225:{free_port(socket.SOCK_DGRAM)}"
    text = text.replace("224.0.0.224:7446", group).replace("interface: auto", "interface: 127.0.0.1")
    path = tmp_path / "team.yaml"
    path.write_text(text)
    keys = {robot: generate() for robot in TeamFile.read(path).robots}
    for robot, public in TeamFile.read(path).robots.items():
        text = text.replace(public, keys[robot].public)
    path.write_text(text)
    team = TeamFile.read(path)
    certificates.make(tmp_path, tuple(team.robots))
    with ExitStack() as stack:
        if name == "router":
            listen = list(team.transport.connect)
            settings = {"mode": "router", "listen/endpoints": listen, "scouting/multicast/enabled": False}
            stack.enter_context(open_session(settings))
        assert_fully_connected({robot: join(robot, team.network_for(key), tmp_path) for robot, key in keys.items()})


def test_foreign_messages_are_ignored(join: Join) -> None:
    network = Network(addresses("r1"), multicast=False)
    robot = join("r1", network)
    settings = {"mode": "client", "connect/endpoints": [network.addresses["r1"]]}
    with open_session(settings) as outsider:
        outsider.put("dgorl/other/r2/bundles", b"another team")
        outsider.put("dgorl/lab/r2/nonsense", b"no such channel")
        outsider.put("dgorl/lab/r1/bundles", b"in our own name")
        outsider.delete("dgorl/lab/r2/bundles")
        outsider.put("dgorl/lab/r2/bundles", b"well formed")
        assert receive(robot)[-1] == ("bundles", "r2", b"well formed")
        time.sleep(DELIVERY_S)
    assert robot.poll() == []


def test_many_foreign_names_do_not_displace_the_team(join: Join) -> None:
    network = Network(addresses("r1"), multicast=False)
    robot = join("r1", network)
    settings = {"mode": "client", "connect/endpoints": [network.addresses["r1"]]}
    with open_session(settings) as outsider:
        tokens = [outsider.liveliness().declare_token(f"dgorl/lab/x{k}/alive") for k in range(2 * MOST_STRANGERS)]
        for k in range(1000):
            outsider.put(f"dgorl/lab/x{k}/bundles", b"whoever")
        other = join("r2", network)
        assert until(lambda: "r2" in robot.present())
        assert len(robot.present()) <= MOST_STRANGERS + len(ROBOTS)
        assert until(lambda: other.present())
        for k in range(50):
            other.send("bundles", b"%d" % k)
        received: list[Received] = []
        assert until(lambda: received.extend(robot.poll()) or sum(m.sender == "r2" for m in received) == 50)
        assert sum(m.sender != "r2" for m in received) <= BURST + 10 * RATE
        assert tokens


def test_a_port_in_use_gives_a_one_line_error(join: Join) -> None:
    network = Network(addresses("r1"), multicast=False)
    join("r1", network)
    with pytest.raises(NetworkError, match=r"network: cannot be opened \(tcp/127\.0\.0\.1:\d+\): .+") as error:
        join("r1", network)
    assert "\n" not in str(error.value)


def test_zenoh_rejects_unknown_settings() -> None:
    """This ensures that a setting renamed by Zenoh cannot go unnoticed."""
    with pytest.raises(zenoh.ZError):
        zenoh.Config().insert_json5("transport/link/tls/no_such_setting", json.dumps(True))
