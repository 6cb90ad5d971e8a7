"""The rivals, each with its prior and the evidence that it needs. All values are chosen."""

from collections.abc import Mapping
from typing import NamedTuple

from dgorl.estimator.expansion.vetoes import Veto
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.sensors.wide_offsets import WideOffsets
from dgorl.sensing.height_offsets import USUAL_SIGMA_M

CLEAR_SHARE = 1 / 3
"""A rival is clear if it removes this share of the cost, which it does not if another sensor is at fault."""
COARSE_HEIGHT_SIGMA_M = 0.5
"""The errors of a less certain height outweigh those of the ranges."""


class Rival(NamedTuple):
    """One rare explanation."""

    veto: Veto
    """What holds back a merge while it is clear."""
    sigma_m: float
    """The width of its prior."""
    cost_nats: float
    """The negative logarithm of its prior share."""
    least_change_m: float
    """The usual prior covers any smaller change."""
    confirmation_s: tuple[float, float] = (0.0, 0.0)
    """For how long it must win with the same values if it is clear, and if it is not."""
    must_be_clear: bool = False
    survives_multipath: bool = False
    """Whether it can win with radios whose multipath errors have meters, and so mimic it."""


_LEAST_OFFSET_M = STATISTICS.sensors.least_wide_offset_m

RADIO_OFFSETS = Rival(Veto.OTHER_OFFSETS, 1.5, 5.0, _LEAST_OFFSET_M, (10.0, 45.0))
"""Nobody has calibrated the radios. A faulty sensor or a wrong initial pose can mimic that for a while."""
LINK_OFFSETS = RADIO_OFFSETS._replace(cost_nats=10.0)
"""Each link has its own offset, as in single-sided ranging."""
FLYING_LEVEL = Rival(Veto.OTHER_LEVELS, 6.0, 3.5, 2 * USUAL_SIGMA_M, survives_multipath=True)
"""A drone has started from a roof."""
GROUND_LEVEL = Rival(Veto.OTHER_LEVELS, 6.0, 8.0, USUAL_SIGMA_M, must_be_clear=True)
"""A robot without heights drives on a mezzanine, which is rarer than a radio without calibration.

Obstacles lengthen its ranges too, but leave much of the misfit.
"""


class Fit(NamedTuple):
    """The ``offsets`` and the ``levels`` that a rival finds, as ``Sensors`` has them."""

    rival: Rival
    offsets: WideOffsets
    levels: Mapping[str, float]
    change_m: float
    """The largest difference from the present values."""
    gain_nats: float
    misfit_nats: float
    """By how much it lowers the cost of the graph, and that cost under the present values."""
    variances: Mapping[str, float | None]
    """What each radio's distances need in m² to cover this fit too, or None if it gives the same distances."""

    @property
    def is_clear(self) -> bool:
        """Whether it removes much of the misfit."""
        return self.gain_nats >= CLEAR_SHARE * self.misfit_nats

    @property
    def log_odds(self) -> float:
        """Those of its rival against the present explanation."""
        return self.gain_nats - self.rival.cost_nats
