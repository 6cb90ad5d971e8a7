"""How a sensor module describes its calibration parameters."""

from __future__ import annotations

from typing import NamedTuple


class Parameter(NamedTuple):
    """One calibration parameter: its name, and the robots that it belongs to (empty if the whole team shares it)."""

    name: str
    robots: tuple[str, ...]


class ParameterModel(NamedTuple):
    """The prior of one kind of calibration parameter, whose mean is the configured value.

    Scale factors, such as ``speed_scale``, are represented by their natural logarithms.
    """

    common: float = 0.0
    """Standard deviation of the part that all robots share."""
    robot: float = 0.0
    """For a parameter of a pair of robots, the standard deviation of the part that each robot contributes."""
    own: float = 0.0
    """Standard deviation of the part that is independent for each robot or pair."""
    odds: float = 1.0
    """Factor on the prior odds that the parameter differs from its configured value.

    If the factor is infinite, the parameter is not estimated and only widens the covariance.
    """
    scaled_by: str = ""
    """The ``priors`` setting that scales the standard deviations, if its name differs from the parameter's."""
    group: str = ""
    """The group of parameters that can only be calibrated together, if there is one."""
    settings: tuple[str, ...] = ()
    """The settings with which a user can supply the parameter's value."""
    tail: float = 1.0
    """The factor on the standard deviations for the rare sensor that is far outside its usual errors."""
    tail_odds: tuple[float, float] = (0.001, 0.02)
    """The odds of such a sensor in a team that somebody has calibrated, and in one that nobody has."""


class Offset(NamedTuple):
    """Names the calibration parameter that is a sensor's bias, and says whether each robot pair or observer has one."""

    name: str
    of_pair: bool
