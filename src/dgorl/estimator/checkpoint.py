"""The state of the team's estimate at a checkpoint."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from math import sqrt
from typing import NamedTuple

from dgorl.configuration import Configuration
from dgorl.estimate import TeamFormation
from dgorl.estimator.calibration.noise import NoiseLevel
from dgorl.estimator.calibration.odometry_types import OdometryFit
from dgorl.estimator.calibration.screening import SolvedEvidence
from dgorl.estimator.calibration.shadowing import Shadowing, rssi_noise
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.graph.component import Component, Group
from dgorl.estimator.health.state import Health
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.models import Calibration, Sensors, Source
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking_filter import FilterCache, FilterMemory


class Challenged(NamedTuple):
    """When a component was last challenged, how long until the next time, and when its innovations last fitted (s)."""

    stamp: float
    wait: float
    fitted: float


@dataclass(frozen=True)
class Checkpoint:
    """The team's estimate at ``stamp`` seconds, from the full optimization that is made every 5 s.

    ``components`` holds the components that are optimized in one factor graph, and omits those with only one
    member. ``hypothesis_sets`` holds the possible poses of robots that measure each other but are not merged yet.
    """

    stamp: float
    components: tuple[Component, ...] = ()
    hypothesis_sets: tuple[HypothesisSet, ...] = ()
    health: Health = field(default_factory=Health)
    formation: TeamFormation | None = None
    """The measurement graph of the team and its observability."""
    noise: Mapping[Source, NoiseLevel] = field(default_factory=dict)
    """The estimated noise level of each kind of measurement between each pair of robots."""
    calibration: Calibration = field(default_factory=Calibration)
    """The estimated calibration parameters of the sensors."""
    members: frozenset[str] | None = None
    """The robots and beacons in the estimated neighborhood, or None if the whole team is estimated."""
    shadowing: Shadowing | None = None
    """The estimated spatial correlation of RSSI shadowing, or None if it is configured or there is no evidence yet."""
    jumps: Mapping[tuple[str, str], int] = field(default_factory=dict)
    """For each pair of robots, how often its relative pose has changed discontinuously (see ``count_jumps``)."""
    solved_evidence: SolvedEvidence | None = None
    """The evidence from which ``calibration`` was solved, or None if the next checkpoint must solve for it again."""
    left_out: LeftOut = field(default_factory=LeftOut)
    """The measurements of the sliding window that failed their tests."""
    odometry: Mapping[str, OdometryFit] = field(default_factory=dict)
    """The noise model that fits the odometry of each robot."""
    memory: FilterMemory = field(default_factory=FilterMemory)
    challenges: Mapping[Group, Challenged] = field(default_factory=dict)
    """The schedule of each component's challenges."""
    displaced: frozenset[SegmentKey] = frozenset()
    """The segments whose earlier poses a challenge has contradicted at this checkpoint."""
    filters: FilterCache = field(default_factory=FilterCache, init=False, repr=False, compare=False)
    _sensors: list[Sensors] = field(default_factory=list, init=False, repr=False, compare=False)

    @property
    def empty(self) -> bool:
        """Whether nothing is estimated, because no robot has had odometry yet or for a long time."""
        return self.members is None and not self.components and not self.hypothesis_sets

    @property
    def best_components(self) -> list[Component]:
        """The trajectories of each component, followed by the best hypotheses for the other robots."""
        return [*self.components, *(hypothesis_set.hypotheses[0].component for hypothesis_set in self.hypothesis_sets)]

    def sensors(self, configuration: Configuration) -> Sensors:
        """Return the calibration and noise levels that apply to measurements after the time of this estimate."""
        if not self._sensors:
            noise, share = {source: level.variance for source, level in self.noise.items()}, 0.0
            if configuration.radio.reciprocity is None or self.shadowing is not None:
                fading, shadowing = rssi_noise(configuration, self.shadowing)
                noise = {source: variance for source, variance in noise.items() if source[0] != "rssi"}
                noise["rssi",] = (fading + shadowing) / configuration.radio.sigma_db**2
                share = shadowing / (fading + shadowing)
            # Single ranges are at least as noisy as stated, or as the scatter of successive ones shows.
            ratios = [
                level.variance / max(level.least, 1.0) for source, level in self.noise.items() if source[0] == "range"
            ]
            inflation = {"range": sqrt(max(min(ratios, default=1.0), 1.0))}
            factors = {robot: fit.factors for robot, fit in self.odometry.items()}
            self._sensors.append(Sensors(self.calibration, noise, share, self.left_out, factors, inflation))
        return self._sensors[0]
