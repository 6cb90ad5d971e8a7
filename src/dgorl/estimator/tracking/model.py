"""The model of one component in the core's tracker, and the conversion of its parameters to those of a graph."""

from collections.abc import Callable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import cache, cached_property, partial
from itertools import chain, combinations, compress
from math import inf, radians, sqrt
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import _core
from dgorl.configuration import ANTENNA_MARK, Configuration, find_frame_limits, supplied_names
from dgorl.estimator.optimization.calibration.priors import find_coarseness, find_provenance, typical_rssi_noise
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.residuals import MODELS
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.models import (
    GYRO_PARAMETERS,
    ODOMETRY_PARAMETERS,
    OF_TEAM,
    OFFSETS,
    SHARED,
    Calibration,
    Parameter,
)
from dgorl.estimator.sensors.noise import Noise
from dgorl.estimator.sensors.obstacles import OBSTACLE_BIAS, build_site
from dgorl.estimator.sensors.priors import supplied_sigma
from dgorl.estimator.sensors.statistics import STATISTICS, FilterStatistics, TrackerStatistics
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.priors import Circumstances, ModelNoise, ModelPriors, Prior, TeamPriors
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.runtime.deferred import defer
from dgorl.se2 import Array
from dgorl.sensing.kinds import KINDS, Kind, LinkModel

_PAIR_OFFSETS = frozenset(name for name, of_pair in OFFSETS.values() if of_pair)


class CoreParameter(NamedTuple):
    """The numbers of a parameter's parent and of its robot, or −1, and its prior in each odometry model."""

    parent: int
    robot: int
    priors: Sequence[Prior]


class CoreSource(NamedTuple):
    """The model of one kind of measurement. ``SourceModel`` in ``cpp/dgorl/tracking/model.hpp`` explains the fields."""

    shift: int
    gain: int
    delay: int
    has_pair_offsets: bool
    can_be_blocked: bool
    white: float
    least_white: float
    slow: float
    least_slow: float
    link_offset: float
    starts_cluttered: bool = False
    usual_slow: float = 0.0
    site: _core.Site | None = None
    obstacle_bias: int = -1


class Role(NamedTuple):
    """The numbers of a member's odometry parameters, of its offsets and of its robot, or −1 for none."""

    is_surveyed: bool
    odometry: Sequence[int]
    offsets: Sequence[int]
    robot: int = -1
    odometry_models: Sequence[ModelNoise] = ()
    height_offset: int = -1


class _Conversion(NamedTuple):
    """How the ``parameters`` of a factor graph follow from the tracker's, once the ``new`` ones are added."""

    new: Sequence[Parameter]
    parameters: tuple[Parameter, ...]
    parts: NDArray[np.int64]
    get_prior_variances: Callable[[], Array]


