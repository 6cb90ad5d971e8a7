"""The priors of the tracker's calibration parameters, and each robot's odometry models.

The tracker's parameters are those of the factor graph, with two differences. The offset of a pair is the sum of one
offset for each robot. And the part that all robots have in common is a parameter too, the parent of each robot's own.
The parent of an odometry parameter has unit variance, so that each odometry model can give it another weight.

Range offsets have Student's distribution with three degrees of freedom, because uncalibrated radios can be off by a
meter.

A parameter whose value is supplied gets a narrower prior. If all noise is stated and all calibration values are
supplied, the tracker strongly favors a hypothesis without calibration errors. For RSSI, these values are the path-loss
model. For ranges or bearings, they are their ``offset``, ``motion.linear_scale`` and ``motion.angular_scale``.
"""

from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass, replace
from functools import cached_property
from math import hypot, log, sqrt
from typing import NamedTuple

from dgorl.body_settings import declared_type
from dgorl.configuration import Configuration, DeclaredType, Motion, supplied_names
from dgorl.estimator.optimization.calibration.priors import DECLARED_SHARE, Provenance
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.models import (
    CORRELATIONS,
    ODOMETRY_PARAMETERS,
    PARAMETERS,
    Parameter,
    group_of,
    supplied_groups,
)
from dgorl.estimator.sensors.obstacles import OBSTACLE_BIAS
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.estimator.sensors.priors import Spread, default_spread, presumed_model, spread_of, supplied_sigma
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.sensors.statistics import OdometryModel, TrackerStatistics
from dgorl.estimator.sensors.wide_offsets import WideOffsets
from dgorl.sensing.height_offsets import offset_sigma

_TURN_SCALES = ("turn_scale", "spot_turn_scale")
_BY_MODEL = ("speed_scale", *_TURN_SCALES, "turn_asymmetry", "curvature", "yaw_rate_bias", "lag")
_NEVER_CALIBRATED = ("gyro_start_bias", "creep")


class Prior(NamedTuple):
    """A parameter is ``mean`` plus ``weight`` times its parent, plus noise. It gains ``drift`` of variance a second."""

    variance: float
    weight: float = 0.0
    drift: float = 0.0
    mean: float = 0.0


class ModelPriors(NamedTuple):
    """The parent of a parameter, and its prior in each odometry model."""

    parent: Parameter | None
    priors: tuple[Prior, ...]


