"""A team with keys has only links with mutual TLS, whose certificates follow from those keys."""

import socket
import time
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path

import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from dgorl.cli.watcher import Watcher, find_key, find_mismatched_robots
from dgorl.errors import ConfigurationError
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.observer import Observer
from dgorl.live.transport.certificates import VALIDITY, derive_certificates
from dgorl.live.transport.network import MEMBER, Network, make_transport, zenoh_settings
from dgorl.live.transport.zenoh import NetworkError, ZenohTransport, can_distrust_public_authorities, open_session
from dgorl.protocol.bundles.keys import KeyFileError, generate, make_key
from dgorl.tools.diagnostics.team import Heard, diagnosis
from tests.integration.network.test_zenoh import DELIVERY_S, addresses, assert_fully_connected, until
from tests.support.live.ports import free_port

ROBOTS = ("r1", "r2")


class Site:
    """The keys of two robots and a laptop, and the transports that a test has opened."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder = folder
        self.keys = {name: make_key(folder / f"{name}.secret") for name in (*ROBOTS, "laptop", "guest")}
        self._stack = stack

    def read(self, **changes: object) -> TeamFile:
        entries = {name: {"key": key.public} for name, key in self.keys.items()}
        team = {"team": "lab", "robots": {name: entries[name] for name in ROBOTS}}
        team["watchers"] = {"laptop": entries["laptop"]}
        (self.folder / "team.yaml").write_text(yaml.safe_dump(team | changes))
        return TeamFile.read(self.folder / "team.yaml")

    def join(self, name: str, network: Network) -> ZenohTransport:
        is_watching = name not in ROBOTS
        transport = ZenohTransport("lab", name, network, time.monotonic, self.folder, ROBOTS, watching=is_watching)
        self._stack.callback(transport.close)
        transport.join()
        return transport

    def join_robots(self, team: TeamFile) -> dict[str, ZenohTransport]:
        return {name: self.join(name, team.network_for(self.keys[name])) for name in ROBOTS}


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with ExitStack() as stack:
        yield Site(tmp_path, stack)


def section_of(kind: str) -> dict[str, object]:
    if kind == "multicast":
        return {"interface": "127.0.0.1", "group": f"224.0.0.225:{free_port(socket.SOCK_DGRAM)}"}
    if kind == "IPv6":
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            pytest.skip("this machine has no IPv6")
        return {"addresses": {robot: f"tcp/[::1]:{free_port()}" for robot in ROBOTS}}
    if kind == "host name":
        return {"addresses": {robot: f"tcp/localhost:{free_port()}" for robot in ROBOTS}}
    return {"addresses": addresses(*ROBOTS, protocol=kind)}


@pytest.mark.long
@pytest.mark.parametrize("kind", ["tcp", "udp", "host name", "IPv6", "multicast"])
def test_only_the_keys_of_the_team_file_receive_anything(site: Site, kind: str) -> None:
    team = site.read(transport=section_of(kind))
    robots = site.join_robots(team)
    laptop = site.join("laptop", team.network_for(site.keys["laptop"]))
    outsiders = [
        site.join("guest", team.network_for(site.keys["guest"])),
        site.join("guest", replace(team.transport, encrypt=False)),
    ]
    assert until(lambda: laptop.present() == set(ROBOTS))
    assert_fully_connected(robots)
    assert until(lambda: robots["r1"].send("digest", b"12.0 7.5") or laptop.poll())
    time.sleep(DELIVERY_S)
    assert [(each.present(), each.poll()) for each in outsiders] == [(set(), [])] * 2


def test_a_robot_does_not_talk_to_a_listener_with_another_key(site: Site) -> None:
    team = site.read(transport=section_of("tcp"))
    impostor = site.join("r1", team.network_for(site.keys["guest"]))
    robot = site.join("r2", team.network_for(site.keys["r2"]))
    assert not until(lambda: robot.present() or impostor.present(), 2 * DELIVERY_S)


@pytest.mark.long
@pytest.mark.parametrize("protocol", ["tcp", "udp"])
@pytest.mark.parametrize(("name", "is_member"), [(MEMBER, True), ("example.org", False), (None, False)])
def test_a_listener_that_only_another_authority_vouches_for_gets_nothing(
    site: Site, protocol: str, name: str | None, is_member: bool
) -> None:
    """The further trust anchor stands for the public ones. The member's name shows that the link is really made."""
    team = site.read(transport=section_of(protocol))
    network = team.network_for(site.keys["r2"])
    guest = site.keys["guest"]
    subject = [] if name is None else [x509.NameAttribute(x509.NameOID.COMMON_NAME, name)]
    issuer = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, guest.public)])
    builder = x509.CertificateBuilder(issuer, x509.Name(subject), guest.private.public_key(), 1, *VALIDITY)
    own = b64encode(builder.sign(guest.private, None).public_bytes(Encoding.PEM)).decode()
    both = [guest.public, site.keys["r2"].public]
    posing = replace(network, certificates=replace(derive_certificates(guest, both), own=own))
    settings = zenoh_settings(posing, "r1", site.folder)
    del settings["access_control"]
    heard = []
    with open_session(settings) as stranger:
        stranger.declare_subscriber("**", heard.append)
        stranger.liveliness().declare_subscriber("**", heard.append, history=True)
        robot = site.join("r2", replace(network, certificates=derive_certificates(site.keys["r2"], both)))
        assert until(lambda: stranger.info.peers_zid())

        def exchange() -> bool:
            robot.send("digest", b"12.0 7.5")
            stranger.put("dgorl/lab/r1/digest", b"hello")
            return any("r2" in str(sample.key_expr) for sample in heard) or bool(robot.poll())

        assert until(exchange) if is_member else not until(exchange, 2 * DELIVERY_S)


