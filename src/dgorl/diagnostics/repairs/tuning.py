"""The thresholds and noise levels with which repairs are tried."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Tuning:
    """The priors are wide enough for any working robot, so that only a mistake leaves the ranges unexplained."""

    window_travel_m: float = 12.0
    aided_travel_m: float = 20.0
    """A window lasts until a typical robot has driven this far, without and with gyros. Longer paths drift too much."""
    shortest_window_s: float = 18.0
    longest_window_s: float = 60.0
    shortest_log_s: float = 12.0
    most_windows: int = 6
    """This bounds the work, however long the log is."""
    most_members: int = 6
    """A larger team is fitted in groups of this many robots and beacons."""
    ranges_per_link: int = 90
    most_ranges: int = 300
    least_ranges: int = 20
    """A window uses a sample of its ranges. With fewer than the least number, any poses would fit."""
    least_travel_m: float = 1.0
    """Ranges say nothing about the odometry unless a robot drives this far in the window."""

    model_sigma_m: float = 0.07
    """Multipath, and antennas that are slightly off center, add this error to every range."""
    speed_scale_sigma: float = 0.06
    lag_sigma_s: float = 0.1
    radio_offset_sigma_m: float = 0.15
    wheel_scale_sigma: float = 0.25
    """Skid-steer robots turn a third less than their wheels report, and online calibration finds that."""
    gyro_scale_sigma: float = 0.02
    measured_bias_sigma: float = 0.003
    unmeasured_bias_sigma: float = 0.012
    """The bias of a gyro in rad/s, with and without a standstill at which it was measured."""
    wheel_heading_per_radian: float = 0.07
    wheel_heading_per_meter: float = 0.025
    heading_per_second: float = 0.003
    position_per_meter: float = 0.04
    """The random walks of the odometry, as standard deviations after one radian, meter or second."""
    long_outlier_density: float = 0.05
    short_outlier_density: float = 0.005
    """The densities of outliers relative to the peak of the noise. Blocked links are long, and never short."""

    outlier_sigmas: float = 3.0
    blocked_weight: float = 0.15
    """A long outlier counts this much as evidence of a mistake, because healthy teams have blocked links."""
    suspect_cost: float = 0.4
    """Repairs are tried if the ranges of a robot have this mean unexplained cost. Noise alone costs 0.5."""
    misfit_cost: float = 0.8
    misfit_share: float = 0.3
    """The data do not fit if a robot's ranges have this mean unexplained cost, or this share of outliers."""
    culprit_factor: float = 1.6
    """A robot that fits this many times worse than all others is named alone. They share at most half its ranges."""
    formation_share: float = 0.2
    """The ranges of a formation change at less than this share of its speed. Those of other teams reach 0.5 or more."""
    least_gain: float = 55.0
    """A repair must lower the cost, which is a negative log likelihood, by this much. Blocked links give up to 45."""
    least_backed_gain: float = 8.0
    """This gain, which is four standard deviations, suffices if a clue backs the repair, or if it explains all."""
    most_lost: float = 0.2
    """The windows that a repair makes worse may lose only this share of its gain."""
    least_explained: float = 0.3
    """A repair must also remove this share of the unexplained cost of the ranges that it affects."""
    fully_explained: float = 0.9
    """A repair that removes this share explains all, so that no more complex one is tried."""
    parameter_cost: float = 6.0
    """A more complex repair must be better by this cost for each further parameter."""
    most_repairs: int = 3
    most_suspects: int = 3
    """Repairs of a single robot are tried only for this many robots, whose ranges fit worst."""


TUNING = Tuning()
