"""The tuning values of fault detection and exclusion. Those of the innovation tests are in ``cpp/dgorl/faults``."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class HealthTuning:
    """Thresholds and time spans of the fault tests."""

    false_alarm_probability: float = 1e-4
    """The false alarm probability of a test of fit, per checkpoint."""
    nlos_fraction: float = 1 / 3
    """This fraction of a robot's measurements, those with the largest residuals, may be undetected NLOS."""
    outlier_sigmas: float = 3.0
    """A larger normalized residual is an outlier."""
    lookback_s: float = 30.0
    """A hypothesis is tested over this long, because the ranges may reveal wrong odometry only much later."""
    searched_nlos_share: float = 0.25
    """The share of blocked ranges that the fault test of a hypothesis expects, because its site is not known."""

    exclusion_checkpoints: int = 4
    """A robot is excluded if it fits no hypothesis at this many consecutive checkpoints.

    Until then, the search may have missed the optimum in which it fits, and calibration may be under way.
    """
    probation_s: float = 60.0
    """After a fault, a robot is located but not merged until its data has fitted for this long.

    A radio with a constant error fits a wrong pose until the team's geometry has changed.
    """


HEALTH = HealthTuning()
