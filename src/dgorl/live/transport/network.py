"""The ``transport`` section of a team file, the resulting Zenoh settings, and the machine's network interfaces.

Zenoh lists the interfaces only once per process, when its first session opens. It never uses an address that appears
later for multicast discovery.
"""

import re
import socket
import struct
import sys
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field, fields
from enum import StrEnum
from importlib import import_module
from pathlib import Path
from types import MappingProxyType
from typing import Any, Literal

from dgorl.errors import ConfigurationError
from dgorl.io.setting_types import coerced
from dgorl.io.text import nearest
from dgorl.live.transport.transport import NetworkTransport

MODES = ("peer", "client")
ZENOH = "dgorl.live.transport.zenoh:ZenohTransport"
ANY_PORT = "tcp/0.0.0.0:0"
LOOPBACK_PORT = "tcp/127.0.0.1:0"
_LOOPBACK = re.compile(r"\w+/(127\.|localhost:|\[::1\])")
_IPV6_HOST = re.compile(r"/\[([^]]+)]")
ROUTER_PATIENCE_MS = 5000
ENCRYPTED_PROTOCOLS = {"tcp": "tls", "tls": "tls", "udp": "quic", "quic": "quic"}
"""The protocol that an encrypted link uses for each protocol that an endpoint may name."""
WITHOUT_ENCRYPTION = "`encrypt: false` under `transport`"
MEMBER = "link"
"""The common name of every derived certificate. A public authority may only give a domain or an address as that."""
PUBLIC_AUTHORITIES = "transport/link/tls/use_public_pki"
"""Unless this is false, Zenoh also connects to anybody with a certificate from a public authority of the web."""
MEMBERS_ONLY = {
    "enabled": True,
    "default_permission": "deny",
    "subjects": [{"id": "members", "cert_common_names": [MEMBER]}],
    "rules": [
        {
            "id": "team",
            "permission": "allow",
            "flows": ["ingress", "egress"],
            "key_exprs": ["**"],
            "messages": [
                *("put", "declare_subscriber"),
                *("liveliness_token", "liveliness_query", "declare_liveliness_subscriber"),
            ],
        }
    ],
    "policies": [{"rules": ["team"], "subjects": ["members"]}],
}
"""Zenoh's access control. A link that only a public authority vouches for carries nothing."""


@dataclass(frozen=True)
class Tls:
    """The PEM files for mutual TLS. ``{robot}`` in a path is replaced by the robot's name."""

    authority: str
    certificate: str
    key: str


@dataclass(frozen=True)
class Certificates:
    """The PEM texts with which one machine takes part in mutual TLS, each in base64."""

    anchors: str
    own: str
    private_key: str = field(repr=False)


@dataclass(frozen=True)
class Network:
    """How the robots find each other. Endpoints use Zenoh's syntax, such as ``tcp/10.0.0.1:7451``."""

    addresses: Mapping[str, str] = field(default_factory=lambda: MappingProxyType({}))
    """The endpoint on which each robot listens. A robot connects to those whose names sort before its own."""
    connect: tuple[str, ...] = ()
    """Further endpoints, such as routers, to which every robot connects."""
    mode: str = "peer"
    """Either ``peer``, or ``client`` for robots that communicate only through a router."""
    multicast: bool = True
    """Whether to discover peers on the local network by multicast."""
    interface: str = "auto"
    """The network interface for multicast discovery."""
    group: str = "224.0.0.224:7446"
    """The multicast group and port for discovery."""
    tls: Tls | None = None
    implementation: str = ZENOH
    """The transport class as ``module:Class``. See :func:`make_transport`."""
    encrypt: bool = False
    """Whether all links use mutual TLS. In a team file, the default is true if it has keys or ``tls``."""
    certificates: Certificates | None = None
    """What this machine has derived from the team's keys. It is no setting: ``TeamFile.network_for`` adds it."""

    @property
    def needs_keys(self) -> bool:
        """Whether the links are encrypted with the team's keys, and not with the files of ``tls``."""
        return self.encrypt and self.tls is None


