"""Decides when an agent sends its bundle, makes an update and uses its idle time.

The tracker repeats every period for which more data arrives. An update therefore waits briefly, first for the robot's
own sensors and then for the peers' bundles of the same period, so that the tracker usually covers each period once.
"""

from __future__ import annotations

from math import inf

from dgorl.live.agent.agent import Agent
from dgorl.live.telemetry.report import Report

SENSOR_WAIT_S, PEER_WAIT_S = 0.04, 0.1
"""The real seconds after the end of a period at which the bundle is sent, and at which the update begins at last."""
LONGEST_WAIT_PERIODS = 0.2
"""With a short period or a fast clock, both waits shrink so that the longer takes this fraction of the period."""
SHORTEST_WAIT_S = 0.003
"""A bundle always waits this many real seconds for the robot's own measurements."""
PEER_CHECKS = 3
"""An update that waits for the peers looks this often for their bundles."""
IDLE_FRACTION = 0.25
"""The next update is prepared after this fraction of the update period, when the peers' data has arrived."""
MAX_DELAY_REAL_S, MAX_DELAY_S = 1.0, 5.0
"""An update is skipped once it is overdue by the first number of real seconds, or the second on the robot's clock."""


class Schedule:
    """Drives an agent whose clock runs ``rate`` times as fast as real time. Its last update is at ``end`` seconds.

    All times are on the robot's clock.
    """

    def __init__(self, agent: Agent, rate: float = 1.0, end: float = inf) -> None:
        self._agent = agent
        self._end = end
        self._period = agent.team.configuration.period
        scale = min(rate, LONGEST_WAIT_PERIODS * self._period / PEER_WAIT_S)
        self._sensor_wait = max(scale * SENSOR_WAIT_S, rate * SHORTEST_WAIT_S)
        self._peer_wait = max(scale * PEER_WAIT_S, self._sensor_wait)
        self._max_delay = min(rate * MAX_DELAY_REAL_S, MAX_DELAY_S)
        self._idle_at = inf
        self._has_ended = False

    def exchange(self, now: float) -> None:
        """Receive messages and send those that are due. This may be called while the estimator computes."""
        self._agent.exchange(now)
        self._publish(now)

    def work(self, now: float) -> Report | None:
        """Exchange messages, and do one part of the estimator's work. Return the estimate if that ends an update."""
        agent = self._agent
        agent.poll(now)
        if self._has_ended:
            agent.publish(self._end, now, final=True)
            return None
        self._publish(now)
        if not self._may_update(now):
            if now >= self._idle_at and (agent.due > self._end or not agent.use_idle_time()):
                self._idle_at = inf
            return None
        report = agent.step(min(now, self._end), parts=True, max_delay=self._max_delay)
        if report is not None:
            self._idle_at = report.updated + IDLE_FRACTION * self._period
        self._has_ended = now >= self._end and agent.due > self._end
        return report

    def find_next_work(self, now: float) -> float:
        """Return the time by which :meth:`work` must be called again. It may have passed."""
        if self._has_ended:
            return inf
        due = min(self._agent.due, self._end)
        if now < due + self._sensor_wait:
            return min(due + self._sensor_wait, self._idle_at)
        if self._may_update(now):
            return now
        interval = (self._peer_wait - self._sensor_wait) / PEER_CHECKS
        return min(now + interval, due + self._peer_wait)

    def _publish(self, now: float) -> None:
        self._agent.publish_due(min(now - self._sensor_wait, self._end), now, max_delay=self._max_delay)

    def _may_update(self, now: float) -> bool:
        due = min(self._agent.due, self._end)
        return now >= due + (self._peer_wait if self._agent.awaits_peers else self._sensor_wait)
