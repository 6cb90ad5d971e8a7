"""The state of the team's estimate at a checkpoint."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from math import inf

from dgorl.configuration import Configuration
from dgorl.estimate import TeamFormation
from dgorl.estimator.events import Event
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.integrity.life_cycle.robots import Robots
from dgorl.estimator.integrity.offset_doubts import OffsetDoubts
from dgorl.estimator.integrity.silence.radios import Radios
from dgorl.estimator.optimization.calibration.priors import typical_rssi_noise
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.pipeline.track_runner import TrackRunner, left_out_of
from dgorl.estimator.sensors.models import Calibration, Learned, Sensors, Source
from dgorl.estimator.sensors.noise import Noise, OdometryNoise
from dgorl.estimator.sensors.odometry_faults import OdometryFaults, revise_odometry_faults
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.sensors.wide_offsets import WideOffsets
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, window_start
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.estimator.world.frame_record import WorldFrame
from dgorl.estimator.world.monte_carlo.clouds import ParticleFilter
from dgorl.runtime.deferred import cached


@dataclass(frozen=True)
class Checkpoint:
    """The team's estimate at ``stamp`` seconds, which is stored every 5 s.

    ``tracks`` holds the tracker's state of each component with several members. ``hypothesis_sets`` holds the possible
    poses of robots that measure each other but are not merged yet.
    """

    stamp: float
    tracks: tuple[Track, ...] = ()
    hypothesis_sets: tuple[HypothesisSet, ...] = ()
    particle_filters: Mapping[SegmentKey, ParticleFilter] = field(default_factory=dict, kw_only=True)
    """The particles of each robot that has no world pose on a site with a map."""
    advisory_filters: Mapping[SegmentKey, ParticleFilter] = field(default_factory=dict, kw_only=True)
    """Those of a team without any world pose. They only give candidates, and nothing in the estimate uses them."""
    robots: Robots = field(default_factory=Robots)
    """The state of each robot in its life cycle."""
    world: WorldFrame = field(default_factory=WorldFrame)
    formation: TeamFormation | None = None
    """The measurement graph of the team and its observability."""
    noise: Mapping[str, Noise] = field(default_factory=dict)
    """The estimated noise of each kind of measurement."""
    odometry: Mapping[str, OdometryNoise] = field(default_factory=dict)
    """The estimated noise of each tracked robot's odometry."""
    calibration: Calibration = field(default_factory=Calibration)
    """The estimated calibration parameters of the sensors."""
    wide_offsets: WideOffsets = field(default_factory=WideOffsets, kw_only=True)
    offset_doubts: OffsetDoubts = field(default_factory=OffsetDoubts, kw_only=True)
    levels: Mapping[str, float] = field(default_factory=dict, kw_only=True)
    members: frozenset[str] | None = None
    """The robots and beacons in the estimated neighborhood, or None if the whole team is estimated."""
    has_shadowing: bool = False
    """Whether RSSI has shadowing, even if its noise is declared (see ``find_provenance``)."""
    jumps: Mapping[tuple[str, str], int] = field(default_factory=dict)
    """For each pair of robots, how often its relative pose has changed discontinuously (see ``count_jumps``)."""
    displaced: frozenset[SegmentKey] = frozenset()
    """The segments whose earlier poses were contradicted at this checkpoint."""
    failed: frozenset[SegmentKey] = frozenset()
    """The segments whose estimate an internal error has cost at this checkpoint."""
    tagged_robots: frozenset[str] = frozenset()
    """The robots that have lost their odometry and are not merged again yet."""
    alone: tuple[Track, ...] = ()
    """A track for each robot without a team that can locate tags by itself."""
    odometry_faults: OdometryFaults = field(default_factory=dict)
    """The odometry faults that the tracker has found within the stored history."""
    coasting: tuple[Track, ...] = ()
    """The components that have split, newest first. Odometry alone continues them (see ``steps.split``)."""
    learned: Mapping[str, Learned] = field(default_factory=dict)
    """Each robot's calibration when it was last confirmed."""
    radios: Radios = field(default_factory=Radios)
    """When each radio last had a range, and which ones have fallen silent."""
    events: tuple[Event, ...] = field(default=(), compare=False)
    """The decisions within the stored history, oldest first."""
    _sensors: list[Sensors] = field(default_factory=list, init=False, repr=False, compare=False)
    _runner: list[TrackRunner] = field(default_factory=list, init=False, repr=False, compare=False)

    @property
    def components(self) -> tuple[Component, ...]:
        """The sliding window of each track."""
        return tuple(track.component for track in self.tracks)

    @cached
    def tracked(self) -> frozenset[SegmentKey]:
        """The members of all tracks."""
        return frozenset(key for track in self.tracks for key in track.members)

    @property
    def empty(self) -> bool:
        """Whether nothing is estimated, because no robot has had odometry yet or for a long time."""
        return self.members is None and not (self.tracks or self.hypothesis_sets or self.alone or self.coasting)

    @property
    def best_components(self) -> list[Component]:
        """The trajectories of each component, followed by the best hypotheses for the other robots."""
        return [*self.components, *self.untracked_components]

    @property
    def untracked_components(self) -> list[Component]:
        """The best hypothesis of each hypothesis set."""
        return [each.hypotheses[0].component for each in self.hypothesis_sets]

    def with_odometry_faults_of(self, tracks: Iterable[Track], horizon: float) -> Checkpoint:
        """Return the checkpoint with the odometry faults of some tracks, and none before ``horizon`` seconds."""
        tracked = {robot: own for track in tracks for robot, own in track.odometry_faults.items()}
        odometry_faults = revise_odometry_faults(
            self.odometry_faults, tracked, kept=horizon, settled=self._settled, now=self.stamp
        )
        return replace(self, odometry_faults=odometry_faults)

    def without_odometry_faults_of(self, keys: Iterable[SegmentKey]) -> Checkpoint:
        """Return the checkpoint without some robots' recent odometry faults, which may have excused wrong poses."""
        robots = {key.robot for key in keys}
        kept = {
            robot: tuple(each for each in own if robot not in robots or each.end < self._settled)
            for robot, own in self.odometry_faults.items()
        }
        return replace(self, odometry_faults={robot: own for robot, own in kept.items() if own})

    def has_new_odometry_fault(self, robot: str) -> bool:
        """Return whether a robot's wheels have not rolled at some time since the previous checkpoint."""
        return any(each.end > self.stamp - CHECKPOINT_INTERVAL for each in self.odometry_faults.get(robot, ()))

    def odometry_faults_after(self, earlier: OdometryFaults) -> OdometryFaults:
        """Return all odometry faults of a run so far, given that result for the previous checkpoint."""
        recent = {
            robot: tuple(each for each in self.odometry_faults.get(robot, ()) if each.end >= self._settled)
            for robot in {*earlier, *self.odometry_faults}
        }
        return revise_odometry_faults(earlier, recent, kept=-inf, settled=self._settled, now=self.stamp)

    @property
    def _settled(self) -> float:
        """The tracker no longer revises the odometry faults that have ended before this time in seconds."""
        return self.stamp - STATISTICS.filter.odometry_fault_memory_s

    def runner(self, configuration: Configuration) -> TrackRunner:
        """Return what runs the tracks from this checkpoint on. It keeps the work that its callers share."""
        if not self._runner:
            low = window_start(self.stamp, configuration.window)
            runner = TrackRunner(self.stamp, self.tracks, low, self.robots, self.world, self.alone, self.coasting)
            self._runner.append(runner)
        return self._runner[0]

    def applied_to(self, view: MeasurementView) -> MeasurementView:
        """Return the view with the sensor models of this checkpoint."""
        return view.with_sensors(self.sensors(view.given))

    def sensors(self, configuration: Configuration) -> Sensors:
        """Return the calibration and noise levels with which factor graphs are built after this checkpoint."""
        if not self._sensors:
            factors: dict[Source, float] = {
                (kind,): each.white + TRACKING.correlated_measurements * (each.slow + each.clutter) / each.stated
                for kind, each in self.noise.items()
            }
            rssi = self.noise.get("rssi")
            share = 0.0
            if rssi is not None:
                factors["rssi",] = rssi.total
                share = 1.0 - rssi.white / rssi.total
            elif self.has_shadowing or configuration.radio.reciprocity is None:
                fading, shadowing = typical_rssi_noise(configuration)
                factors["rssi",] = (fading + shadowing) / configuration.radio.sigma_db**2
                share = shadowing / (fading + shadowing)
            odometry = {robot: (xy**2, xy**2, turn**2) for robot, (xy, turn, _) in self.odometry.items()}
            noises = factors, share, left_out_of(self.tracks), odometry, self.noise
            findings = self.tagged_robots, self.odometry_faults, self.learned, self.world.replaced_at
            offsets = self.wide_offsets, self.offset_doubts.variances, self.levels
            self._sensors.append(Sensors(self.calibration, *noises, *findings, *offsets))
        return self._sensors[0]
