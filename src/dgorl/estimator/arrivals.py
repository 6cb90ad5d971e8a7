"""The measurements that were added to a team and have not reached its measurement store yet."""

from __future__ import annotations

from collections import deque
from math import inf

from dgorl.measurements import Measurement, Movement, known_at


class Arrivals:
    """Collects measurements from any thread without a lock. Only one thread at a time may call :meth:`take`."""

    def __init__(self) -> None:
        self._new: deque[Measurement] = deque()
        self._deferred: list[Measurement] = []

    def add(self, measurement: Measurement) -> None:
        """Queue a measurement."""
        self._new.append(measurement)

    def take(self, checkpoint: float = -inf, ego: str | None = None) -> list[Measurement]:
        """Remove and return the queued measurements, except late ones that would change the last full optimization.

        ``checkpoint`` is the time of that optimization in seconds. A robot's newer odometry waits with its late
        odometry, because a gap would force a relocalization. Nothing waits if the odometry of the robot ``ego`` is
        late, because all peers are estimated relative to it.
        """
        waiting = self._deferred + [self._new.popleft() for _ in range(len(self._new))]
        self._deferred = []
        if checkpoint == -inf:
            return waiting
        delayed = {m.robot for m in waiting if isinstance(m, Movement) and m.start < checkpoint}
        if ego in delayed:
            return waiting
        taken: list[Measurement] = []
        for m in waiting:
            is_late = m.robot in delayed if isinstance(m, Movement) else known_at(m) <= checkpoint
            (self._deferred if is_late else taken).append(m)
        return taken
