"""The priors of the tracker's calibration parameters, and each robot's classes of odometry.

The tracker's parameters are those of the factor graph, with two differences. The offset of a pair is the sum of one
offset for each robot. And the part that all robots have in common is a parameter too, the parent of each robot's own.
The parent of an odometry parameter has unit variance, so that each class can give it another weight.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass, replace
from functools import cached_property
from math import hypot, log, sqrt
from typing import NamedTuple

from dgorl.configuration import Configuration, Motion, supplied_names
from dgorl.estimator.calibration.priors import DECLARED_SHARE, Provenance
from dgorl.estimator.sensors.models import Parameter, group_of, prior_factor, prior_scale, supplied_groups
from dgorl.estimator.sensors.odometry import TURN_SCALE_CORRELATION, declared_type, motion_settings
from dgorl.estimator.sensors.rssi import EXPONENT, PATH_LOSS_CORRELATION, REFERENCE_POWER
from dgorl.estimator.tracking.statistics import OdometryClass, TrackerStatistics

_TURN_SCALES = ("turn_scale", "spot_turn_scale")
_NEVER_CALIBRATED = ("gyro_start_bias", "creep")


class Prior(NamedTuple):
    """A parameter is ``mean`` plus ``weight`` times its parent, plus noise. It gains ``drift`` of variance a second."""

    variance: float
    weight: float = 0.0
    drift: float = 0.0
    mean: float = 0.0


class ClassPriors(NamedTuple):
    """The parent of a parameter, and its prior in each class of odometry."""

    parent: Parameter | None
    priors: tuple[Prior, ...]


class ClassNoise(NamedTuple):
    """A robot's noise in one class. ``OdometryClass`` in ``cpp/dgorl/tracking/model.hpp`` explains the fields."""

    noise: tuple[float, float, float]
    turning_noise: float
    slip: float
    command_log_odds: float


class Circumstances(NamedTuple):
    """What the measurements and the settings say about the sensors of a team."""

    provenance: Provenance
    has_shadowing: bool
    shows_turns: bool
    """Whether any measurement is precise enough to show a turn scale."""
    with_covariance: frozenset[str]
    """The robots whose odometry states its noise."""