@dataclass(frozen=True)
class TrackerModel:
    """The priors of all parameters that a track may estimate, parents first, and its model in the core."""

    priors: dict[Parameter, ModelPriors]
    probabilities: Sequence[float]
    """For each odometry model, the prior probability that the team has it."""
    core: _core.TrackerModel
    roles: Sequence[Role]
    beacons: frozenset[str]
    noise: Mapping[str, Noise]
    """What was known about each kind of measurement before the track began."""
    _conversions: list[tuple[object, _Conversion]] = field(default_factory=list, init=False, repr=False, compare=False)
    """The last conversion, with what it depends on. That rarely changes between checkpoints."""

    @cached_property
    def index(self) -> Mapping[Parameter, int]:
        """The number of each parameter in the core."""
        return {parameter: k for k, parameter in enumerate(self.priors)}

    @cached_property
    def is_surveyed(self) -> bool:
        """Whether enough members have surveyed positions to hold the world frame."""
        return sum(role.is_surveyed for role in self.roles) > 1

    @cached_property
    def has_height_offsets(self) -> bool:
        """Whether any member has a height offset."""
        return any(role.height_offset >= 0 for role in self.roles)

    def extend(self, known: Calibration, wanted: Sequence[Parameter]) -> Calibration:
        """Return an estimate that also holds the ``wanted`` parameters, with their prior given their parents."""
        values = dict(zip(known.parameters, known.values.tolist(), strict=True))
        new = self._find_new(known.parameters, wanted)
        for each in new:
            parent = self.priors[each].parent
            values[each] = self._pooled[each].weight * values[parent] if parent else 0.0
        whole = Calibration(tuple(values), np.array(list(values.values())))
        return defer(whole, covariance=partial(self._extend_covariance, known, new))

    def _find_new(self, known: Sequence[Parameter], wanted: Sequence[Parameter]) -> list[Parameter]:
        """Return the ``wanted`` parameters and their ancestors that are not ``known``, parents first."""
        needed = set(wanted)
        for parameter, prior in reversed(self.priors.items()):
            if parameter in needed and prior.parent is not None:
                needed.add(prior.parent)
        return list(filter(needed.difference(known).__contains__, self.priors))

    def _extend_covariance(self, known: Calibration, new: Sequence[Parameter]) -> Array:
        index = {parameter: k for k, parameter in enumerate((*known.parameters, *new))}
        covariance = _padded(known.covariance, len(new))
        for k, parameter in enumerate(new, len(known.parameters)):
            parent = self.priors[parameter].parent
            variance, weight, *_ = self._pooled[parameter]
            if parent is not None:
                j = index[parent]
                variance += weight**2 * covariance[j, j]
                covariance[k, :k] = covariance[:k, k] = weight * covariance[j, :k]
            covariance[k, k] = variance
        return covariance

    @cached_property
    def _pooled(self) -> dict[Parameter, Prior]:
        """The prior of each parameter around its configured value, without regard to the odometry model."""
        numbers = np.fromiter(chain(*chain(*(each.priors for each in self.priors.values()))), float)
        variance, weight, _, mean = numbers.reshape(-1, len(self.probabilities), 4).T
        variances, squares = np.dot(self.probabilities, [variance + mean**2, weight**2]).tolist()
        return dict(zip(self.priors, map(Prior, variances, map(sqrt, squares), strict=True), strict=True))

    def for_graph(self, known: Calibration, robots: Set[str]) -> Calibration:
        """Convert the tracker's estimate to the parameters of a factor graph. All ``robots`` get theirs."""
        if not self._conversions or self._conversions[0][0] != (known.parameters, robots):
            self._conversions[:] = [((known.parameters, set(robots)), self._plan_conversion(known.parameters, robots))]
        new, parameters, parts, get_prior = self._conversions[0][1]
        whole = self.extend(known, new)
        get = cache(partial(_add_parts, whole, parts))
        found = defer(Calibration(parameters, np.append(whole.values, 0.0)[parts].sum(0)), covariance=get)
        return defer(found, released=lambda: frozenset(compress(parameters, get().diagonal() < get_prior() / 4)))

    def _plan_conversion(self, known: tuple[Parameter, ...], robots: Set[str]) -> _Conversion:
        names = {parameter.name for parameter in known} | set(ODOMETRY_PARAMETERS) - set(GYRO_PARAMETERS)
        new = self._find_new(known, [p for p in self.priors if p.name in names and robots >= set(p.robots)])
        index = {parameter: k for k, parameter in enumerate((*known, *new))}
        own = [p for p in index if (p.robots and p.name not in _PAIR_OFFSETS) or p.name in OF_TEAM]
        for name in sorted(_PAIR_OFFSETS):
            ends = sorted(p.robots[0] for p in index if p.name == name and p.robots)
            own += [Parameter(name, pair) for pair in combinations(ends, 2) if not self.beacons >= set(pair)]
        numbers = [[*map(index.__getitem__, _parts_of(each)), -1, -1][:2] for each in sorted(own)]
        parts = np.array(numbers, np.int64).reshape(-1, 2).T
        prior = cache(
            lambda: _add_parts(self.extend(Calibration(), [*index]).marginal([*index]), parts).diagonal().copy()
        )
        return _Conversion(new, tuple(sorted(own)), parts, prior)