class ModelNoise(NamedTuple):
    """A robot's noise in one model. ``OdometryModel`` in ``cpp/dgorl/tracking/model.hpp`` explains the fields."""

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
    wide_offsets: WideOffsets = WideOffsets()
    coarseness: float = 1.0
    """See ``find_coarseness``."""
    with_heights: frozenset[str] = frozenset()
    """The robots that have reported a height."""
    levels: Mapping[str, float] = {}
    """See ``Sensors.levels``."""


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
        """Whether the first odometry model stands for exact sensors, and the second for a declaration that is wrong."""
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
        """For each odometry model, the probability that all robots have it."""
        if not self.robots:
            return [1.0]
        odds = [[each for _, each in own] for own in self._models.values()]
        shares = [[each / sum(own) for each in own] for own in odds]
        return [sum(each) / len(shares) for each in zip(*shares, strict=True)]

    def noise_of(self, robot: str) -> list[ModelNoise]:
        """Return a robot's noise in each odometry model. Noise that is supplied or stated holds in all of them.

        Any other noise grows in turns and accelerations, because tires slip.
        """
        motion = motion_settings(self.configuration, robot)
        learns = self.configuration.calibration is True
        is_fixed = self.is_noise_supplied or robot in self.circumstances.with_covariance
        is_fixed |= not (learns and motion.learned_noise)
        return [
            ModelNoise(
                (1.0, 1.0, 1.0) if is_fixed else _noise_factors(each, motion),
                0.0 if is_fixed else each.turning_noise,
                0.0 if is_fixed else self.statistics.slip_s2_m,
                0.0 if self.is_declared else each.command_log_odds / len(self.robots),
            )
            for each, _ in self._models[robot]
        ]

    def parameters(self) -> dict[Parameter, ModelPriors]:
        """Return the priors of all parameters of the sensors, parents first."""
        priors = dict((*self._odometry_priors(), *self._sensor_priors()))
        if not self.circumstances.wide_offsets:
            return priors
        return priors | {
            each: self._with_wide_offset(each, priors[each]) for each in priors if each.name == OFFSET.name
        }

    def _with_wide_offset(self, parameter: Parameter, narrow: ModelPriors) -> ModelPriors:
        """Return the prior of a radio's offset, or of the part that all radios share, around its wide offset."""
        wide = self.circumstances.wide_offsets
        mean = wide.of_radio(parameter.robots[0]) - wide.typical if parameter.robots else wide.typical
        added = self.statistics.sensors.found_range_offset_m**2 if parameter.robots else 0.0
        priors = (each._replace(mean=mean, variance=each.variance + added) for each in narrow.priors)
        return narrow._replace(priors=tuple(priors))

    def site_parameters(self) -> dict[Parameter, ModelPriors]:
        """Return the prior of the NLOS bias of an obstacle, if the site has a map."""
        if self.configuration.site_map is None:
            return {}
        prior = Prior(self._spread(OBSTACLE_BIAS.name).shared ** 2)
        return {OBSTACLE_BIAS: ModelPriors(None, (prior,) * len(self.probabilities))}

    def height_parameters(self) -> dict[Parameter, ModelPriors]:
        """Return the priors of the height offsets of the members that are not exempt."""
        found = {}
        for owner in (*self.robots, *sorted(self.beacons)):
            if sigma := offset_sigma(self.configuration, owner, has_heights=owner in self.circumstances.with_heights):
                prior = Prior(sigma**2, mean=self.circumstances.levels.get(owner, 0.0))
                found[Parameter(HEIGHT_OFFSET, (owner,))] = ModelPriors(None, (prior,) * len(self.probabilities))
        return found

    def tag_offset_variance(self) -> float:
        """Return the prior variance of the range offset between a robot and a tag."""
        shared, own, _ = self._spread("range_bias")
        return self._widths("range_bias", exact=False)[0] ** 2 * (shared**2 + 2 * own**2)

    @cached_property
    def _models(self) -> Mapping[str, list[tuple[OdometryModel, float]]]:
        return {robot: self._choose_models(robot) for robot in self.robots}

    def _choose_models(self, robot: str) -> list[tuple[OdometryModel, float]]:
        """Return a robot's odometry models with their odds. All robots get equally many, and some are impossible."""
        statistics = self.statistics
        kind = declared_type(self.configuration, robot)
        found = statistics.odometry_models_of(kind)
        if self.is_declared:
            found = [(statistics.odometry_models.poor, each) for each in (1.0, statistics.wrong_declaration_odds)]
        if self.configuration.calibration is not True:  # Nothing could choose between odometry models.
            return [(replace(found[:2][-1][0], typical_turn_scale=found[0][0].typical_turn_scale), 1.0)]
        if not self.circumstances.shows_turns:  # Another turn scale gets an odometry model only if it can be seen.
            found[2:] = [each for each in found[2:] if each[0].typical_turn_scale == found[0][0].typical_turn_scale]
        most = max(len(odds) + len(statistics.skid_odds.get(each, ())) for each, odds in statistics.model_odds.items())
        return found + [(found[0][0], 0.0)] * (most - len(found))

    def _has_turn_scale(self, robot: str) -> bool:
        is_supplied = "turn_scale" in self._supplied or supplied_sigma("turn_scale", self.configuration) is not None
        return is_supplied or "angular_scale" in self.configuration.devices.get(robot, {})

    @cached_property
    def _supplied(self) -> frozenset[str]:
        return supplied_groups(self.configuration)

    def _widths(self, name: str, *, exact: bool = True) -> list[float]:
        """Return for each model the factor by which a supplied value narrows the prior σ of a kind of parameter."""
        if supplied_sigma(name, self.configuration) is not None:
            return [1.0] * len(self.probabilities)
        widths = [self.statistics.supplied_share if group_of(name) in self._supplied else 1.0] * len(self.probabilities)
        if exact and self.is_declared and name not in _NEVER_CALIBRATED:
            widths[0] = DECLARED_SHARE
        return widths

    def _spread(self, name: str, owner: str = "") -> Spread:
        statistics = self.statistics
        configuration = self.configuration
        if name == "range_scale" and not self.has_baseline and supplied_sigma(name, configuration) is None:
            return Spread(statistics.sensors.range_scale)
        return spread_of(name, presumed_model(statistics, configuration, owner), statistics, configuration)

    def _odometry_priors(self) -> Iterator[tuple[Parameter, ModelPriors]]:
        used = {id(each): each for odometry_models in self._models.values() for each, _ in odometry_models}
        scales = {robot: motion_settings(self.configuration, robot).angular_scale for robot in self.robots}
        for name in _BY_MODEL:
            parent = Parameter(name, ()) if self._spread(name).shared else None
            widths = self._widths(name)
            if parent:
                other, correlation = CORRELATIONS.get(name, ("", 0.0))
                unit = Prior(1.0 - correlation**2, correlation)
                yield parent, ModelPriors(Parameter(other, ()) if other else None, (unit,) * len(widths))
            spreads = {key: spread_of(name, each, self.statistics, self.configuration) for key, each in used.items()}
            for robot, odometry_models in self._models.items():
                priors = []
                configured = scales[robot]
                has_mean = name in _TURN_SCALES and not self._has_turn_scale(robot) and not self.is_declared
                for (each, _), width in zip(odometry_models, widths, strict=True):
                    shared, own, _ = spreads[id(each)]
                    variance = (width * own) ** 2
                    mean = log(each.typical_turn_scale / configured) if has_mean else 0.0
                    priors.append(Prior(variance, width * shared, variance / self.statistics.drift_time_s, mean))
                yield Parameter(name, (robot,)), ModelPriors(parent, tuple(priors))

    def _sensor_priors(self) -> Iterator[tuple[Parameter, ModelPriors]]:
        statistics = self.statistics
        everyone = (*self.robots, *sorted(self.beacons))
        for name in (name for name in PARAMETERS if name not in (*_BY_MODEL, OBSTACLE_BIAS.name, HEIGHT_OFFSET)):
            shared, own, pair = self._spread(name)
            widths = self._widths(name)
            shared /= 2 if pair else 1  # A pair gets the shared part from both of its robots.
            parent = Parameter(name, ()) if shared else None
            if parent:
                other, correlation = CORRELATIONS.get(name, ("", 0.0))
                weight = correlation * shared / self._spread(other or name).shared
                priors = tuple(Prior((1.0 - correlation**2) * (width * shared) ** 2, weight) for width in widths)
                yield parent, ModelPriors(Parameter(other, ()) if other else None, priors)
            # A wider prior does not make a parameter less stable.
            usual = default_spread(name, statistics.odometry_models.poor, statistics).own ** 2
            by_type: dict[DeclaredType | None, ModelPriors] = {}
            for owner in () if not own else self.robots if name in ODOMETRY_PARAMETERS else everyone:
                if (kind := declared_type(self.configuration, owner)) not in by_type:
                    variance = self._spread(name, owner).own ** 2
                    drift = min(variance, usual) / statistics.drift_time_s
                    drift = statistics.gyro_bias_walk**2 if name == "gyro_bias" else drift
                    priors = tuple(Prior(width**2 * variance, 1.0, width**2 * drift) for width in widths)
                    by_type[kind] = ModelPriors(parent, priors)
                yield Parameter(name, (owner,)), by_type[kind]


def _noise_factors(odometry: OdometryModel, configured: Motion) -> tuple[float, float, float]:
    """Return the noise of a model in x, y and heading, divided by that with which the odometry was integrated."""
    heading = hypot(
        configured.heading_per_metre, sqrt(0.5) * configured.heading_per_radian, sqrt(2) * configured.heading_per_second
    )
    return (
        odometry.forward_noise / configured.forward_per_metre,
        odometry.lateral_noise / configured.lateral_per_metre,
        odometry.heading_noise / heading,
    )
