"""The interface that DGORL and all baselines implement."""

from __future__ import annotations

from typing import Any, Protocol

from dgorl.estimate import Estimate
from dgorl.measurements import Measurement


class TeamEstimator(Protocol):
    """An estimator of a whole team.

    Call ``update`` with increasing times in seconds, and pass its result to ``view`` with the same time.
    """

    def add(self, measurement: Measurement) -> None:
        """Add a measurement of any robot. Measurements must be added in the order in which they become available."""

    def update(self, now: float) -> Any:
        """Process the measurements up to the time ``now``, and return the team's state for use with ``view``."""

    def view(self, robot: str, state: Any, now: float) -> Estimate:
        """Return the estimates of all peers in the body frame of ``robot``."""