def read_network(section: Mapping[str, Any], robots: Collection[str], source: str, *, has_keys: bool) -> Network:
    """Validate a ``transport`` section. Multicast discovery is the default if it gives no endpoints.

    ``robots`` are the names that may have addresses. Raises ConfigurationError with a message that begins with
    ``source``.
    """
    known = [f.name for f in fields(Network) if f.name != "certificates"]
    for key in section:
        _require(key in known, source, f"unknown setting `transport.{key}`{nearest(str(key), known)}")
    addresses = _texts(section.get("addresses", {}), source, "addresses")
    addresses = {robot: _lowercase_protocol(endpoint) for robot, endpoint in addresses.items()}
    for robot in addresses:
        _require(robot in robots, source, f"`transport.addresses` names an unknown robot `{robot}`")
    connect = section.get("connect", [])
    if not isinstance(connect, list | tuple) or not all(isinstance(endpoint, str) for endpoint in connect):
        raise ConfigurationError(f"{source}: `transport.connect` must be a list of endpoints, got {connect!r}")
    connect = [_lowercase_protocol(endpoint) for endpoint in connect]
    multicast = coerced(section.get("multicast", not addresses and not connect), bool)
    _require(isinstance(multicast, bool), source, f"`transport.multicast` must be true or false, got {multicast!r}")
    words = {key: section.get(key, getattr(Network, key)) for key in ("mode", "interface", "group", "implementation")}
    _texts(words, source, "")
    words["mode"] = words["mode"].lower()
    words["interface"] = coerced(words["interface"], Literal["auto"])
    _require(words["mode"] in MODES, source, f"`transport.mode` must be peer or client, got {words['mode']!r}")
    tls = _tls(section["tls"], source) if section.get("tls") is not None else None
    encrypt = coerced(section.get("encrypt", has_keys or tls is not None), bool)
    _require(isinstance(encrypt, bool), source, f"`transport.encrypt` must be true or false, got {encrypt!r}")
    _require(encrypt or tls is None, source, "`transport.tls` contradicts `encrypt: false`; remove one of them")
    needs = "`transport.encrypt` needs keys; create them with `dgorl keys`, and remove `insecure`"
    _require(not encrypt or has_keys or tls is not None, source, needs)
    for endpoint in (*addresses.values(), *connect):
        protocol, _, address = endpoint.partition("/")
        _require(bool(protocol and address), source, f"{endpoint!r} is not an endpoint such as tcp/10.0.0.1:7451")
        _require(
            tls is None or protocol in ("tls", "quic"), source, f"{endpoint!r} must begin with tls/, as `tls` is on"
        )
        unfit = f"{endpoint!r} cannot be encrypted; use a tcp/ endpoint, or set {WITHOUT_ENCRYPTION}"
        _require(not encrypt or can_encrypt(endpoint), source, unfit)
    return Network(MappingProxyType(addresses), tuple(connect), multicast=multicast, tls=tls, encrypt=encrypt, **words)


def make_transport(
    team: str,
    robot: str,
    network: Network,
    clock: Callable[[], float],
    folder: Path,
    members: Collection[str],
    *,
    watching: bool = False,
) -> NetworkTransport:
    """Create the configured transport without joining the network. Its class receives the same arguments.

    ``clock`` returns the robot's time in seconds, and relative paths start from ``folder``. ``members`` are the team's
    robots. ``watching`` is set for a monitor, which only receives. Raises ConfigurationError if the class cannot be
    imported or is not a transport, or if the team encrypts and the class does not declare ``encrypts = True``.
    """
    module, _, name = network.implementation.partition(":")
    try:
        made = getattr(import_module(module), name)
    except (ImportError, ValueError, AttributeError) as error:
        what = f"`transport.implementation` must be module:Class, which Python can import here: {error}"
        raise ConfigurationError(what) from error
    if not all(hasattr(made, method) for method in ("join", "nameless", "send", "poll", "present", "traffic", "close")):
        raise ConfigurationError(f"`transport.implementation`: {network.implementation} is not a transport")
    if network.encrypt and not getattr(made, "encrypts", False):
        remedy = f"set {WITHOUT_ENCRYPTION}, or give the class `encrypts = True` if it does"
        raise ConfigurationError(f"`transport.implementation`: {network.implementation} does not encrypt; {remedy}")
    transport: NetworkTransport = made(team, robot, network, clock, folder, members, watching=watching)
    return transport


