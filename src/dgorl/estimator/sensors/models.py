"""The list of sensors, and what the estimator currently knows about their parameters and noise.

Calibration parameters are unknowns of the estimate, as poses are. This module combines their priors and applies their
values to measurements. The package ``calibration`` estimates them.
"""

from collections.abc import Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field, replace
from itertools import product
from math import exp, inf, sqrt
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl.configuration import Configuration, Radio, supplied_names
from dgorl.estimator.sensors import bearing, gyro, height, obstacles, odometry, rssi
from dgorl.estimator.sensors import range as ranging
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.noise import Noise
from dgorl.estimator.sensors.odometry_faults import OdometryFaults
from dgorl.estimator.sensors.parameter import Offset, ParameterModel
from dgorl.estimator.sensors.parameter import Parameter as Parameter
from dgorl.estimator.sensors.priors import Spread, presumed_model, spread_of
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.sensors.wide_offsets import WideOffsets, count_shared_radios
from dgorl.runtime.deferred import Deferring, cached, deferrable
from dgorl.se2 import Array
from dgorl.sensing.height_offsets import offset_sigma
from dgorl.sensing.kinds import BY_NAME

PARAMETERS: Mapping[str, ParameterModel] = {
    name: model
    for sensor in (odometry, gyro, ranging, rssi, bearing, obstacles, height)
    for name, model in sensor.PARAMETERS.items()
}
"""The model of every calibration parameter, by name."""

CALIBRATION_GROUPS: Mapping[str, str] = {"range": "range_bias", "rssi": "path_loss", "bearing": "bearing_offset"}
"""For each kind of measurement, the parameter group that must be supplied for the sensor to count as calibrated."""

OFFSETS: Mapping[str, Offset] = {"range": ranging.OFFSET, "rssi": rssi.OFFSET, "bearing": bearing.OFFSET}
"""The offset parameter of each kind of measurement."""

SHARED: Mapping[str, tuple[str, str, str]] = {
    "range": ("", "range_scale", "range_delay"),
    "rssi": ("rssi_at_1m", "path_loss_exponent", ""),
}
"""The parameters that all measurements of one kind share, where they exist: an offset, a gain and a delay."""

OF_TEAM = frozenset({obstacles.OBSTACLE_BIAS.name}.union(*SHARED.values()))
"""The names of all parameters that belong to no robot."""

CORRELATIONS: Mapping[str, tuple[str, float]] = {
    "spot_turn_scale": ("turn_scale", odometry.TURN_SCALE_CORRELATION),
    rssi.EXPONENT.name: (rssi.REFERENCE_POWER.name, rssi.PATH_LOSS_CORRELATION),
}
"""The parameters whose shared part is correlated with that of an earlier one."""

_DEFAULTS = Configuration()
_VOLATILE = ("gyro_bias", "gyro_start_bias", height.HEIGHT_OFFSET)

GYRO_PARAMETERS = tuple(gyro.PARAMETERS)
MOTION_PARAMETERS = (*odometry.MOTION_PARAMETERS, *GYRO_PARAMETERS)
MOUNTING_PARAMETERS = odometry.MOUNTING_PARAMETERS
ODOMETRY_PARAMETERS = (*MOTION_PARAMETERS, *MOUNTING_PARAMETERS)
"""The names of a robot's odometry parameters, in the order that the C++ core expects.

Those that change its motion come first, followed by those that shift its sensors' position.
"""

NOMINAL_ODOMETRY = np.zeros(len(ODOMETRY_PARAMETERS))
"""The parameters of odometry that behaves as configured."""

Source = tuple[str, ...]
"""The key of a noise level: a kind of measurement, with a pair of robots unless the level applies to all pairs."""


def with_gyro_turn(parameters: Array) -> Array:
    """Return a robot's odometry calibration (13,) with the turn errors replaced by the gyro's scale and bias."""
    own = dict(zip(ODOMETRY_PARAMETERS, parameters.tolist(), strict=True))
    own |= dict.fromkeys(("turn_scale", "spot_turn_scale"), own["gyro_scale"])
    own |= {"yaw_rate_bias": own["gyro_bias"], "turn_asymmetry": 0.0, "curvature": 0.0, "creep": 0.0}
    return np.array(list(own.values()))


