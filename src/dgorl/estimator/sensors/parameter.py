"""How a sensor module describes its calibration parameters."""

from typing import NamedTuple


class Parameter(NamedTuple):
    """One calibration parameter: its name, and the robots that it belongs to (empty if the whole team shares it)."""

    name: str
    robots: tuple[str, ...]


class ParameterModel(NamedTuple):
    """How often one kind of calibration parameter is far from its configured value. ``priors`` gives its σ.

    Scale factors, such as ``speed_scale``, are represented by their natural logarithms.
    """

    odds: float = 1.0
    """Factor on the prior odds that the parameter differs from its configured value.

    If the factor is infinite, the parameter is not estimated and only widens the covariance.
    """
    group: str = ""
    """The group of parameters that can only be calibrated together, if there is one."""
    settings: tuple[str, ...] = ()
    """The settings with which a user can supply the parameter's value."""
    tail: float = 1.0
    """The factor on the standard deviations for the rare sensor that is far outside its usual errors."""
    tail_odds: tuple[float, float] = (0.001, 0.02)
    """The odds of such a sensor in a team that somebody has calibrated, and in one that nobody has."""

    @property
    def rarity(self) -> float:
        """The factor on its σ if it is far off. A rare error must be larger to give the same variance."""
        return float(min(self.odds, 1.0) ** -0.5)


class Offset(NamedTuple):
    """Names the calibration parameter that is a sensor's bias, and says whether each robot pair or observer has one."""

    name: str
    of_pair: bool
