"""Which changes of a machine's network addresses require the transport to reconnect."""

import socket

import pytest

from dgorl.live.transport import network
from dgorl.live.transport.network import Addresses, Advice, Interfaces, Network, addresses

LO, WIFI, WIRE = ("lo", "127.0.0.1"), ("wlan0", "192.168.7.4"), ("eth0", "10.1.1.1")


def there(*result: tuple[str, str]) -> Addresses:
    return frozenset(result)


def test_addresses_may_appear_late_and_disappear() -> None:
    seen = Interfaces(Network())
    assert seen.check(there(LO)) is Advice.WAIT
    assert seen.check(there(LO, WIFI)) is Advice.JOIN
    assert seen.check(there(LO, WIFI)) is None
    assert seen.check(there(LO)) is Advice.WAIT
    assert seen.check(there(LO, WIFI)) is None, "its sockets use the same address"
    assert seen.check(there(LO, WIFI, WIRE)) is Advice.BEGIN_ANEW
    assert seen.check(there(LO, WIRE)) is Advice.BEGIN_ANEW


@pytest.mark.parametrize("named", ["wlan0", "192.168.7.4"])
def test_only_the_discovery_interface_matters(named: str) -> None:
    seen = Interfaces(Network(interface=named))
    assert seen.check(there(LO, WIRE)) is Advice.WAIT
    assert seen.check(there(LO, WIFI)) is Advice.JOIN
    assert seen.check(there(LO, WIFI, WIRE)) is None


def test_a_loopback_interface_may_be_named() -> None:
    assert Interfaces(Network(interface="lo")).check(there(LO)) is Advice.JOIN


def test_addresses_are_ignored_without_multicast() -> None:
    seen = Interfaces(Network(multicast=False))
    assert seen.check(there()) is Advice.JOIN
    assert seen.check(there(WIFI)) is None


def test_the_machines_addresses_are_listed(monkeypatch: pytest.MonkeyPatch) -> None:
    result = addresses("224.0.0.224:7446")
    assert all(socket.inet_aton(address) for _, address in result)
    monkeypatch.setattr(network.sys, "platform", "other")
    (other,) = addresses("127.0.0.1:9") or [("", "")]
    assert other == ("", "127.0.0.1")