def _padded(covariance: Array, more: int) -> Array:
    """Return a covariance with zeros for some more parameters. ``np.pad`` is far slower."""
    padded = np.zeros((len(covariance) + more,) * 2)
    padded[: len(covariance), : len(covariance)] = covariance
    return padded


def _add_parts(known: Calibration, parts: NDArray[np.int64]) -> Array:
    """Return the covariance of the sums of two parameters, whose indices (2, p) are −1 for none."""
    covariance = _padded(known.covariance, 1)
    rows = covariance[parts[0]] + covariance[parts[1]]
    sums = rows.take(parts[0], 1) + rows.take(parts[1], 1)
    return np.asarray((sums + sums.T) / 2)


def _parts_of(parameter: Parameter) -> list[Parameter]:
    """Return the tracker's parameters whose sum is a parameter of the factor graph."""
    if parameter.name in _PAIR_OFFSETS:
        return [Parameter(parameter.name, (robot,)) for robot in parameter.robots]
    return [parameter]


def judge_sensors(view: MeasurementView, now: float) -> Circumstances:
    """Return what the measurements up to ``now`` seconds show about the sensors."""
    precise = (view.tables[kind].between(view.horizon(now), now, ends=False).sigma for kind in ("range", "bearing"))
    stating = frozenset(robot for robot in view.trajectories if view.covariance_since.get(robot, inf) < now)
    of_ranges = view.sensors.wide_offsets, find_coarseness(view, now)
    of_heights = view.with_heights(now), view.sensors.levels
    return Circumstances(*find_provenance(view, now), any(map(len, precise)), stating, *of_ranges, *of_heights)


def build_model(
    configuration: Configuration,
    keys: Sequence[SegmentKey],
    circumstances: Circumstances,
    noise: Mapping[str, Noise],
    *,
    is_alone: bool = False,
    statistics: TrackerStatistics = STATISTICS,
) -> TrackerModel:
    """Return the model for a component's members.

    ``noise`` holds what is known about each kind of measurement. A robot that ``is_alone`` gets no parameters.
    """
    robots = tuple(sorted({key.robot for key in keys if not key.beacon}))
    beacons = frozenset(key.robot for key in keys if key.beacon)
    team = TeamPriors(statistics, configuration, circumstances, robots, beacons)
    has_parameters = configuration.calibration and len(robots) <= GRAPH.max_joint_segments and not is_alone
    priors = team.parameters() if has_parameters else {}
    if configuration.calibration and not is_alone:
        priors |= team.site_parameters() | team.height_parameters()
    index = {p: k for k, p in enumerate(priors)}
    numbers = {robot: k for k, robot in enumerate(robots)}
    parameters = [
        CoreParameter(index[parent] if parent else -1, numbers.get(owners[0], -1) if owners else -1, by_model)
        for (_, owners), (parent, by_model) in priors.items()
    ]
    radio = configuration.radio
    limits = configuration.status
    learns = configuration.calibration is True
    lowest, highest = statistics.odometry_levels if learns and configuration.motion.learned_noise else (0, 0)
    has_scale = team.has_baseline or "ranging.scale" in supplied_names(configuration)
    jump = TRACKING.jump_factor
    core = _core.TrackerModel(
        statistics=_adapt_filter(statistics.filter, configuration, circumstances.coarseness),
        parameters=parameters,
        sources=[_describe_source(team, kind, index, noise.get(kind.name)) for kind in KINDS],
        odometry_models=team.probabilities,
        radio=(radio.rssi_at_1m_dbm, radio.path_loss_exponent),
        learns=learns,
        levels=(0 if team.is_noise_supplied else lowest, highest),
        jump=(jump * limits.accuracy, jump * limits.accuracy_per_metre, jump * radians(limits.heading)),
        wrong_scale=0.0 if has_scale else statistics.wrong_scale_probability,
        tag_offset=team.tag_offset_variance() if configuration.calibration else 0.0,
        antenna_offset=_antenna_offset_sigma(configuration, statistics) ** 2,
        routine_step=find_frame_limits(limits).accuracy,
    )
    offsets = [OFFSETS[kind.name].name if kind.name in OFFSETS else "" for kind in KINDS]
    roles = []
    for key in keys:
        own = ([index.get(Parameter(n, (key.robot,)), -1) for n in names] for names in (ODOMETRY_PARAMETERS, offsets))
        role = Role(configuration.beacons.get(key.robot) is not None, next(own), next(own))
        role = role._replace(height_offset=index.get(Parameter(HEIGHT_OFFSET, (key.robot,)), -1))
        roles.append(
            role if key.beacon else role._replace(robot=numbers[key.robot], odometry_models=team.noise_of(key.robot))
        )
    return TrackerModel(priors, team.probabilities, core, roles, beacons, noise)