@dataclass(frozen=True)
class TeamPriors:
    """Applies the ``statistics`` to a team of ``robots`` and ``beacons``."""

    statistics: TrackerStatistics
    configuration: Configuration
    circumstances: Circumstances
    robots: tuple[str, ...]
    beacons: Set[str]

    @property
    def is_declared(self) -> bool:
        """Whether the first class stands for exact sensors, and the second for a declaration that is wrong."""
        return self.circumstances.provenance is Provenance.DECLARED

    @cached_property
    def is_noise_supplied(self) -> bool:
        """Whether the user has set the odometry noise, which is then only ever raised."""
        supplied = supplied_names(self.configuration)
        return self.is_declared or any(name.startswith("motion.") and "_per_" in name for name in supplied)

    @property
    def has_baseline(self) -> bool:
        """Whether two surveyed beacons give the scale of the ranges."""
        return sum(self.configuration.beacons.get(name) is not None for name in self.beacons) > 1

    @cached_property
    def probabilities(self) -> list[float]:
        """For each class, the probability that all robots have it."""
        if not self.robots:
            return [1.0]
        shares = [[odds / sum(odds for _, odds in own) for _, odds in own] for own in self._classes.values()]
        return [sum(each) / len(shares) for each in zip(*shares, strict=True)]

    def noise_of(self, robot: str) -> list[ClassNoise]:
        """Return a robot's noise in each class. Noise that is supplied or stated holds in all of them."""
        motion, learns = motion_settings(self.configuration, robot), self.configuration.calibration is True
        is_fixed = self.is_noise_supplied or robot in self.circumstances.with_covariance
        is_fixed |= not (learns and motion.learned_noise)
        return [
            ClassNoise(
                (1.0, 1.0, 1.0) if is_fixed else _noise_factors(each, motion),
                0.0 if is_fixed else each.turning_noise,
                0.0 if is_fixed else self.statistics.slip_s2_m,
                0.0 if self.is_declared else each.command_log_odds / len(self.robots),
            )
            for each, _ in self._classes[robot]
        ]

    def parameters(self) -> dict[Parameter, ClassPriors]:
        """Return the priors of all parameters, parents first."""
        return dict((*self._odometry_priors(), *self._sensor_priors()))

    def tag_offset_variance(self) -> float:
        """Return the prior variance of the range offset between a robot and a tag."""
        sensors, width = self.statistics.sensors, self._widths("range_bias", exact=False)[0]
        return width**2 * (4 * sensors.shared_range_offset_m**2 + 2 * sensors.own_range_offset_m**2)

    @cached_property
    def _classes(self) -> Mapping[str, list[tuple[OdometryClass, float]]]:
        return {robot: self._choose_classes(robot) for robot in self.robots}

    def _choose_classes(self, robot: str) -> list[tuple[OdometryClass, float]]:
        """Return a robot's classes with their odds. All robots get equally many, some of which are impossible."""
        statistics, kind = self.statistics, declared_type(self.configuration, robot)
        odds = statistics.class_odds.get(kind, statistics.class_odds[None])
        found = [(getattr(statistics.classes, name), each) for name, each in odds.items()]
        if self.is_declared:
            found = [(statistics.classes.poor, each) for each in (1.0, statistics.wrong_declaration_odds)]
        if self.configuration.calibration is not True:  # Nothing could choose between classes.
            return [(replace(found[:2][-1][0], typical_turn_scale=found[0][0].typical_turn_scale), 1.0)]
        if not self.circumstances.shows_turns:  # Another turn scale gets a class only if it can be seen.
            found[2:] = [each for each in found[2:] if each[0].typical_turn_scale == found[0][0].typical_turn_scale]
        return found + [(found[0][0], 0.0)] * (max(map(len, statistics.class_odds.values())) - len(found))

    def _has_turn_scale(self, robot: str) -> bool:
        return "turn_scale" in self._supplied or "angular_scale" in self.configuration.devices.get(robot, {})

    @cached_property
    def _supplied(self) -> frozenset[str]:
        return supplied_groups(self.configuration)

    def _widths(self, name: str, *, exact: bool = True) -> list[float]:
        """Return for each class the factor by which the settings scale the prior σ of a kind of parameter."""
        scale = prior_scale(name, self.configuration)
        widths = [scale * (self.statistics.supplied_share if group_of(name) in self._supplied else 1.0)]
        widths *= len(self.probabilities)
        if exact and self.is_declared and name not in _NEVER_CALIBRATED:
            widths[0] = scale * DECLARED_SHARE
        return widths

    def _odometry_priors(self) -> Iterator[tuple[Parameter, ClassPriors]]:
        statistics, count = self.statistics, len(self.probabilities)
        shared, mounted = statistics.shared_share, statistics.shared_mounting_share
        shares = dict.fromkeys(("speed_scale", *_TURN_SCALES, "turn_asymmetry", "curvature"), shared)
        for name, share in {**shares, "yaw_rate_bias": 0.0, "lag": mounted}.items():
            parent, widths = Parameter(name, ()) if share else None, self._widths(name)
            if name == "spot_turn_scale":
                prior = Prior(1.0 - TURN_SCALE_CORRELATION**2, TURN_SCALE_CORRELATION)
                yield Parameter(name, ()), ClassPriors(Parameter("turn_scale", ()), (prior,) * count)
            elif parent:
                yield parent, ClassPriors(None, (Prior(1.0),) * count)
            for robot, classes in self._classes.items():
                priors, configured = [], motion_settings(self.configuration, robot).angular_scale
                for (each, _), width in zip(classes, widths, strict=True):
                    sigma, mean = width * getattr(each, name.removeprefix("spot_")), 0.0
                    if name in _TURN_SCALES and not self._has_turn_scale(robot) and not self.is_declared:
                        mean = log(each.typical_turn_scale / configured)
                    own = (1.0 - share) * sigma**2
                    priors.append(Prior(own, sqrt(share) * sigma, own / statistics.drift_time_s, mean))
                yield Parameter(name, (robot,)), ClassPriors(parent, tuple(priors))

    def _sensor_priors(self) -> Iterator[tuple[Parameter, ClassPriors]]:
        statistics, sensors, everyone = self.statistics, self.statistics.sensors, (*self.robots, *sorted(self.beacons))

        def split(sigma: float, share: float) -> tuple[float, float]:
            return sqrt(share) * sigma, sqrt(1.0 - share) * sigma

        lever_arm = split(sensors.lever_arm_m, statistics.shared_mounting_share)
        sigmas = {  # of the shared part and of each one's own, and who has one
            "lever_arm": (*lever_arm, self.robots),
            "lever_arm_left": (*lever_arm, self.robots),
            "creep": (0.0, sensors.creep, self.robots),
            "gyro_scale": (0.0, sensors.gyro_scale, self.robots),
            "gyro_bias": (0.0, sensors.gyro_bias_rad_s, self.robots),
            "gyro_start_bias": (0.0, sensors.gyro_start_bias_rad_s, self.robots),
            "range_bias": (sensors.shared_range_offset_m, sensors.own_range_offset_m, everyone),
            "range_scale": (sensors.surveyed_range_scale if self.has_baseline else sensors.range_scale, 0.0, ()),
            "range_delay": (sensors.range_delay_s, 0.0, ()),
            "rssi_at_1m": (sensors.rssi_at_1m_db, 0.0, ()),
            "rssi_offset": (0.0, sensors.rssi_offset_db, everyone),
            "bearing_offset": (*split(sensors.bearing_offset_rad, statistics.shared_share), everyone),
        }
        for name, (shared, own, owners) in sigmas.items():
            parent, widths = Parameter(name, ()) if shared else None, self._widths(name)
            if parent:
                yield parent, ClassPriors(None, tuple(Prior((width * shared) ** 2) for width in widths))
            drift = statistics.gyro_bias_walk**2 if name == "gyro_bias" else own**2 / statistics.drift_time_s
            for parameter in (Parameter(name, (owner,)) for owner in owners):
                factors = [width * prior_factor(parameter, self.configuration) for width in widths]
                priors = tuple(Prior((each * own) ** 2, 1.0, min(each, 1.0) ** 2 * drift) for each in factors)
                yield parameter, ClassPriors(parent, priors)
        weight = PATH_LOSS_CORRELATION * sensors.path_loss_exponent / sensors.rssi_at_1m_db
        rest = (1.0 - PATH_LOSS_CORRELATION**2) * sensors.path_loss_exponent**2
        priors = tuple(Prior(width**2 * rest, weight) for width in self._widths(EXPONENT.name))
        yield EXPONENT, ClassPriors(REFERENCE_POWER, priors)


def _noise_factors(odometry: OdometryClass, configured: Motion) -> tuple[float, float, float]:
    """Return the noise of a class in x, y and heading, divided by that with which the odometry was integrated."""
    heading = hypot(
        configured.heading_per_metre, sqrt(0.5) * configured.heading_per_radian, sqrt(2) * configured.heading_per_second
    )
    return (
        odometry.forward_noise / configured.forward_per_metre,
        odometry.lateral_noise / configured.lateral_per_metre,
        odometry.heading_noise / heading,
    )
