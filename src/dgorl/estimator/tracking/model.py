"""What the tracker assumes about the sensors of a component, and its calibration parameters.

The tracker's parameters are those of the factor graph, with two differences. The offset of a pair is the sum of one
offset for each robot. And the part that all robots have in common is a parameter too, the parent of each robot's own.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from functools import cached_property
from itertools import combinations, compress
from math import hypot, log, radians, sqrt
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import _core
from dgorl.configuration import Configuration, supplied_names
from dgorl.estimator.calibration.priors import (
    DECLARED_SHARE,
    Provenance,
    drift_rate,
    expected_share,
    typical_rssi_noise,
)
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.sensors.models import (
    GYRO_PARAMETERS,
    MOTION_PARAMETERS,
    ODOMETRY_PARAMETERS,
    OFFSETS,
    PARAMETERS,
    SHARED,
    Calibration,
    Parameter,
    prior_factor,
    prior_scale,
    supplied_groups,
)
from dgorl.estimator.sensors.noise import Noise
from dgorl.estimator.sensors.odometry import SKID_TURN_SCALE, TURN_SCALE_CORRELATION, declared_type
from dgorl.estimator.sensors.range import RANGE_SCALE
from dgorl.estimator.sensors.rssi import PATH_LOSS_CORRELATION, REFERENCE_POWER
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.se2 import Array
from dgorl.sensing.kinds import KINDS, Kind, LinkModel

_PAIR_OFFSETS = frozenset(name for name, of_pair in OFFSETS.values() if of_pair)
TURN_SCALE = Parameter("turn_scale", ())

_CORRELATED = {
    "spot_turn_scale": ("turn_scale", TURN_SCALE_CORRELATION),
    "path_loss_exponent": (REFERENCE_POWER.name, PATH_LOSS_CORRELATION),
}
"""The parameters whose common part is correlated with that of another, and their correlation."""


class Prior(NamedTuple):
    """A parameter is ``weight`` times its ``parent``, plus noise. It drifts by the variance ``drift`` per second."""

    parent: Parameter | None
    weight: float
    variance: float
    drift: float
    calibrated_share: float
    """The factor on both variances if somebody has calibrated the team."""
    other_mean: float = 0.0
    other_odds: float = 0.0
    """With these odds, the noise has the mean ``other_mean`` instead of zero."""


class _Conversion(NamedTuple):
    """How the ``parameters`` of a factor graph follow from the tracker's, once the ``wanted`` ones are added."""

    wanted: Sequence[Parameter]
    parameters: tuple[Parameter, ...]
    parts: NDArray[np.int64]
    prior_variances: Array


