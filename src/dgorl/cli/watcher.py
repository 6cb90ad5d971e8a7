"""Listens to a team's network for ``dgorl monitor`` and ``dgorl doctor``."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Any

from dgorl.errors import DgorlError
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.observer import Observer
from dgorl.live.telemetry.snapshot import snapshot
from dgorl.live.transport.network import make_transport

TELEMETRY_WAIT_S = 1.2
"""Every running agent sends telemetry within this many seconds."""
TWIN_WAIT_S = 3.0
"""If two agents run under the same name, their messages show it within this many seconds."""
POLL_INTERVAL_S = 0.05
"""The interval at which the network is polled, in seconds."""


class Watcher:
    """Joins a team's network as a passive listener, and collects the status reports (telemetry) of its robots.

    The constructor raises NetworkError or ConfigurationError.
    """

    def __init__(self, team: TeamFile, name: str) -> None:
        self.team, self.watch = team, Observer(team.roster)
        self._wall = time.time() - time.monotonic()
        self.network = make_transport(
            team.team, name, team.transport, self.now, team.path.parent, team.roster.robots, watching=True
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
            reporting = {robot for robot, seen in self.watch.robots.items() if seen.bulletin is not None}
            present = self.network.present() & set(self.team.robots)
            if time.monotonic() - began < (TWIN_WAIT_S if self._has_epoch_change() else TELEMETRY_WAIT_S):
                continue
            if len(reporting) == len(self.team.robots) or (
                reporting >= present and reporting and time.monotonic() - began > 1.5
            ):
                return
        if not any(seen.bulletin is not None for seen in self.watch.robots.values()):
            advice = f"run `dgorl doctor --team {self.team.path}` to find the reason"
            raise DgorlError(f"team {self.team.team}: no robot reported within {seconds:g} s; {advice}")
