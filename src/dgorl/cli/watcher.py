"""Listens to a team's network for ``dgorl monitor`` and ``dgorl doctor``."""

import time
from collections.abc import Iterator, Set
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from dgorl.errors import DgorlError
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.observer import Observer
from dgorl.live.telemetry.snapshot import snapshot
from dgorl.live.transport.network import ZENOH, can_encrypt, make_transport
from dgorl.protocol.bundles.keys import UNSIGNED, Key, KeyFileError, load_key

TELEMETRY_WAIT_S = 1.2
"""Every running agent sends telemetry within this many seconds."""
TWIN_WAIT_S = 3.0
"""If two agents run under the same name, their messages show it within this many seconds."""
CONNECT_WAIT_S = 2.0
"""A running agent is found within this many seconds."""
POLL_INTERVAL_S = 0.05
"""The interval at which the network is polled, in seconds."""


def find_key(team: TeamFile, path: Path | None) -> Key:
    """Return the key with which this machine may watch an encrypted team. Raises KeyFileError if it has none.

    Without a ``path``, it is the ``NAME.key`` of a watcher or a robot beside the team file.
    """
    remedy = (
        "give a robot's key with --key FILE, or run `dgorl keys --watcher NAME`, "
        "add the printed line to the team file on all machines, and reload the agents"
    )
    if path is not None:
        key = load_key(path)
        if key.public not in team.trusted_keys:
            raise KeyFileError(f"{path}: {team.path} lists this key for no robot and no watcher; {remedy}")
        return key
    for name in (*team.watchers, *team.robots):
        with suppress(KeyFileError):  # Each machine has only its own key.
            if (key := load_key(team.path.with_name(f"{name}.key"))).public in team.trusted_keys:
                return key
    raise KeyFileError(f"team {team.team} is encrypted, and no key of it can be read beside {team.path}; {remedy}")


class Watcher:
    """Joins a team's network as a passive listener, and collects the status reports (telemetry) of its robots.

    ``key`` is the argument of :func:`find_key`. The constructor raises NetworkError, KeyFileError or
    ConfigurationError.
    """

    def __init__(self, team: TeamFile, name: str, key: Path | None = None) -> None:
        self.team, self.watch = team, Observer(team.roster)
        self._wall = time.time() - time.monotonic()
        section = team.network_for(find_key(team, key) if team.transport.needs_keys else UNSIGNED)
        self.network = make_transport(
            team.team, name, section, self.now, team.path.parent, team.roster.robots, watching=True
        )
        self.network.join()

    def now(self) -> float:
        """Return the wall time in seconds, ignoring any steps of the system clock since startup."""
        return time.monotonic() + self._wall

    def close(self) -> None:
        """Leave the network."""
        self.network.close()

    def state(self) -> dict[str, Any]:
        """Return the latest telemetry and network status of every robot, as plain data."""
        return snapshot(self.team, self.watch, self.network.present(), self.now(), self.network.nameless)

    def listen(self, seconds: float) -> Iterator[None]:
        """Receive messages for the given time, and yield after each poll."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0.0:
            time.sleep(min(POLL_INTERVAL_S, left))
            self.watch.take(self.network.poll())
            yield

    def _has_epoch_change(self) -> bool:
        """Return whether a robot seems to have restarted, which may also mean that two machines use the same name."""
        return any(seen.returns and not seen.has_duplicate for seen in self.watch.robots.values())

    def meet(self, seconds: float) -> None:
        """Listen until all robots on the network have reported, for at most ``seconds``.

        Raises DgorlError if none does.
        """
        began = time.monotonic()
        for _ in self.listen(seconds):
            reporting = {robot for robot, seen in self.watch.robots.items() if seen.latest is not None}
            present = self.network.present() & set(self.team.robots)
            if time.monotonic() - began < (TWIN_WAIT_S if self._has_epoch_change() else TELEMETRY_WAIT_S):
                continue
            if len(reporting) == len(self.team.robots) or (
                reporting >= present and reporting and time.monotonic() - began > 1.5
            ):
                return
        if not any(seen.latest is not None for seen in self.watch.robots.values()):
            advice = f"run `dgorl doctor --team {self.team.path}` to find the reason"
            raise DgorlError(f"team {self.team.team}: no robot reported within {seconds:g} s; {advice}")


def find_mismatched_robots(team: TeamFile, missing: Set[str], name: str, key: Path | None) -> frozenset[str]:
    """Return those of the ``missing`` robots that answer if this machine reverses the setting ``transport.encrypt``."""
    network = team.transport
    if not missing or team.insecure or network.tls is not None or network.implementation != ZENOH:
        return frozenset()
    if not network.encrypt and not all(map(can_encrypt, (*network.addresses.values(), *network.connect))):
        return frozenset()
    try:
        watcher = Watcher(replace(team, transport=replace(network, encrypt=not network.encrypt)), name, key)
    except DgorlError:  # This machine has no key, or the router refuses such links.
        return frozenset()
    with closing(watcher):
        for _ in watcher.listen(CONNECT_WAIT_S):
            if watcher.network.present() >= missing:
                break
        return watcher.network.present() & frozenset(missing)