def test_an_own_authority_never_meets_multicast_discovery_while_the_web_is_trusted(site: Site) -> None:
    if can_distrust_public_authorities():
        pytest.skip("this Zenoh trusts only the team's authority")
    (site.folder / "a.pem").touch()
    team = site.read(transport={"tls": dict.fromkeys(("authority", "certificate", "key"), "a.pem")})
    with pytest.raises(ConfigurationError, match=r"endpoints under `transport\.addresses`"):
        site.join("r1", team.transport)


def test_certificates_are_valid_whatever_the_clock_says() -> None:
    key = generate()
    derived = derive_certificates(key, [key.public, generate().public])
    chain = x509.load_pem_x509_certificates(b64decode(derived.anchors) + b64decode(derived.own))
    spans = [(each.not_valid_before_utc.timestamp(), each.not_valid_after_utc.year) for each in chain]
    assert spans == [(0.0, 9999)] * 3
    assert derived.private_key not in repr(derived)


@pytest.mark.long
@pytest.mark.parametrize("kind", ["tcp", "multicast"])
@pytest.mark.parametrize(("encrypts", "cause"), [(True, "does not encrypt"), (False, "encrypts its links")])
def test_the_doctor_names_a_robot_whose_encryption_differs(site: Site, kind: str, encrypts: bool, cause: str) -> None:
    section = section_of(kind)
    site.join("r2", site.read(transport=section | {"encrypt": not encrypts}).network_for(site.keys["r2"]))
    team = site.read(transport=section | {"encrypt": encrypts})
    mismatched = find_mismatched_robots(team, set(ROBOTS), "doctor", site.folder / "laptop.secret")
    heard = Heard(team, Observer(team.roster), (), 0.0, 1.0, mismatched=mismatched)
    problems = [finding.what for finding in diagnosis(heard) if finding.level == "problem"]
    assert len(problems) == 2
    assert problems[0].startswith("r1 is not on the network")
    assert problems[1].startswith(f"r2 cannot connect, because it {cause}")


def test_a_router_without_tls_needs_the_setting(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dgorl.live.transport.network.ROUTER_PATIENCE_MS", 300)
    section = {"mode": "client", "connect": [f"tcp/127.0.0.1:{free_port()}"]}
    with open_session({"mode": "router", "listen/endpoints": section["connect"], "scouting/multicast/enabled": False}):
        with pytest.raises(NetworkError, match="`encrypt: false`"):
            site.join_robots(site.read(transport=section))
        monkeypatch.undo()
        assert_fully_connected(site.join_robots(site.read(transport=section | {"encrypt": False})))


class Plain(ZenohTransport):
    encrypts = False


def test_a_custom_transport_must_declare_that_it_encrypts(site: Site) -> None:
    def make(**section: object) -> object:
        network = site.read(transport={"implementation": f"{__name__}:Plain", **section}).transport
        return make_transport("lab", "r1", network, time.monotonic, site.folder, ROBOTS)

    with pytest.raises(ConfigurationError, match=r"Plain does not encrypt; set `encrypt: false`"):
        make()
    assert isinstance(make(encrypt=False), Plain)


def test_a_monitor_needs_a_key_of_the_team(site: Site) -> None:
    team = site.read(transport=section_of("tcp"))
    with pytest.raises(KeyFileError, match=r"is encrypted.*`dgorl keys --watcher NAME`"):
        Watcher(team, "monitor")
    with pytest.raises(KeyFileError, match="lists this key for no robot and no watcher"):
        Watcher(team, "monitor", site.folder / "guest.secret")
    (site.folder / "guest.secret").rename(site.folder / "r1.key")
    (site.folder / "r2.secret").rename(site.folder / "r2.key")
    assert find_key(team, None).public == team.robots["r2"]
    site.join_robots(team)
    with closing(Watcher(team, "monitor", site.folder / "laptop.secret")) as watcher:
        assert until(lambda: watcher.network.present() == set(ROBOTS))


def test_watchers_and_encryption_never_split_a_team(site: Site) -> None:
    plain = site.read(watchers=None, transport={"encrypt": False})
    team = site.read()
    assert team.configuration_hash == plain.configuration_hash
    assert not team.roster.verify("laptop", site.keys["laptop"].sign(b"range"), b"range")


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"transport": {"encrypt": "sometimes"}}, "must be true or false"),
        ({"transport": {"encrypt": True}, "insecure": True}, "needs keys"),
        ({"transport": {"connect": ["serial//dev/ttyUSB0"]}}, "cannot be encrypted"),
        ({"transport": {"encrypt": False, "tls": {"authority": "a", "certificate": "b", "key": "c"}}}, "contradicts"),
        ({"transport": {"certificates": "mine"}}, "unknown setting"),
        ({"watchers": ["laptop"]}, "must map names to keys"),
        ({"watchers": {"laptop": "abc"}}, "must be `{key: BASE64}`"),
        ({"watchers": {"laptop": {"key": "abc"}}}, "not 32 bytes"),
        ({"watchers": {"r1": {"key": "abc"}}}, "cannot be a watcher's name"),
    ],
)
def test_mistakes_are_named_with_their_line(site: Site, changes: dict[str, object], message: str) -> None:
    with pytest.raises(ConfigurationError, match=r"team\.yaml:\d+: ") as error:
        site.read(**changes)
    assert message in str(error.value)