@dataclass(frozen=True)
class TrackerModel:
    """The priors of all parameters that a track may estimate, parents first, and its model in the core."""

    priors: Mapping[Parameter, Prior]
    core: _core.TrackerModel
    beacons: frozenset[str]
    _conversions: list[tuple[object, _Conversion]] = field(default_factory=list, init=False, repr=False, compare=False)
    """The last conversion, with what it depends on. That rarely changes between checkpoints."""

    @cached_property
    def index(self) -> Mapping[Parameter, int]:
        """The number of each parameter in the core."""
        return {parameter: k for k, parameter in enumerate(self.priors)}

    def role_of(self, key: SegmentKey, configuration: Configuration) -> tuple[bool, list[int], list[int]]:
        """Return whether a member is a surveyed beacon, and the numbers of its odometry parameters and offsets."""
        offsets = [OFFSETS[kind.name].name if kind.name in OFFSETS else "" for kind in KINDS]
        odometry, own = (
            [self.index.get(Parameter(name, (key.robot,)), -1) for name in names]
            for names in (ODOMETRY_PARAMETERS, offsets)
        )
        return configuration.beacons.get(key.robot) is not None, odometry, own

    def extend(self, known: Calibration, wanted: Sequence[Parameter]) -> Calibration:
        """Return an estimate that also holds the ``wanted`` parameters, with their prior given their parents."""
        have, needed = set(known.parameters), set(wanted)
        for parameter, prior in reversed(list(self.priors.items())):
            if parameter in needed and prior.parent is not None:
                needed.add(prior.parent)
        new = [parameter for parameter in self.priors if parameter in needed and parameter not in have]
        parameters, old = (*known.parameters, *new), len(known.parameters)
        index = {parameter: k for k, parameter in enumerate(parameters)}
        values, covariance = np.pad(known.values, (0, len(new))), np.pad(known.covariance, (0, len(new)))
        for k, parameter in enumerate(new, old):
            parent, weight, variance, *_ = self.priors[parameter]
            if parent is not None:
                j = index[parent]
                values[k], variance = weight * values[j], variance + weight**2 * covariance[j, j]
                covariance[k, :k] = covariance[:k, k] = weight * covariance[j, :k]
            covariance[k, k] = variance
        return Calibration(parameters, values, covariance)

    def for_graph(self, known: Calibration, robots: Set[str]) -> Calibration:
        """Convert the tracker's estimate to the parameters of a factor graph. All ``robots`` get theirs."""
        if not self._conversions or self._conversions[0][0] != (known.parameters, robots):
            self._conversions[:] = [((known.parameters, set(robots)), self._plan_conversion(known.parameters, robots))]
        wanted, parameters, parts, prior = self._conversions[0][1]
        values, covariance = _add_parts(self.extend(known, wanted), parts)
        released = frozenset(compress(parameters, covariance.diagonal() < prior / 4))
        return Calibration(parameters, values, covariance, released)

    def _plan_conversion(self, known: tuple[Parameter, ...], robots: Set[str]) -> _Conversion:
        names = {parameter.name for parameter in known} | set(ODOMETRY_PARAMETERS) - set(GYRO_PARAMETERS)
        wanted = [p for p in self.priors if p.name in names and robots >= set(p.robots) and p not in known]
        prior = self.extend(self.extend(Calibration(), known).marginal(known), wanted)
        shared = {name for each in SHARED.values() for name in each}
        own = [p for p in prior.parameters if (p.robots and p.name not in _PAIR_OFFSETS) or p.name in shared]
        for name in sorted(_PAIR_OFFSETS):
            ends = sorted(p.robots[0] for p in prior.parameters if p.name == name and p.robots)
            own += [Parameter(name, pair) for pair in combinations(ends, 2) if not self.beacons >= set(pair)]
        parameters, index = tuple(sorted(own)), {parameter: k for k, parameter in enumerate(prior.parameters)}
        numbers = [[*(index[part] for part in parts_of(each)), -1, -1][:2] for each in parameters]
        parts = np.array(numbers, np.int64).reshape(-1, 2).T
        return _Conversion(wanted, parameters, parts, _add_parts(prior, parts)[1].diagonal().copy())


def _add_parts(known: Calibration, parts: NDArray[np.int64]) -> tuple[Array, Array]:
    """Return the means and the covariance of the sums of two parameters, whose indices (2, p) are −1 for none."""
    values, covariance = np.append(known.values, 0.0), np.pad(known.covariance, (0, 1))
    rows = covariance[parts[0]] + covariance[parts[1]]
    sums = rows.take(parts[0], 1) + rows.take(parts[1], 1)
    return values[parts].sum(0), (sums + sums.T) / 2


def parts_of(parameter: Parameter) -> list[Parameter]:
    """Return the tracker's parameters whose sum is a parameter of the factor graph."""
    if parameter.name in _PAIR_OFFSETS:
        return [Parameter(parameter.name, (robot,)) for robot in parameter.robots]
    return [parameter]


def graph_rows(of_graph: Sequence[Parameter], of_tracker: Sequence[Parameter]) -> Array:
    """Return the matrix that maps some of the tracker's parameters to those of a graph. Missing parts are zero."""
    index, rows = {parameter: k for k, parameter in enumerate(of_tracker)}, np.zeros((len(of_graph), len(of_tracker)))
    for row, parameter in zip(rows, of_graph, strict=True):
        for part in parts_of(parameter):
            if part in index:
                row[index[part]] += 1.0
    return rows