class ParameterEvidence(NamedTuple):
    """A Gaussian likelihood of p calibration parameters, from the measurements of one component.

    ``information`` (p, p) and ``gradient`` (p,) are the derivatives of the group's cost at the parameter values ``at``
    (p,). The poses are marginalized: they follow the parameters to the optimum. ``moved`` (3m, p) holds the
    derivatives of some of them.
    """

    parameters: tuple[Parameter, ...]
    at: Array
    information: Array
    gradient: Array
    moved: Array = np.zeros((0, 0))

    def posterior(self, rows: Array, mean: Array, prior: Array) -> tuple[Array, Array]:
        """Return the mean and covariance of q unknowns with a Gaussian prior, of which the parameters are a function.

        ``rows`` (p, q) is that linear function.
        """
        values, axes = np.linalg.eigh(prior)
        root = axes * np.sqrt(values.clip(0.0))
        gains, axes = np.linalg.eigh(root.T @ rows.T @ self.information @ rows @ root)
        root = root @ axes / np.sqrt(1.0 + gains.clip(0.0))  # Rounding can leave negative information.
        slope = rows.T @ (self.information @ (rows @ mean - self.at) + self.gradient)
        return mean - root @ (root.T @ slope), root @ root.T


def group_of(name: str) -> str:
    """Return the name of the group of calibration parameters with which this parameter shares its mixture prior."""
    return PARAMETERS[name].group or name


def supplied_groups(configuration: Configuration) -> frozenset[str]:
    """Return the groups of parameters for which the user or the log supplied a value."""
    supplied = supplied_names(configuration)
    return frozenset(group_of(name) for name, model in PARAMETERS.items() if not supplied.isdisjoint(model.settings))


def prior_covariance(parameters: Sequence[Parameter], configuration: Configuration = _DEFAULTS) -> Array:
    """Return the prior covariance (p, p) of the parameters of a factor graph.

    The robots of one team are alike, so their parameters are correlated.
    """
    covariance, shared = np.zeros((len(parameters), len(parameters))), np.zeros(len(parameters))
    rows: dict[str, list[int]] = {}
    for k, parameter in enumerate(parameters):
        rows.setdefault(parameter.name, []).append(k)
    for name, at in rows.items():
        robots = sorted({robot for k in at for robot in parameters[k].robots})
        belongs = np.array([[robot in parameters[k].robots for robot in robots] for k in at], dtype=float)
        alike = at if name in (*ODOMETRY_PARAMETERS, height.HEIGHT_OFFSET) else at[:1]
        shared[at], own, pair = np.array([_graph_spread(parameters[k], configuration) for k in alike]).T
        variance = np.outer(shared[at], shared[at]) + own**2 * (belongs @ belongs.T) + pair**2 * np.eye(len(at))
        covariance[np.array(at)[:, None], at] = variance
    for name, (other, correlation) in CORRELATIONS.items():
        if (a := rows.get(name)) and (b := rows.get(other)):
            block = correlation * np.outer(shared[a], shared[b])
            covariance[np.ix_(a, b)], covariance[np.ix_(b, a)] = block, block.T
    return covariance


def _graph_spread(parameter: Parameter, configuration: Configuration) -> Spread:
    """A graph cannot choose between models, so its scales have the widest one, and its drifts the presumed one."""
    (name, robots), odometry = parameter, STATISTICS.odometry_models.poor
    if name == height.HEIGHT_OFFSET:
        return Spread(own=offset_sigma(configuration, robots[0], has_heights=True))
    if robots and not name.endswith("_scale"):
        odometry = presumed_model(STATISTICS, configuration, robots[0])
    spread = spread_of(name, odometry, STATISTICS, configuration)
    return spread.split(STATISTICS.shared_turn_share) if group_of(name) == "turn_scale" else spread


def select(matrix: Array, rows: NDArray[np.int64]) -> Array:
    """Return the same rows and columns (k, k) of a square matrix. The index −1 gives zeros."""
    if not matrix.size:
        return np.zeros((len(rows), len(rows)))
    selected = matrix.take(rows, 0).take(rows, 1)
    selected[rows < 0] = selected[:, rows < 0] = 0.0
    return selected