def _adapt_filter(usual: FilterStatistics, configuration: Configuration, coarseness: float) -> FilterStatistics:
    """Return the statistics with the clutter of these radios. A stated prior of their offsets has no heavy tail."""
    has_tail = supplied_sigma("range_bias", configuration) is None
    return replace(
        usual,
        offset_freedom=usual.offset_freedom if has_tail else inf,
        clutter_bias=coarseness * usual.clutter_bias,
        clutter_sigma=coarseness * usual.clutter_sigma,
    )


def _antenna_offset_sigma(configuration: Configuration, statistics: TrackerStatistics) -> float:
    """Return the prior σ in meters of the range offset of one antenna that measures a tag."""
    is_supplied = any(ANTENNA_MARK in name for name in configuration.devices)
    return statistics.sensors.own_range_offset_m * (statistics.supplied_share if is_supplied else 1.0)


def _describe_source(team: TeamPriors, kind: Kind, index: Mapping[Parameter, int], known: Noise | None) -> CoreSource:
    shift, gain, delay = (index.get(Parameter(name, ()), -1) for name in SHARED.get(kind.name, ("", "", "")))
    is_paired = kind.name in OFFSETS and OFFSETS[kind.name].of_pair
    can_be_blocked = kind.link_model(team.configuration) is LinkModel.RANGES
    # In RSSI, shadowing covers the offset of a link.
    has_offset = kind.name == "range" and team.configuration.calibration is True and not team.is_declared
    offset = team.statistics.link_offset_m**2 if has_offset else 0.0
    is_cluttered = has_offset and known is not None and known.clutter > 0.0
    noise = _guess_noise(team, kind, known)
    usual_slow = team.statistics.slow_range_error_m**2 if kind.name == "range" else 0.0
    source = CoreSource(shift, gain, delay, is_paired, can_be_blocked, *noise, offset, is_cluttered, usual_slow)
    model = MODELS[kind.name]
    site = build_site(team.configuration, team.statistics.obstacles)
    if site is None or model is None or model.factor != "range":
        return source
    return source._replace(starts_cluttered=False, site=site, obstacle_bias=index.get(OBSTACLE_BIAS, -1))


def _guess_noise(team: TeamPriors, kind: Kind, known: Noise | None) -> tuple[float, float, float, float]:
    """Return the first guess of the white noise and its lower limit, as factors, and those of the slow variance."""
    configuration = team.configuration
    statistics = team.statistics
    is_supplied = not supplied_names(configuration).isdisjoint((f"{kind.section}.sigma", f"{kind.section}.sigma_db"))
    white = 1.0
    slow = 0.0
    if kind.name == "rssi":
        if team.circumstances.has_shadowing or configuration.radio.reciprocity is None:
            fading, slow = typical_rssi_noise(configuration)
            white = fading / configuration.radio.sigma_db**2
            is_supplied = False
    elif configuration.calibration:
        sigmas = {"range": statistics.slow_range_error_m, "bearing": statistics.slow_bearing_error_rad}
        slow = sigmas.get(kind.name, 0.0) ** 2
    least_slow = slow * (statistics.least_white_share if kind.name == "rssi" else statistics.least_slow_share)
    if known is not None:
        white = known.white
        slow = max(known.slow, least_slow) if slow else 0.0
    is_fixed = is_supplied or configuration.calibration is not True
    return white, 1.0 if is_fixed else statistics.least_white_share, slow, least_slow