def build_model(
    configuration: Configuration,
    keys: Sequence[SegmentKey],
    provenance: Provenance,
    noise: Mapping[str, Noise],
    *,
    has_shadowing: bool,
    tests_skid: bool,
    is_alone: bool = False,
) -> TrackerModel:
    """Return the model for a component's members.

    ``noise`` holds what is known about each kind of measurement. If it ``tests_skid``, a team that says nothing
    about its turns gets the hypothesis of skid steering. A robot that ``is_alone`` gets no parameters.
    """
    robots = {key.robot: key.beacon for key in keys}
    is_calibrated = configuration.calibration and sum(not b for b in robots.values()) <= GRAPH.max_joint_segments
    is_calibrated = is_calibrated and not is_alone
    priors = dict(_priors(configuration, robots, provenance)) if is_calibrated else {}
    if tests_skid and TURN_SCALE in priors and _may_skid(configuration, robots):
        skids = log(SKID_TURN_SCALE)
        priors[TURN_SCALE] = priors[TURN_SCALE]._replace(other_mean=skids, other_odds=TRACKING.skid_odds)
    index = {parameter: k for k, parameter in enumerate(priors)}
    sources = []
    for kind in KINDS:
        shift, gain, delay = (index.get(Parameter(name, ()), -1) for name in SHARED.get(kind.name, ("", "", "")))
        is_paired = kind.name in OFFSETS and OFFSETS[kind.name].of_pair
        can_be_blocked = kind.link_model(configuration) is LinkModel.BURSTS
        guess = _guess_noise(configuration, kind, noise.get(kind.name), has_shadowing=has_shadowing)
        offset = _link_offset_sigma(configuration, kind, provenance) ** 2
        sources.append((shift, gain, delay, is_paired, can_be_blocked, *guess, offset))
    radio, limits, learns = configuration.radio, configuration.status, configuration.calibration is True
    lowest, highest = TRACKING.odometry_levels if learns and configuration.motion.learned_noise else (0, 0)
    is_supplied = any(name.startswith("motion.") and "_per_" in name for name in supplied_names(configuration))
    is_supplied |= provenance is Provenance.DECLARED
    jump = TRACKING.jump_factor
    has_scale = _has_surveyed_baseline(configuration, robots) or "ranging.scale" in supplied_names(configuration)
    core = _core.TrackerModel(
        [(-1 if prior.parent is None else index[prior.parent], *prior[1:]) for prior in priors.values()],
        sources,
        (radio.rssi_at_1m_dbm, radio.path_loss_exponent),
        learns,
        TRACKING.calibrated_probabilities[provenance is Provenance.DECLARED] * learns,
        (0 if is_supplied else lowest, highest),
        (jump * limits.accuracy, jump * limits.accuracy_per_metre, jump * radians(limits.heading)),
        0.0 if has_scale else TRACKING.wrong_scale_probability,
        _tag_offset_variance(configuration, provenance),
    )
    return TrackerModel(priors, core, frozenset(key.robot for key in keys if key.beacon))


def _may_skid(configuration: Configuration, robots: Iterable[str]) -> bool:
    """Return whether the robots may all be skid-steered, because the user has said nothing about their turns."""
    is_open = configuration.calibration is True and "turn_scale" not in supplied_groups(configuration)
    return is_open and all(declared_type(configuration, robot) is None for robot in robots)


def _has_surveyed_baseline(configuration: Configuration, names: Iterable[str]) -> bool:
    return sum(configuration.beacons.get(name) is not None for name in names) > 1


def _link_offset_sigma(configuration: Configuration, kind: Kind, provenance: Provenance) -> float:
    """Return the σ of the part of a range's offset that neither radio explains. In RSSI, shadowing covers that part."""
    if kind.name != "range" or configuration.calibration is not True or provenance is Provenance.DECLARED:
        return 0.0
    name = OFFSETS[kind.name].name
    return hypot(PARAMETERS[name].own, TRACKING.link_drift_sigma_m) * prior_scale(name, configuration)


def _tag_offset_variance(configuration: Configuration, provenance: Provenance) -> float:
    """Return the prior variance of the range offset between a robot and a tag."""
    name = OFFSETS["range"].name
    model, (scale, _) = PARAMETERS[name], _choose_widths(name, configuration, provenance)
    return scale**2 * (model.common**2 + 2 * model.robot**2) if configuration.calibration else 0.0


