"""The tuning values for fixes. The model of their errors is in ``sensors.statistics``."""

from dataclasses import dataclass

from dgorl.estimator.tracking.tuning import TRACKING


@dataclass(frozen=True)
class FixTuning:
    """Values that are the same for every team."""

    aligned_s: float = 30.0
    """Positions without a heading are aligned with the paths of this many seconds, over which odometry is rigid."""
    heading_sigma_rad: float = 0.3
    """A component joins the world once its rotation is known this well, so that the tracker can linearize it."""
    position_sigma_m: float = TRACKING.split_sigma_m / 2
    """Its position must be known this well too. Otherwise the component would split again at once."""
    correction_sigmas: float = 2.0
    """A source corrects the pose of a parked robot if it steps by so many of its σ. Less may be noise."""
    agreeing_chi_square: float = 11.34
    """An operator's pose agrees with the estimate up to this squared Mahalanobis distance, as 99 % of right ones do."""
    repeating_chi_square: float = 3.0
    """An operator's pose repeats the previous one up to this distance, which is 1.2 m or 0.6 rad for those of RViz."""
    settling_travel_m: float = 2.0
    """If the ranges still support the estimate after this travel, they have confirmed its heading too."""
    unseen_travel_m: float = 0.3
    """An operator's pose from a gap in the odometry is outdated if the robot has probably driven this far since."""
    unseen_turn_rad: float = 0.15
    """The same holds for this turn. Both are three times the default σ of a fix."""
    ignored_after_s: float = 3.0
    """An operator's pose is reported as ignored from this age on. Until then, its odometry may still be under way."""
    ignored_until_s: float = 60.0
    """The report ends at this age, by which the operator has had time to read it."""


FIXES = FixTuning()