@deferrable("covariance", "released")
@dataclass(frozen=True)
class Calibration(Deferring):
    """The estimated values (p,) and covariance (p, p) of some parameters. All others have their configured values."""

    parameters: tuple[Parameter, ...] = ()
    values: Array = field(default_factory=lambda: np.zeros(0))
    covariance: Array = field(default_factory=lambda: np.zeros((0, 0)))
    released: frozenset[Parameter] = frozenset()
    """The parameters whose standard deviation the measurements have at least halved."""

    @cached
    def _index(self) -> Mapping[tuple[str, tuple[str, ...]], int]:
        return {parameter: k for k, parameter in enumerate(self.parameters)}

    @cached
    def _values(self) -> Mapping[tuple[str, tuple[str, ...]], float]:
        return dict(zip(self.parameters, self.values.tolist(), strict=True))

    @cached
    def of_odometry(self) -> Mapping[str, Array]:
        """The odometry parameters (13,) of every robot for which any is estimated."""
        owners = sorted({ends for name, ends in self.parameters if ends and name in ODOMETRY_PARAMETERS})
        return {ends[0]: np.array([self._values.get((n, ends), 0.0) for n in ODOMETRY_PARAMETERS]) for ends in owners}

    def __contains__(self, parameter: Parameter) -> bool:
        return parameter in self._index

    def value(self, name: str, *robots: str) -> float:
        """Return the estimate of one parameter of these robots, as a deviation from its configured value."""
        return self._values.get((name, robots), 0.0)

    def find(self, name: str, robots: tuple[str, ...]) -> float | None:
        """Return that estimate, or None if the parameter is not estimated."""
        return self._values.get((name, robots))

    def scale_twist(self, robot: str, twist: Sequence[float], has_gyro: bool) -> tuple[float, float, float]:
        """Return a twist (vx, vy, omega) that a robot has reported, corrected by the scales of its odometry."""
        (vx, vy, omega), value = twist, self._values.get
        speed, turn = exp(value(("speed_scale", (robot,)), 0.0)), "gyro_scale" if has_gyro else "turn_scale"
        return speed * vx, speed * vy, exp(value((turn, (robot,)), 0.0)) * omega

    def values_of(self, parameters: Sequence[Parameter]) -> Array:
        """Return the estimates (k,) of some parameters. They are 0 for those that are not estimated."""
        return np.append(self.values, 0.0)[[self._index.get(parameter, -1) for parameter in parameters]]

    def with_values(self, parameters: Sequence[Parameter], values: Array) -> Calibration:
        """Return the calibration with other values (k,) of some parameters. New ones get no covariance."""
        merged = dict(zip((*self.parameters, *parameters), (*self.values.tolist(), *values.tolist()), strict=True))
        covariance = np.zeros((len(merged), len(merged)))
        covariance[: len(self.values), : len(self.values)] = self.covariance
        return replace(self, parameters=tuple(merged), values=np.array(list(merged.values())), covariance=covariance)

    def marginal(self, parameters: Sequence[Parameter]) -> Calibration:
        """Return the estimate of some of the parameters."""
        released = self.released.intersection(parameters)
        return Calibration(tuple(parameters), self.values_of(parameters), self.covariance_of(parameters), released)

    def completed_by(self, other: Calibration) -> Calibration:
        """Return this estimate together with the parameters that only another one has, which count as independent."""
        if not self.parameters:
            return other
        if not (missing := [parameter for parameter in other.parameters if parameter not in self._values]):
            return self
        more = other.marginal(missing)
        whole = self.with_values(more.parameters, more.values)
        whole.covariance[len(self.values) :, len(self.values) :] = more.covariance
        return replace(whole, released=self.released | more.released)

    def covariance_of(self, parameters: Sequence[Parameter]) -> Array:
        """Return the covariance (k, k) of some parameters. It is zero for those that are not estimated."""
        rows = np.array([self._index.get(parameter, -1) for parameter in parameters], np.int64)
        return select(self.covariance, rows)

    def root_of(self, parameters: Sequence[Parameter], configuration: Configuration) -> Array:
        """Return L (k, k) for which L Lᵀ is the covariance of some parameters, or their prior if not estimated."""
        covariance = self.covariance_of(parameters)
        new = np.flatnonzero(covariance.diagonal() == 0.0)
        missing = [parameters[k] for k in new.tolist()]
        covariance[new[:, None], new] = prior_covariance(missing, configuration)
        covariance.flat[:: len(covariance) + 1] *= 1.0 + 1e-6  # The correlation matrix may be singular.
        return np.asarray(np.linalg.cholesky(covariance), float)

    def path_loss_sigma(self) -> float:
        """Return the largest σ, in dB, of the RSSI that the path-loss model predicts at usual distances."""
        both = rssi.REFERENCE_POWER, rssi.EXPONENT
        covariance = self.covariance_of(both) if both[0] in self._index else prior_covariance(both)
        tens = -10.0 * np.log10(rssi.USUAL_DISTANCES_M)
        return float(np.sqrt(np.max(covariance[0, 0] + 2 * tens * covariance[0, 1] + tens**2 * covariance[1, 1])))

    def obstacle_bias(self) -> tuple[float, float]:
        """Return the mean NLOS bias of one obstacle in meters, and the variance of that estimate."""
        typical = STATISTICS.obstacles
        if (k := self._index.get(obstacles.OBSTACLE_BIAS)) is None:
            return typical.nlos_bias_m, typical.nlos_bias_sigma_m**2
        return typical.nlos_bias_m + float(self.values[k]), float(self.covariance[k, k])

    def radio(self, configured: Radio) -> Radio:
        """Return the radio settings with the estimated path-loss model."""
        exponent = configured.path_loss_exponent + self.value("path_loss_exponent")
        return replace(
            configured,
            rssi_at_1m_dbm=configured.rssi_at_1m_dbm + self.value("rssi_at_1m"),
            path_loss_exponent=max(exponent, rssi.LEAST_EXPONENT),
        )


