"""Decides when an agent sends its bundle, makes an update and uses its idle time.

The tracker repeats every period for which more data arrives. An update therefore waits briefly for the robot's own
sensors, so that its bundle covers the whole period.
"""

from math import inf

from dgorl.live.agent.agent import Agent
from dgorl.live.telemetry.report import Report

SENSOR_WAIT_S = 0.05
"""An update and its bundle wait this many real seconds for the measurements of their period."""
LONGEST_WAIT_PERIODS, SHORTEST_WAIT_S = 0.1, 0.003
"""With a short period or a fast clock, the wait shrinks to this fraction of the period, but not below these seconds."""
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
        self._wait = max(min(rate * SENSOR_WAIT_S, LONGEST_WAIT_PERIODS * self._period), rate * SHORTEST_WAIT_S)
        self._max_delay = min(rate * MAX_DELAY_REAL_S, MAX_DELAY_S)
        self._idle_at = inf
        self._has_ended = False

    def exchange(self, now: float) -> None:
        """Receive some messages and send those that are due. This may be called while the estimator computes."""
        self._agent.exchange(now, parts=True)
        self._agent.publish_due(min(now - self._wait, self._end), now, max_delay=self._max_delay)

    def work(self, now: float) -> Report | None:
        """Exchange messages, and do one part of the estimator's work. Return the estimate if that ends an update."""
        agent = self._agent
        if self._has_ended:
            agent.poll(now)
            agent.publish(self._end, now, final=True)
            return None
        if now < self._update_at:
            agent.poll(now, parts=True)
            if agent.is_receiving:
                return None
            if now >= self._idle_at and (agent.due > self._end or not agent.use_idle_time()):
                self._idle_at = inf
            return None
        report = agent.step(min(now, self._end), parts=True, max_delay=self._max_delay)
        if report is not None:
            self._idle_at = report.updated + IDLE_FRACTION * self._period
        # Rounding can leave an update due at the very end, although the agent has none left to make.
        is_idle = report is None and not agent.is_receiving and agent.due > -inf
        self._has_ended = now >= self._end and (agent.due > self._end or is_idle)
        return report

    def is_over(self, now: float, settle: float) -> bool:
        """Return whether ``settle`` seconds have passed since the end, and no update up to it is overdue."""
        return now >= self._end + settle and (self._has_ended or now < self._update_at)

    @property
    def next_work(self) -> float:
        """The time by which :meth:`work` must be called again. It may have passed."""
        if self._agent.is_receiving:
            return -inf
        return inf if self._has_ended else min(self._update_at, self._idle_at)

    @property
    def _update_at(self) -> float:
        return min(self._agent.due, self._end) + self._wait