def zenoh_settings(network: Network, robot: str, folder: Path, *, watching: bool = False) -> dict[str, Any]:
    """Return a robot's Zenoh configuration as slash-separated keys. Relative TLS paths start from ``folder``.

    With ``watching``, the session connects to every robot and does not listen.
    """
    every = watching or robot not in network.addresses
    earlier = [address for name, address in sorted(network.addresses.items()) if every or name < robot]
    listen = [network.addresses.get(robot, ANY_PORT)]
    if robot not in network.addresses and any(map(_LOOPBACK.match, (*earlier, *network.connect))):
        # Of a wildcard, Zenoh announces only the other addresses, which a computer without a network lacks.
        listen.append(LOOPBACK_PORT)
    settings: dict[str, Any] = {
        "mode": network.mode,
        "listen/endpoints": listen if network.mode == "peer" and not watching else [],
        "connect/endpoints": [*earlier, *network.connect] if network.mode == "peer" else list(network.connect),
        # A peer starts whether or not the others are there and keeps trying; a client needs its router to start.
        "connect/timeout_ms": -1 if network.mode == "peer" else ROUTER_PATIENCE_MS,
        "connect/exit_on_failure": network.mode != "peer",
        "connect/retry": {"period_init_ms": 200, "period_max_ms": 2000, "period_increase_factor": 1.5},
        "scouting/multicast/enabled": network.multicast,
        "scouting/multicast/interface": network.interface,
        "scouting/multicast/address": network.group,
        "scouting/delay": 0,
        "scouting/gossip/multihop": False,
        # A second link to the same peer would share the first one's access.
        "transport/unicast/max_links": 1,
        # A lost peer is detected after this many milliseconds.
        "transport/link/tx/lease": 3000,
    }
    if network.encrypt or network.tls is not None:
        settings["listen/endpoints"] = [_encrypted(each) for each in settings["listen/endpoints"]]
        # Zenoh takes the host for the TLS server's name, which is invalid with the brackets of an IPv6 address.
        targets = settings["connect/endpoints"]
        settings["connect/endpoints"] = [_IPV6_HOST.sub(r"/\1", _encrypted(each)) for each in targets]
        protocols = {_encrypted(each).partition("/")[0] for each in (*network.addresses.values(), *network.connect)}
        # Otherwise Zenoh would also connect over plain TCP to any peer that scouting or gossip announces.
        settings["transport/link/protocols"] = sorted({"tls", *protocols})
        settings |= {f"transport/link/tls/{key}": value for key, value in _tls_settings(network, robot, folder).items()}
        settings[PUBLIC_AUTHORITIES] = False
        if network.tls is None:
            settings["access_control"] = MEMBERS_ONLY
    return settings


def _tls_settings(network: Network, robot: str, folder: Path) -> dict[str, Any]:
    """Return Zenoh's section ``transport/link/tls``. Without any certificates, Zenoh can make no link."""
    settings: dict[str, Any] = {"enable_mtls": True}
    if network.tls is not None:
        settings["root_ca_certificate"] = _path(network.tls.authority, robot, folder)
        settings["verify_name_on_connect"] = True
        settings["close_link_on_expiration"] = True
        for side in ("listen", "connect"):
            settings[f"{side}_certificate"] = _path(network.tls.certificate, robot, folder)
            settings[f"{side}_private_key"] = _path(network.tls.key, robot, folder)
    elif network.certificates is not None:
        settings["root_ca_certificate_base64"] = network.certificates.anchors
        settings["verify_name_on_connect"] = False  # A key identifies a member, whatever address it has.
        for side in ("listen", "connect"):
            settings[f"{side}_certificate_base64"] = network.certificates.own
            settings[f"{side}_private_key_base64"] = network.certificates.private_key
    return settings


def can_encrypt(endpoint: str) -> bool:
    """Return whether Zenoh has an encrypted protocol for an endpoint."""
    return endpoint.partition("/")[0] in ENCRYPTED_PROTOCOLS


