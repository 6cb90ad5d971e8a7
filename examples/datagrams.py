"""A custom transport that replaces Zenoh and sends every message as a UDP multicast datagram. Select it in team.yaml:

    transport: {implementation: "datagrams:Datagrams", group: "239.7.4.1:7450", encrypt: false}

Agents, `dgorl monitor` and `dgorl doctor` import it by that name, so install it or add its folder to PYTHONPATH.
A transport may lose, delay, duplicate or reorder messages. Signatures identify the senders.
This one does not encrypt. A class that does declares `encrypts = True`, and its team file needs no `encrypt: false`.
"""

import socket
from collections.abc import Callable, Collection
from pathlib import Path

from dgorl.live.transport.network import Network
from dgorl.live.transport.transport import GOSSIPED, WATCHED, Received, Traffic

ABSENT_AFTER_S = 6.0  # A robot counts as absent after this many seconds without a message.
MAX_DATAGRAM_BYTES = 65_507  # The largest UDP payload in bytes.
MESSAGES_PER_POLL = 1000  # The largest number of messages per poll.


class Datagrams:
    nameless = 0

    def __init__(
        self,
        team: str,
        robot: str,
        network: Network,
        clock: Callable[[], float],
        folder: Path,
        members: Collection[str],
        *,
        watching: bool = False,
    ) -> None:
        self.team, self.robot, self.clock, self.members, self.watching = team, robot, clock, members, watching
        self.channels = WATCHED if watching else GOSSIPED
        host, port = network.group.split(":")
        self.group = host, int(port)
        self.interface = socket.inet_aton("0.0.0.0" if network.interface == "auto" else network.interface)
        self.socket: socket.socket | None = None
        self.heard: dict[str, float] = {}
        self.sent = self.sent_bytes = self.received = self.received_bytes = self.dropped = 0

    def join(self) -> None:
        opened = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        opened.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        opened.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, self.interface)
        opened.bind(self.group)
        opened.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(self.group[0]) + self.interface)
        opened.setblocking(False)
        self.socket = opened

    def send(self, channel: str, payload: bytes) -> None:
        if self.watching:
            return
        try:
            if self.socket is None:
                raise OSError("not on the network")
            self.socket.sendto(f"{self.team}/{self.robot}/{channel}\0".encode() + payload, self.group)
        except OSError:
            self.dropped += 1
        else:
            self.sent, self.sent_bytes = self.sent + 1, self.sent_bytes + len(payload)

    def poll(self) -> list[Received]:
        messages: list[Received] = []
        for _ in range(MESSAGES_PER_POLL if self.socket is not None else 0):
            try:
                head, _, payload = self.socket.recv(MAX_DATAGRAM_BYTES).partition(b"\0")
            except OSError:  # No more datagrams are waiting.
                break
            team, _, rest = head.decode(errors="replace").partition("/")
            name, _, channel = rest.partition("/")
            if team == self.team and name in self.members and name != self.robot and channel in self.channels:
                self.heard[name] = self.clock()
                messages.append(Received(channel, name, payload, self.heard[name]))
                self.received, self.received_bytes = self.received + 1, self.received_bytes + len(payload)
        return messages

    def present(self) -> frozenset[str]:
        return frozenset(name for name, at in self.heard.items() if self.clock() - at < ABSENT_AFTER_S)

    @property
    def traffic(self) -> Traffic:
        return Traffic(self.sent, self.sent_bytes, self.received, self.received_bytes, self.dropped)

    def close(self) -> None:
        if self.socket is not None:
            self.socket.close()
            self.socket = None
