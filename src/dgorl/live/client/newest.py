"""Keeps the newest of an agent's outputs as an ``Estimate`` that knows its age."""

import threading
import time
from collections.abc import Callable
from typing import NamedTuple

from dgorl.estimate import Estimate
from dgorl.live.telemetry.report import OF_UPDATES, Prediction, Report
from dgorl.runtime.deferred import changed

OUTDATED_S = 1.0
"""An estimate that has stayed for this long yields to any other, because the clock may have been set back."""


class _Received(NamedTuple):
    estimate: Estimate
    at: float
    """The time on the monotonic clock, in seconds."""
    own_time: float
    """The same on the robot's clock."""


class NewestEstimate:
    """Any thread may use it. ``now`` returns the time in seconds by which the robot dates its measurements."""

    def __init__(self, now: Callable[[], float] = time.time) -> None:
        self._now = now
        self._update: Estimate | None = None
        self._newest: _Received | None = None
        self._taking = threading.Lock()

    def take_update(self, report: Report) -> None:
        """Take the output of an update."""
        estimate = report.as_estimate(self._now())
        if estimate.calibration is None and self._update is not None:  # Only every tenth line has it.
            estimate = changed(estimate, calibration=self._update.calibration)
        self._update = estimate
        self._offer(estimate)

    def take_prediction(self, prediction: Prediction) -> None:
        """Take a prediction."""
        estimate = prediction.as_estimate(self._now())
        if (update := self._update) is not None:
            estimate = changed(estimate, **{name: getattr(update, name) for name in OF_UPDATES})
        self._offer(estimate)

    def get(self) -> Estimate | None:
        """Return the estimate with its present age, and without the maneuvers and the permit that have ended since."""
        if (newest := self._newest) is None:
            return None
        estimate = newest.estimate
        # A simulation's clock may run faster than the computer's, or stand still.
        age = estimate.age + max(time.monotonic() - newest.at, self._now() - newest.own_time)
        permit = None if estimate.permit is None else estimate.permit.as_of(estimate.stamp + age)
        maneuvers = {name: each for name, each in estimate.maneuvers.items() if each.duration > age}
        return changed(estimate, age=age, permit=permit, maneuvers=maneuvers)

    def _offer(self, estimate: Estimate) -> None:
        with self._taking:
            now = time.monotonic()
            newest = self._newest
            if newest is None or estimate.stamp >= newest.estimate.stamp or now - newest.at > OUTDATED_S:
                self._newest = _Received(estimate, now, self._now())