def _encrypted(endpoint: str) -> str:
    protocol, _, address = endpoint.partition("/")
    return f"{ENCRYPTED_PROTOCOLS[protocol]}/{address}"


def _lowercase_protocol(endpoint: str) -> str:
    protocol, slash, address = endpoint.partition("/")
    return protocol.lower() + slash + address if slash else endpoint


def _tls(section: object, source: str) -> Tls:
    known = [f.name for f in fields(Tls)]
    if not isinstance(section, Mapping):
        raise ConfigurationError(f"{source}: `transport.tls` must hold {', '.join(known)}, got {section!r}")
    for key in section:
        _require(key in known, source, f"unknown setting `transport.tls.{key}`{nearest(str(key), known)}")
    missing = [name for name in known if name not in section]
    _require(not missing, source, f"`transport.tls` needs {', '.join(missing)}: paths of PEM files")
    return Tls(**_texts(section, source, "tls"))


def _texts(section: object, source: str, name: str) -> dict[str, str]:
    if not isinstance(section, Mapping):
        raise ConfigurationError(f"{source}: `transport.{name}` must be a mapping, got {section!r}")
    for key, value in section.items():
        key_path = ".".join(part for part in ("transport", name, str(key)) if part)
        _require(isinstance(value, str) and bool(value), source, f"`{key_path}` must be text, got {value!r}")
    return dict(section)


def _path(text: str, robot: str, folder: Path) -> str:
    path = folder / text.replace("{robot}", robot)
    if not path.is_file():
        raise ConfigurationError(f"{path}: no such file; `transport.tls` of the team file names it")
    return str(path)


def _require(holds: bool, source: str, what: str) -> None:
    if not holds:
        raise ConfigurationError(f"{source}: {what}")


Addresses = frozenset[tuple[str, str]]
"""Pairs of an interface name and its IPv4 address."""

SIOCGIFADDR = 0x8915
"""The Linux ioctl that returns the address of an interface."""


class Advice(StrEnum):
    """What an agent must do about the state of its network interfaces."""

    WAIT = "wait"
    """No interface has an address, so multicast discovery cannot work yet."""
    JOIN = "join"
    """The network is available, so the agent can join it."""
    BEGIN_ANEW = "begin anew"
    """A new address has appeared, which Zenoh can use only after the process restarts."""


class Interfaces:
    """Watches the interface addresses. This matters only for multicast, because Zenoh retries fixed endpoints."""

    def __init__(self, network: Network) -> None:
        self.watched = network.multicast
        self._interface = network.interface
        self._joined: Addresses | None = None

    def check(self, now: Addresses) -> Advice | None:
        """Return whether the agent must wait, join the network or restart, given the current addresses ``now``.

        None means that nothing has to be done. The caller must follow the advice, because joining is advised only once.
        """
        there = self._usable(now)
        if self.watched and not there:
            return Advice.WAIT
        if self._joined is None:
            self._joined = there
            return Advice.JOIN
        return Advice.BEGIN_ANEW if self.watched and there - self._joined else None

    def _usable(self, addresses: Addresses) -> Addresses:
        """Return the addresses that multicast discovery would use."""
        if self._interface != "auto":
            return frozenset((name, address) for name, address in addresses if self._interface in (name, address))
        return frozenset((name, address) for name, address in addresses if not address.startswith("127."))


def addresses(group: str) -> Addresses:
    """Return this machine's addresses. Outside Linux, return only the one that routes to the multicast group."""
    if sys.platform == "linux":
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            return frozenset(
                (name, found) for _, name in socket.if_nameindex() if (found := _address(probe, name)) is not None
            )
    return _towards(group)


def _address(probe: socket.socket, interface: str) -> str | None:
    import fcntl

    try:
        answer = fcntl.ioctl(probe, SIOCGIFADDR, struct.pack("256s", interface.encode()[:15]))
    except OSError:
        return None
    return socket.inet_ntoa(answer[20:24])


def _towards(group: str) -> Addresses:
    host, _, port = group.rpartition(":")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect((host, int(port)))  # Connecting a UDP socket sends nothing.
        except OSError, ValueError:
            return frozenset()
        return frozenset({("", probe.getsockname()[0])})