TEAM = ""
"""Stands for a robot's name where a parameter belongs to the whole team."""


class Learned(NamedTuple):
    """The tracker's ``estimate`` of its parameters at ``stamp`` seconds."""

    stamp: float
    estimate: Calibration

    def of_robot(self, robot: str) -> dict[Parameter, tuple[float, float]]:
        """Return the mean and the variance of each of a robot's parameters that outlast a restart."""
        estimate = self.estimate
        rows = zip(estimate.parameters, estimate.values.tolist(), estimate.covariance.diagonal().tolist(), strict=True)
        if robot == TEAM:
            own = (row for row in rows if row[0].name in OF_TEAM)
        else:
            own = (row for row in rows if row[0].robots == (robot,))
        return {parameter: (mean, variance) for parameter, mean, variance in own if parameter.name not in _VOLATILE}

    def odometry_of(self, robot: str) -> Calibration:
        """Return the estimate of those of them that describe its odometry."""
        return self.estimate.marginal([each for each in self.of_robot(robot) if each.name in ODOMETRY_PARAMETERS])


@dataclass(frozen=True)
class Sensors:
    """The estimated calibration parameters, and the factor on the assumed variance of each noise source."""

    calibration: Calibration = field(default_factory=Calibration)
    noise: Mapping[Source, float] = field(default_factory=dict)
    correlated_share: float = 0.0
    """The share of the RSSI variance that is spatially correlated shadowing."""
    left_out: LeftOut = field(default_factory=LeftOut)
    odometry_factors: Mapping[str, tuple[float, float, float]] = field(default_factory=dict)
    estimated_noise: Mapping[str, Noise] = field(default_factory=dict)
    """The estimates behind ``noise``, by kind of measurement."""
    tagged_robots: frozenset[str] = frozenset()
    """The robots that have lost their odometry and are not merged again yet. The tracker follows them as tags."""
    odometry_faults: OdometryFaults = field(default_factory=dict)
    learned: Mapping[str, Learned] = field(default_factory=dict)
    """Each robot's calibration when it was last confirmed, with which it starts after a merge."""
    world_replaced_at: float = -inf
    """Known world poses from before this time in seconds belong to a discarded world frame."""
    wide_offsets: WideOffsets = field(default_factory=WideOffsets)
    """The mean of the prior of the range offsets. It applies to each link that ``calibration`` lacks."""
    offset_variances: Mapping[str, float | None] = field(default_factory=dict)
    """What the published distances of each radio gain in m² while its offset may be wide."""
    levels: Mapping[str, float] = field(default_factory=dict)
    """The prior means of the height offsets that have proved far outside the usual prior, in meters."""
    _tables: dict[tuple[str, tuple[str, ...]], Array] = field(default_factory=dict, repr=False, compare=False)
    _applied: list[Configuration] = field(default_factory=list, repr=False, compare=False)

    def with_calibration(self, calibration: Calibration) -> Sensors:
        """Return the same noise levels and rejected measurements with another calibration."""
        return replace(self, calibration=calibration, _tables={}, _applied=[])

    def applied_to(self, configuration: Configuration) -> Configuration:
        """Return the configuration with the estimated path-loss model. It is cached, because every update needs it."""
        if not self._applied or self._applied[0] is not configuration:
            known = copy(configuration)  # ``replace`` would validate all settings again at every checkpoint.
            vars(known)["radio"] = self.calibration.radio(configuration.radio)
            self._applied[:] = configuration, known
        return self._applied[1]

    def presumed_offsets(self, parameters: Sequence[Parameter]) -> Calibration:
        """Return the wide offsets of the links among some parameters, with the covariance that they add to a prior."""
        if not self.wide_offsets:
            return Calibration()
        links = tuple(each for each in parameters if each.name == ranging.OFFSET.name)
        pairs = [each.robots for each in links]
        covariance = STATISTICS.sensors.found_range_offset_m**2 * count_shared_radios(pairs)
        return Calibration(links, self.wide_offsets.of_pairs(pairs), covariance)

    def odometry_noise(self, robot: str) -> tuple[float, float, float]:
        """Return the factors on the variances of a robot's odometry in x, y and heading."""
        return self.odometry_factors.get(robot, (1.0, 1.0, 1.0))

    def corrections(self, kind: str, robots: tuple[str, ...]) -> Array:
        """Return a table of the offset and the σ factor for measurements between each pair of n trajectory segments.

        ``robots`` names the robot of each segment. The shape is (2, n + 1, n + 1), with the offsets first. The last row
        and column are for measurements that lie on no trajectory.
        """
        if (kind, robots) not in self._tables:
            self._tables[kind, robots] = self._corrections(kind, robots)
        return self._tables[kind, robots]

    def link_offsets(self, kind: str, robots: tuple[str, ...]) -> Array | None:
        """Return the part (n + 1, n + 1) of those offsets that no radio explains, or None if there is none."""
        if kind != "range" or not self.wide_offsets.links:
            return None
        return np.pad([[self.wide_offsets.of_link(a, b) for b in robots] for a in robots], (0, 1))

    def _corrections(self, kind: str, robots: tuple[str, ...]) -> Array:
        rows: dict[str, list[int]] = {}  # a robot appears once for each of its trajectory segments
        for k, robot in enumerate(robots):
            rows.setdefault(robot, []).append(k)
        table = np.zeros((2, len(robots) + 1, len(robots) + 1))
        table[1] = sqrt(self.noise.get((kind,), 1.0))
        offset, of_pair = OFFSETS.get(kind, ("", False))
        if offset == ranging.OFFSET.name and self.wide_offsets:
            of_radios = list(map(self.wide_offsets.of_radio, robots))
            table[0, :-1, :-1] = np.add.outer(of_radios, of_radios)
        for (name, ends), value in zip(self.calibration.parameters, self.calibration.values.tolist(), strict=True):
            if name == offset and rows.keys() >= set(ends):
                for a, b in product(rows[ends[0]], rows[ends[1]] if of_pair else range(len(robots))):
                    table[0, a, b] = value
                    if of_pair:
                        table[0, b, a] = value
        if (of_links := self.link_offsets(kind, robots)) is not None:
            table[0] += of_links
        for source, variance in self.noise.items():
            if source[0] == kind and source[1:] and rows.keys() >= set(source[1:]):
                for a, b in product(rows[source[1]], rows[source[2]]):
                    table[1, a, b] = sqrt(variance)
                    if not BY_NAME[kind].directed:
                        table[1, b, a] = sqrt(variance)
        return table

    def odometry_parameters_of(self, robots: tuple[str, ...]) -> Array:
        """Return the odometry parameters (n + 1, 13) of these robots, followed by a row of zeros."""
        if ("", robots) not in self._tables:
            self._tables["", robots] = np.array(
                [*(self.calibration.of_odometry.get(robot, NOMINAL_ODOMETRY) for robot in robots), NOMINAL_ODOMETRY]
            )
        return self._tables["", robots]
