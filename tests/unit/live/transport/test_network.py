"""The network settings select and configure the transport."""

import time
from pathlib import Path

import pytest

from dgorl.errors import ConfigurationError
from dgorl.live.transport.network import Certificates, Network, Tls, make_transport, zenoh_settings
from dgorl.live.transport.zenoh import ZenohTransport


def transport_for(network: Network) -> object:
    return make_transport("lab", "r1", network, time.monotonic, Path(), ("r1", "r2"))


def test_zenoh_is_the_default() -> None:
    assert type(transport_for(Network())) is ZenohTransport


@pytest.mark.parametrize("name", ["", "datagrams", "no_such_module:Transport", "dgorl.errors:Transport", ":Transport"])
def test_an_import_failure_is_reported(name: str) -> None:
    with pytest.raises(ConfigurationError, match=r"`transport\.implementation` must be module:Class"):
        transport_for(Network(implementation=name))


def test_a_callable_that_is_not_a_transport_is_not_called() -> None:
    with pytest.raises(ConfigurationError, match="os:system is not a transport"):
        transport_for(Network(implementation="os:system"))


@pytest.mark.parametrize("watching", [False, True])
@pytest.mark.parametrize(
    ("options", "protocols"),
    [({}, ["tls"]), ({"mode": "client", "connect": ("quic/127.0.0.1:7451",)}, ["quic", "tls"])],
)
def test_tls_allows_only_encrypted_links(tmp_path: Path, options: dict, protocols: list[str], watching: bool) -> None:
    (tmp_path / "a.pem").touch()
    network = Network(tls=Tls("a.pem", "a.pem", "a.pem"), **options)
    assert zenoh_settings(network, "r1", tmp_path, watching=watching)["transport/link/protocols"] == protocols


@pytest.mark.parametrize(("host", "count"), [("127.0.0.1", 2), ("localhost", 2), ("10.0.0.1", 1)])
def test_a_robot_that_connects_over_loopback_also_listens_there(host: str, count: int) -> None:
    settings = zenoh_settings(Network(connect=(f"tcp/{host}:7451",), multicast=False), "r1", Path())
    assert settings["listen/endpoints"] == ["tcp/0.0.0.0:0", "tcp/127.0.0.1:0"][:count]


@pytest.mark.parametrize("watching", [False, True])
@pytest.mark.parametrize("has_authority", [False, True])
def test_no_public_authority_is_trusted(tmp_path: Path, has_authority: bool, watching: bool) -> None:
    (tmp_path / "a.pem").touch()
    derived = Network(encrypt=True, certificates=Certificates("a", "b", "c"))
    network = Network(tls=Tls("a.pem", "a.pem", "a.pem")) if has_authority else derived
    settings = zenoh_settings(network, "r1", tmp_path, watching=watching)
    assert settings["transport/link/tls/use_public_pki"] is False
    assert settings["transport/link/tls/enable_mtls"] is True
    assert settings["transport/link/tls/verify_name_on_connect"] is has_authority