def _guess_noise(
    configuration: Configuration, kind: Kind, known: Noise | None, *, has_shadowing: bool
) -> tuple[float, float, float, float]:
    """Return the first guess of the white noise and its lower limit, as factors, and those of the slow variance."""
    is_supplied = not supplied_names(configuration).isdisjoint((f"{kind.section}.sigma", f"{kind.section}.sigma_db"))
    white, slow = 1.0, 0.0
    if kind.name == "rssi":
        if has_shadowing or configuration.radio.reciprocity is None:
            fading, slow = typical_rssi_noise(configuration)
            white, is_supplied = fading / configuration.radio.sigma_db**2, False
    elif configuration.calibration:
        slow = {"range": TRACKING.slow_range_sigma_m, "bearing": TRACKING.slow_bearing_sigma_rad}.get(kind.name, 0) ** 2
    least_slow = slow * (TRACKING.least_white_noise if kind.name == "rssi" else TRACKING.least_slow_error)
    if known is not None:
        white, slow = known.white, max(known.slow, least_slow) if slow else 0.0
    is_fixed = is_supplied or configuration.calibration is not True
    return white, 1.0 if is_fixed else TRACKING.least_white_noise, slow, least_slow


def _priors(
    configuration: Configuration, robots: Mapping[str, bool], provenance: Provenance
) -> Iterator[tuple[Parameter, Prior]]:
    """Yield the priors for some robots and beacons, which ``robots`` tells apart."""
    common, has_baseline = dict[str, float](), _has_surveyed_baseline(configuration, robots)
    for name, model in PARAMETERS.items():
        scale, narrow = _choose_widths(name, configuration, provenance)
        if name == RANGE_SCALE.name:
            usual, of_calibrated = TRACKING.range_scale_factors[has_baseline], TRACKING.range_scale_factors[True]
            scale *= usual
            narrow *= (of_calibrated / usual) ** 2 if provenance is not Provenance.DECLARED else 1.0
        # The offset of a pair has the common part of both robots, and half of its own part in each.
        is_paired = name in _PAIR_OFFSETS
        common[name] = sigma = scale * model.common / (1 + is_paired)
        own, parent = scale * sqrt(model.robot**2 + model.own**2 / (1 + is_paired)), None
        if sigma:
            parent, (other, correlation) = Parameter(name, ()), _CORRELATED.get(name, ("", 0.0))
            weight, variance = correlation * sigma / common.get(other, 1.0), sigma**2 * (1 - correlation**2)
            yield parent, Prior(Parameter(other, ()) if other else None, weight, variance, 0.0, narrow)
        for robot, is_beacon in robots.items():
            if not own or (is_beacon and name in ODOMETRY_PARAMETERS):
                continue
            parameter = Parameter(name, (robot,))
            factor, apart = prior_factor(parameter, configuration), 1.0
            if declared_type(configuration, robot) is None:
                factor = TRACKING.undeclared_factors.get(name, 1.0)
                apart = TRACKING.undeclared_turn_factor if model.group == "turn_scale" else 1.0
            elif model.group == "turn_scale":
                factor *= TRACKING.declared_turn_factor
            drift = drift_rate(parameter, configuration)
            yield parameter, Prior(parent, factor, (factor * apart * own) ** 2, drift, narrow)


def _choose_widths(name: str, configuration: Configuration, provenance: Provenance) -> tuple[float, float]:
    """Return the factor on the nominal σ of a kind of parameter, and that on its variance in a calibrated team."""
    expected = expected_share(name, configuration, provenance)
    wide = expected_share(name, configuration, Provenance.UNKNOWN) if configuration.calibration is True else expected
    narrow = expected / wide
    is_fitted = not supplied_groups(configuration).isdisjoint(("speed_scale", TURN_SCALE.name))
    # Users calibrate their wheels far more often than their radios and mounts, and nobody can calibrate a turn-on bias.
    if name not in ("gyro_start_bias", "creep"):
        if provenance is Provenance.DECLARED:  # The other hypothesis stands for a declaration that is wrong.
            narrow = DECLARED_SHARE / wide
        elif name in MOTION_PARAMETERS and (is_fitted or PARAMETERS[name].scaled_by != TURN_SCALE.name):
            narrow = TRACKING.calibrated_share
    return wide * prior_scale(name, configuration) * TRACKING.prior_factors.get(name, 1.0), narrow**2
