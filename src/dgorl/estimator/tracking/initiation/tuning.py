"""By how much the covariance of a proposed pose is widened."""

from dataclasses import dataclass


@dataclass(frozen=True)
class InitiationTuning:
    """Values that are the same for every team."""

    replay_variance_factor: float = 9.0
    """The factor on the covariance of a search, which ignores slow errors, and whose data the replay uses again."""
    calibration_sigmas: tuple[float, float, float] = (0.1, 0.1, 0.07)
    """The σ in meters and radians that is added to a pose which was estimated with another calibration."""


INITIATION = InitiationTuning()
