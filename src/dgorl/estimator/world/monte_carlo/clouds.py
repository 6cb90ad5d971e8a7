"""Continues a cloud of particles for each robot without a world pose."""

from _blake2 import blake2b  # Importing hashlib would load a second copy of OpenSSL.
from collections.abc import Mapping, Set
from math import floor, hypot, inf, log
from typing import NamedTuple

import numpy as np

from dgorl import _core
from dgorl.estimator.optimization.graph.component import Component, Step, single_component
from dgorl.estimator.optimization.graph.window import load_into_core
from dgorl.estimator.sensors.models import Parameter
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.estimator.sensors.priors import presumed_model, spread_of
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.track import Track, clip
from dgorl.estimator.world.monte_carlo.tuning import MONTE_CARLO
from dgorl.se2 import Array

ErrorSigmas = tuple[float, float, float, float, float]
"""The σ of a speed scale, a turn scale, a yaw rate bias, a curvature and a range offset."""


class CloudMode(NamedTuple):
    """A mode of a cloud: its probability, its world ``pose`` (3,), and a ``covariance`` (3, 3) in the world's axes."""

    share: float
    pose: Array
    covariance: Array


class ParticleFilter(NamedTuple):
    """The filter of one robot, which uses no data before ``since`` seconds. Its ``cloud`` is that of a keyframe."""

    since: float
    began: float
    """The time in seconds of the checkpoint at which the robot was first searched for."""
    first_misfit: float = 0.0
    keyframe: int = 0
    cloud: _core.Cloud | None = None
    peers: frozenset[SegmentKey] = frozenset()
    """The members whose ranges it has used. When another one is located, its recent ranges count afterward."""

    @property
    def is_fitting(self) -> bool:
        """Whether there are particles, and they predict the measurements."""
        return self.cloud is not None and self.cloud.misfit <= MONTE_CARLO.fitting_nats

    @property
    def candidates(self) -> list[CloudMode]:
        """The likeliest first. Only a fitting cloud has any."""
        return list(map(CloudMode._make, self.cloud.modes())) if self.cloud is not None and self.is_fitting else []


def continue_filters(
    earlier: Mapping[SegmentKey, ParticleFilter],
    step: Step,
    world: Track | None,
    classes: _core.NlosBiasClasses,
    doubted: Set[SegmentKey] = frozenset(),
) -> tuple[dict[SegmentKey, ParticleFilter], _core.NlosBiasClasses]:
    """Return the filters at the time of ``step``, one for each segment that it has a time ``valid_from`` for.

    They use the walls, and the ranges to the members of the ``world`` track except for the ``doubted`` ones. Also
    returns the ``classes`` of the obstacles' NLOS bias, after these ranges have weighed them.
    """
    filters = {key: _resume(earlier.get(key), since, step.now) for key, since in step.valid_from.items()}
    low = max(step.now - MONTE_CARLO.history_s, step.low)
    own = (single_component(step.segments[key], max(each.since, low), step.now) for key, each in filters.items())
    paths = {key: path for each in own for key, path in each.sequences.items()}
    located = {} if world is None else clip(world.paths, floor(low * KEYFRAMES_PER_SECOND))
    component = Component({**located, **paths})
    members = {} if world is None else _measure_sigmas(step, world)
    peers = {key: sigma for key, sigma in members.items() if key not in doubted}
    core = _core.ParticleFilter(MONTE_CARLO, load_into_core(step.view, component), low, step.now)
    for key, particle_filter in filters.items():
        if particle_filter.cloud is None or particle_filter.keyframe < paths[key].first:
            particle_filter = ParticleFilter(
                particle_filter.since, particle_filter.began, particle_filter.first_misfit, paths[key].first
            )
        ends = [(peers.get(each, inf), each not in particle_filter.peers) for each in component.segments]
        sigmas = _find_error_sigmas(step, key.robot)
        seed = _make_seed(*step.seed, key.robot, len(peers))
        member = component.segments.index(key)
        start = particle_filter.cloud, particle_filter.first_misfit, particle_filter.keyframe
        cloud, weighed = core.run(member, *start, ends, *sigmas, classes, seed)
        filters[key] = particle_filter._replace(
            keyframe=paths[key].last, cloud=cloud, peers=particle_filter.peers.union(peers)
        )
        if filters[key].is_fitting:
            classes = weighed
        elif cloud is not None and cloud.misfit > MONTE_CARLO.lost_nats:
            filters[key] = ParticleFilter(step.now, particle_filter.began, MONTE_CARLO.inherited_nats)
    return filters, classes


def _resume(particle_filter: ParticleFilter | None, since: float, now: float) -> ParticleFilter:
    """Return the filter, or a new one if it is missing or uses odometry from before ``since``."""
    if particle_filter is None or particle_filter.since < since:
        return ParticleFilter(since, now)
    return particle_filter


def _measure_sigmas(step: Step, world: Track) -> dict[SegmentKey, float]:
    """Return the root mean square error in meters of each member's position, if that is certain enough."""
    variances = world.graph_state(step.view)[1].diagonal().reshape(-1, 3)
    sigmas = zip(world.component.segments, np.sqrt(variances[:, :2].sum(axis=1).clip(0.0)).tolist(), strict=False)
    return {key: sigma for key, sigma in sigmas if sigma <= MONTE_CARLO.peer_sigma_m}


def _find_error_sigmas(step: Step, robot: str) -> tuple[ErrorSigmas, ErrorSigmas, float]:
    """Return the priors of a robot's errors with its wheels' turn and with its gyro's, and that gyro's first bias."""
    configuration = step.view.given
    presumed = presumed_model(STATISTICS, configuration, robot)
    names = ("speed_scale", "turn_scale", "yaw_rate_bias", "curvature", "gyro_scale", "gyro_bias", "gyro_start_bias")
    root = step.view.sensors.calibration.root_of([Parameter(name, (robot,)) for name in names], configuration)
    speed, turn, bias, curvature, gyro_scale, gyro_bias, start_bias = np.linalg.norm(root, axis=1).tolist()
    if motion_settings(configuration, robot).angular_scale == 1.0:
        turn = hypot(turn, log(presumed.typical_turn_scale))
    shared, own, _ = spread_of(OFFSET.name, presumed, STATISTICS, configuration)
    offset = hypot(shared, own)
    return (speed, turn, bias, curvature, offset), (speed, gyro_scale, gyro_bias, 0.0, offset), start_bias


def _make_seed(*values: int | str) -> int:
    """Return a seed that follows from the robot and the time, so that the estimate stays a pure function."""
    return int.from_bytes(blake2b(ascii(values).encode(), digest_size=8).digest(), "little")
