"""The entry point of the estimator: one robot's ``Localizer``, and the ``Team`` that all robots compute alike.

The estimate is a pure function of the accepted measurements, the configuration and the time. An update has four steps:

1. The store accepts the measurements up to ``now``. Late ones invalidate the checkpoints after their timestamps.
2. The newest checkpoint is taken from the cache, or computed by ``estimator.pipeline``. This is the expensive step.
3. The team is propagated from that checkpoint to ``now``, with the newer measurements. Nothing of this step is kept.
4. The result is turned into the frame of one robot, and each peer gets a status.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import cache, cached_property, partial
from numbers import Real
from threading import RLock
from typing import NoReturn, get_args

import numpy as np

from dgorl.body import Body, look_up
from dgorl.body_settings import find_bodies
from dgorl.configuration import Configuration, roles_of
from dgorl.errors import ConfigurationError, expect, expect_distinct_names, expect_members
from dgorl.estimate import Estimate, FreshData, TeamFrameStatus, TeamPose
from dgorl.estimator.output.dead_reckoning import DeadReckoning
from dgorl.estimator.output.fresh_data import FreshDataReader
from dgorl.estimator.output.heights import Heights, with_own_height
from dgorl.estimator.output.lost_reference import Failovers
from dgorl.estimator.output.nearby_walls import find_walls
from dgorl.estimator.output.prediction import Predictor
from dgorl.estimator.output.slow_odometry import Timestamps, find_estimate_time
from dgorl.estimator.output.team_frame import TeamFrame, current_segment
from dgorl.estimator.output.team_now import TeamNow, optimized_graph
from dgorl.estimator.output.view import RobotView
from dgorl.estimator.output.world_candidates import prepare_candidates
from dgorl.estimator.output.world_position import prepare_world_position
from dgorl.estimator.output.world_verdict import Testimony, conclude_verdict, verdict_without_frame
from dgorl.estimator.output.world_view import view_from_world
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.checkpoint_cache import CheckpointCache
from dgorl.estimator.pipeline.saved.restoring import plan_restoration
from dgorl.estimator.pipeline.saved.saving import save_state
from dgorl.estimator.pipeline.saved.state import OutdatedFixes, SavedState
from dgorl.estimator.pipeline.steps.restrict import restrict_to_neighborhood
from dgorl.estimator.sensors.extreme_priors import explain_divergence
from dgorl.estimator.sensors.models import Sensors
from dgorl.estimator.store.arrivals import Arrivals, RecentOdometry
from dgorl.estimator.store.segments import is_missing
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import (
    DELAY,
    LATE,
    checkpoint_due,
    checkpoint_kept,
    checkpoint_settled,
    checkpoints_from,
    measurements_from,
)
from dgorl.estimator.updates import Updates
from dgorl.measurements import LARGEST, WORLD, ClockKey, ClockReading, Fix, FramePose, Measurement, RelativePose
from dgorl.runtime.blas import one_blas_thread
from dgorl.runtime.deferred import changed, defer
from dgorl.runtime.resources import FORMATION, OPTIMISATION, stage
from dgorl.sensing.checks import LiveChecks
from dgorl.sensing.corrections import Corrector, warn_of_unknown_names
from dgorl.sensing.faults import SensorFault

_POSES = (RelativePose, Fix)
_MEASUREMENTS = get_args(Measurement)
_NEEDS_NO_NOTE = frozenset(_MEASUREMENTS) - set(_POSES)


def _refuse_copy(self: object) -> NoReturn:
    """Raise TypeError on an attempt to copy or pickle the object."""
    raise TypeError(f"a {type(self).__name__} cannot be copied: keep its measurements, and add them to a new one")


def _check_time(now: float) -> None:
    if not isinstance(now, float):  # The test for an abstract class is slow.
        expect(now, Real, "now is a time in seconds, as update(12.5)")
    if not abs(now) <= LARGEST:
        raise ValueError(f"now must be a time in seconds, got {now}")


class Team:
    """The estimate of the whole team, independent of any robot's frame.

    If the team is larger than ``Configuration.neighbourhood``, only the neighborhood of the robot ``around`` is
    estimated. A team created ``beside`` another shares its measurements, so each measurement is added to only one of
    them.
    """

    def __init__(
        self, configuration: Configuration | None = None, around: str | None = None, beside: Team | None = None
    ) -> None:
        self.configuration: Configuration = beside.configuration if beside else configuration or Configuration()
        self.history: MeasurementStore = beside.history if beside else MeasurementStore(self.configuration)
        self._sharing: list[Team] = beside._sharing if beside else []
        """All teams that share this measurement store, including this one."""
        self._sharing.append(self)
        self.lock: RLock = beside.lock if beside else RLock()
        """Localizers hold this lock while they use the team. Hold it too if you call the team from several threads."""
        self._arrivals: Arrivals = beside._arrivals if beside else Arrivals()
        self._recent: RecentOdometry = beside._recent if beside else RecentOdometry()
        self.frame: TeamFrame = beside.frame if beside else TeamFrame()
        self._corrector = Corrector(self.configuration)
        self.checks: LiveChecks = beside.checks if beside else LiveChecks(self.configuration, self.history.rejected)
        self.listeners: list[Callable[[Measurement], None]] = beside.listeners if beside else []
        """Functions that receive every added measurement before any correction, in the thread that adds it."""
        self.optimizes_updates: bool = beside.optimizes_updates if beside else self.configuration.optimizes_graph
        """Whether every update publishes the optimum of its factor graph, instead of the tracker's mean."""
        self._defers_until = -np.inf
        """Updates before this time in seconds defer the measurements that would change their checkpoint."""
        self._around = around
        self._near: tuple[frozenset[str], MeasurementView] | None = None
        """The robots of the last requested neighborhood and their measurements.

        It is cleared when more are accepted.
        """
        self._cache = CheckpointCache(self.history, self._around)
        self._failovers = Failovers(self.history.view, self._past_update)
        self._last_checkpoint = -np.inf
        self._latest: tuple[float, TeamNow] | None = None
        """The time and result of the last update, which the robots that share this team request in turn."""
        self._reckoned: tuple[object, DeadReckoning] | None = None
        """That update, and the dead reckoning that continues it for all of these robots."""
        self._updates: Updates | None = None
        self._restored_since = np.inf
        """The time in seconds of the first measurements behind a restored state."""
        self._outdated: OutdatedFixes | None = None

    __reduce__ = _refuse_copy

    def add(self, measurement: Measurement, clock: ClockKey | None = None, *, check_flag: bool = False) -> None:
        """Add a measurement of any robot. The order does not matter, and duplicates are ignored.

        ``clock`` names the clock of its timestamps. This class ignores it, because all its robots share one clock.
        With ``check_flag``, it passes the ``checks`` first. When they find a fault does depend on the order.
        """
        if self._outdated is not None and isinstance(measurement, Fix) and measurement in self._outdated:
            return
        if isinstance(measurement, _POSES) and self._is_in_world(measurement):
            self.frame.add_world_pose(measurement.stamp, is_fix=isinstance(measurement, Fix))
        corrected = self._corrector.apply(measurement)
        if check_flag and corrected is not None:
            corrected = self.checks.apply(corrected)
        if corrected is not None:
            self._arrivals.add(corrected)
            self._recent.add(corrected)
        for listener in self.listeners:
            listener(measurement)

    def replay(self, measurements: Sequence[Measurement]) -> None:
        """Add measurements of a recording, as :meth:`add` does. No prediction will know them."""
        if self.listeners or self.configuration.corrections or not _NEEDS_NO_NOTE.issuperset(map(type, measurements)):
            for measurement in measurements:
                self.add(measurement)
        else:
            self._arrivals.extend(measurements)

    def _is_in_world(self, pose: RelativePose | Fix) -> bool:
        return self.history.can_have_fixes(pose.robot) if isinstance(pose, Fix) else pose.reference == WORLD

    def add_bundle(self, announced: FramePose | None) -> None:
        """Note a bundle of a live robot, with the pose that it announces, if any."""
        until = None if self._outdated is None else self._outdated.until
        # Peers announce poses in the discarded world until they have reloaded too.
        if announced and announced.covariance and until is not None:
            announced = announced if announced.stamp > until + self.configuration.history else None
        self.frame.add_bundle(announced)

    def add_stop(self, robot: str, stamp: float | None) -> None:
        """Note when a live robot last moved, if its bundle says so. Add the odometry of that bundle afterward."""
        if stamp is not None:
            self.history.absences[robot].stops.add(stamp)

    def save(self) -> SavedState | None:
        """Return what a later estimator needs in order to continue, or None if nothing has been estimated."""
        began = min([self._restored_since, *(first for first, _ in self.history.driven.values())])
        if self._last_checkpoint < began:
            return None
        checkpoint = self._cache.checkpoint(self._last_checkpoint)
        view = checkpoint.applied_to(self._among(checkpoint.members))
        state = save_state(checkpoint, view, began, has_fixes=self.frame.fixed_since < np.inf)
        return replace(state, outdated=self._outdated)

    def restore(self, state: SavedState, now: float) -> None:
        """Continue from a saved state. Call this before the first update, which must be at ``now`` seconds."""
        self._outdated = state.outdated
        if state.outdated is not None and state.outdated.until is None:
            self._outdated = replace(state.outdated, until=now)
        restoration = self._cache.restoration = plan_restoration(state, self.configuration, now)
        if restoration is None:
            return
        self._restored_since = state.began
        for member in restoration.standing:
            self.history.assume_parked(member.name, member.epoch, member.seen_until, restoration.before_data)
        if state.has_fixes and any(each.has_world for each in restoration.state.components):
            self.frame.add_world_pose(restoration.stamp, is_fix=True)

    def add_reading(self, reading: ClockReading) -> None:
        """Ignore a comparison of two robots' clocks. Only a team that estimates clock offsets needs it."""

    def add_birth(self, clock: ClockKey, stamp: float) -> None:
        """Ignore the time at which a robot's clock started. Only a team that estimates clock offsets needs it."""

    def team_now(self, robot: str, epoch: int, local_now: float) -> float | None:
        """Return the team time at which a robot's clock shows ``local_now``. With a shared clock, they are equal."""
        return local_now

    @one_blas_thread
    def prepare(self, now: float) -> bool:
        """Compute one checkpoint for ``update(now)``, and return if more remain.

        A restart, a partition or late data can leave many to compute. This lets the caller do other work in between.
        """
        g, settled = checkpoint_due(now), checkpoint_kept(self._settled(now))
        self._collect(now)
        self._pass_pause(now)
        if g > self._last_checkpoint and self._cache.towards(settled).stamp < settled:
            return True
        self._receive(now, g)
        checkpoint = self._cache.towards(g)
        if checkpoint.stamp == g:
            self._updates_of(checkpoint)
        return checkpoint.stamp < g

    @one_blas_thread
    def anticipate(self, now: float, *, defer_late: bool = False) -> None:
        """Compute in advance the checkpoint that ``update(now)`` will need.

        This happens only if all active robots have sent odometry up to its time. No measurement is accepted. If data
        for that checkpoint arrives later, it is computed again. For ``defer_late``, see :meth:`Localizer.anticipate`.
        """
        _check_time(now)
        if defer_late:
            self._defers_until = -np.inf
            while self.prepare(now):
                continue
            self._defers_until = now + DELAY
            return
        g = checkpoint_due(now)
        near = self._latest[1].members if self._latest is not None else None
        trajectories = self._among(near).trajectories
        ends = [trajectory.segments[-1].end for trajectory in trajectories.values() if trajectory.segments]
        if all(end >= g or end < g - LATE for end in ends):
            self._updates_of(self._cache.checkpoint(g))

    def takes_late(self, now: float) -> bool:
        """Return whether ``update(now)`` would accept measurements that are more than 10 s late.

        If not, they wait until the next checkpoint is due, which limits how often old results are recomputed.
        """
        return self.history.pending.takes_late(checkpoint_due(now) > self._last_checkpoint)

    def estimate_time(self, robot: str, now: float) -> float:
        """Accept the measurements up to ``now`` seconds, and return the time that a robot's estimate should describe.

        That is ``now``, or the end of its newest odometry if the next step of slow odometry is not due yet.
        """
        _check_time(now)
        self.receive(now)
        return find_estimate_time(self.history.view, robot, now)

    def update(self, now: float) -> TeamNow:
        """Return the state of the team at the time ``now`` in seconds. Raises ValueError if that is not a time."""
        _check_time(now)
        self._collect(now)
        if self._latest is None or self._latest[0] != now:
            self._latest = now, self._update(now)
        return self._latest[1]

    def _collect(self, now: float) -> None:
        """Pass the added measurements to the store's pending queue, except those that ``update(now)`` defers."""
        defers = now < self._defers_until and checkpoint_due(now) == self._last_checkpoint
        if arrived := self._arrivals.take(self._last_checkpoint if defers else -np.inf, self._around):
            for team in self._sharing:
                team._latest = None
            self.history.extend(arrived)

    @one_blas_thread
    def _update(self, now: float) -> TeamNow:
        g = checkpoint_due(now)
        with stage(FORMATION):
            self._receive(now, g)
        checkpoint = self._cache.checkpoint(g)
        with stage(OPTIMISATION):
            # No neighborhood has been chosen before the first checkpoint, or while few robots were known.
            if self._around is not None and checkpoint.members is None and self.history.view.exceeds_neighborhood:
                checkpoint, _ = restrict_to_neighborhood(checkpoint, self.history.view, self._around, now)
            return self._updates_of(checkpoint).at(self._among(checkpoint.members), now)

    def view(self, robot: str, state: TeamNow, now: float) -> Estimate:
        """Return the estimate in the frame of one robot, or of the world."""
        with explain_divergence(self.configuration.priors):
            estimate = self._view(robot, state, now)
        return changed(estimate, faults=state.faults) if state.faults else estimate

    @cached_property
    def bodies(self) -> Mapping[str, Body]:
        """The size and the limits of the members, as each estimate has them."""
        return find_bodies(self.configuration)

    def _view(self, robot: str, state: TeamNow, now: float) -> Estimate:
        if robot == WORLD:
            return view_from_world(self._among(state.members), state, now)
        view = RobotView(self._among(state.members), state, robot, now)
        estimate = view.estimate()
        own = current_segment(self.history.view, robot, now)
        is_odometry_missing = own is None or is_missing(own, now)
        if is_odometry_missing:
            estimate = changed(estimate, maneuvers={})  # Nothing is known to be safe while the robot's motion is not.
        if locate := prepare_world_position(self._among(state.members), state, estimate):
            estimate = defer(estimate, world_position=locate)
        located = self._locate(state, changed(estimate, bodies=self.bodies), view.testimony)
        is_world = self.frame.is_world(self.history.view, now)
        if not is_world and self.configuration.site_map is None:
            return located
        candidates = prepare_candidates(self.history.view, state.candidates, state.parameters, robot, now)
        if not is_world:
            return defer(changed(located), world_verdict=partial(verdict_without_frame, robot, candidates))
        world = estimate.peers.get(WORLD)
        jumps = self.frame.count_jumps(self.history.view, state, estimate)
        testimony = view.testimony._replace(is_odometry_missing=is_odometry_missing)
        return defer(
            changed(located),
            world_verdict=lambda: conclude_verdict(testimony, located.team_pose, world, jumps, candidates),
            walls=lambda: find_walls(self.configuration, located.team_pose, look_up(self.bodies, robot)),
        )

    def _locate(self, state: TeamNow, estimate: Estimate, testimony: Testimony) -> Estimate:
        """Return an estimate with its robot's pose in the team frame, or with the reason why it has none."""
        robot = estimate.robot
        now = estimate.stamp
        found = self.frame.locate(self.history.view, state, estimate, testimony)
        if found in (TeamFrameStatus.NO_REFERENCE, TeamFrameStatus.NOT_LOCATED):
            needed = {
                robot,
                None if self.frame.is_world(self.history.view, now) else self.frame.reference(self.history.view),
            }
            found = TeamFrameStatus.INTERNAL_ERROR if any(key.robot in needed for key in state.failed) else found
            found = self._failovers.locate(self.frame, state, estimate) or found
        elif callable(found) and self._failovers.excludes(self.frame, state, estimate):
            found = TeamFrameStatus.NOT_LOCATED
        if isinstance(found, TeamFrameStatus):
            return changed(estimate, _frame_loss=found)
        view = self.history.view
        if view.has_heights:
            reference = None if self.frame.is_world(view, now) else self.frame.reference(view)
            heights = Heights(view, (each.height_offsets for each in state.merged), robot, now)
            found = partial(with_own_height, found, heights.find_own(reference))
        get = cache(found)
        return defer(
            estimate,
            team_pose=lambda: pose if isinstance(pose := get(), TeamPose) else None,
            _frame_loss=lambda: loss if isinstance(loss := get(), TeamFrameStatus) else TeamFrameStatus.VALID,
        )

    @one_blas_thread
    def _past_update(self, stamp: float) -> tuple[MeasurementView, TeamNow, Sensors]:
        """Repeat the update at ``stamp`` seconds with all accepted data, without disturbing the present ones."""
        checkpoint = self._cache.checkpoint(checkpoint_due(stamp))
        view = self._among(checkpoint.members)
        return view, Updates(checkpoint, view).at(view, stamp), checkpoint.sensors(self.configuration)

    @property
    def checkpoint(self) -> Checkpoint | None:
        """The checkpoint from which the latest update started, or None before the first update."""
        return None if self._updates is None else self._updates.checkpoint

    def predictor(self, estimate: Estimate, recent: RecentOdometry | None = None) -> Predictor:
        """Return the predictor for an estimate of the latest update.

        It uses the odometry that is added to this team, or that in ``recent``, which is on each robot's own clock.
        """
        checkpoint = self.checkpoint
        assert checkpoint is not None
        view, sensors = self._among(checkpoint.members), checkpoint.sensors(self.configuration)
        offsets = {robot: clock.offset for robot, clock in estimate.clocks.items()} if recent else {}
        if recent is not None:
            reckoning = DeadReckoning(view, sensors, estimate.stamp, recent, offsets)
        elif self._latest is not None and self._reckoned is not None and self._reckoned[0] is self._latest:
            reckoning = self._reckoned[1]
        else:
            reckoning = DeadReckoning(view, sensors, estimate.stamp, self._recent, offsets)
            self._reckoned = self._latest, reckoning
        fresh_data = FreshDataReader(self.configuration, view.mounted, sensors, recent or self._recent, offsets)
        return Predictor(estimate, self.configuration, reckoning, fresh_data)

    def _among(self, members: frozenset[str] | None) -> MeasurementView:
        """Return the measurements among the named robots, or all measurements if ``members`` is None."""
        if members is None:
            return self.history.view
        if self._near is None or self._near[0] != members:
            self._near = members, self.history.view.among(members)
        return self._near[1]

    def _updates_of(self, checkpoint: Checkpoint) -> Updates:
        if self._updates is None or self._updates.checkpoint is not checkpoint:
            self._updates = Updates(checkpoint, self._among(checkpoint.members), optimizes=self.optimizes_updates)
        return self._updates

    def rewind(self, since: float) -> None:
        """Remove all measurements after ``since`` seconds, as if they had never arrived.

        ``since`` must be a multiple of 5 s. If the measurements are added again, they are accepted without the delay
        that applies to late data.
        """
        self._collect(np.inf)
        self.history.rewind(since)
        for team in self._sharing:
            team._latest = team._near = None
            team._cache.invalidate(since)
            team._failovers.invalidate(since)
            team._last_checkpoint = -np.inf

    def _settled(self, now: float) -> float:
        """Return the time of the last checkpoint that no measurement accepted from ``now`` on can change."""
        return checkpoint_settled(now, self.configuration.history)

    @one_blas_thread
    def receive(self, now: float) -> None:
        """Accept the measurements up to ``now`` seconds into the store without estimating anything.

        ``update`` begins with this step. Calling it separately lets a benchmark time it.
        """
        self._collect(now)
        self._receive(now, checkpoint_due(now))

    def _receive(self, now: float, g: float) -> None:
        is_due = g > self._last_checkpoint
        if is_due:
            self._pass_pause(now)
            self._settle(now)
        if is_due or not self.history.pending.is_done(now):
            self._accept(now, is_due)
        self.history.stay_until(now)
        if is_due:
            self._forget(now)

    def _pass_pause(self, now: float) -> None:
        """Carry the robots that are switched off through a long time without updates, in bounded memory."""
        history = self.configuration.history
        stamp = self._last_checkpoint + history
        while -np.inf < stamp < now - history and self.history.stay_until(stamp):
            self._settle(stamp)
            self._forget(stamp)
            stamp += history

    def _settle(self, now: float) -> None:
        """Compute the checkpoints that no later data can change. After a pause, their data is about to be dropped."""
        for team in self._sharing:
            team._cache.checkpoint(checkpoint_kept(self._settled(now)))

    def _accept(self, now: float, is_due: bool) -> None:
        since = self.history.accept(now, checkpoint_due=is_due)
        for team in self._sharing:
            team._cache.invalidate(since)
            team._near = None
            if since < np.inf:
                team._failovers.invalidate(since)
                team._latest = None

    def _forget(self, now: float) -> None:
        history = self.configuration.history
        window = self.configuration.window
        before = measurements_from(now, history, np.inf if window == "all" else max(history, float(window)))
        for team in self._sharing:
            team._last_checkpoint = checkpoint_due(now)
            team._failovers.settle(team.frame, self._settled(now), before)
            team._cache.forget(checkpoints_from(now, history))
        self._recent.keep(now - LATE)
        if window != "all":
            self.frame.forget(self.history.view, before)
            self.history.forget(before)


class Localizer:
    """Estimates the poses of one robot's peers, from its own and received measurements.

    ``robot`` is the robot's name, or ``WORLD`` for the tags in the frame of surveyed beacons. The names in ``robots``
    have an entry in every estimate, even before their data arrives. Localizers of robots that receive the same data can
    share one ``team``. Threads may share a localizer: all calls except ``add`` and ``predict`` wait for one another.

    Most programs need only ``add``, ``update`` and ``predict``. Times are seconds on the clock of the measurements.

    An update limits NumPy's OpenBLAS to one thread in the whole process. If your program has several threads and
    imports ``threadpoolctl``, DGORL leaves that limit to you.
    """

    def __init__(
        self, robot: str, config: Configuration | None = None, *, team: Team | None = None, robots: Iterable[str] = ()
    ) -> None:
        expect(config, Configuration | None, "settings are a Configuration, as Configuration(period=0.2)")
        self.robot, self.robots = robot, frozenset([robots] if isinstance(robots, str) else robots)
        for name in (robot, *self.robots):
            expect(name, str, "a robot has a name, as Localizer('r1')")
        self.team = team or Team(config, around=robot)
        self._predictor: Predictor | None = None
        self._timestamps = Timestamps()
        expect_distinct_names({robot, *self.robots}, self.team.configuration.beacons)
        if robot in self.team.configuration.tags:
            raise ConfigurationError(
                f"`{robot}` is a tag, which has no frame; give the name of a robot that measures it"
            )
        if self.robots:
            expect_members(roles_of(self.team.configuration), {robot, *self.robots})
            warn_of_unknown_names(self.team.configuration, {robot, *self.robots})
            with self.team.lock:
                self.team.frame.robots.update({robot, *self.robots} - self.team.configuration.tags - {WORLD})

    __reduce__ = _refuse_copy

    def add(self, measurement: Measurement) -> None:
        """Add a measurement of any robot. The order does not matter, duplicates are ignored, and nothing is computed.

        If measurements keep arriving more than 10 s late, they take effect only every 5 s of ``now``.
        """
        expect(measurement, _MEASUREMENTS, "add takes one measurement at a time, as Range('r1', 'r2', 0.1, 4.2, 0.1)")
        self.team.add(measurement, check_flag=True)

    def prepare(self, now: float) -> bool:
        """Do one part of the work that ``update(now)`` needs after a pause, and return whether more parts remain."""
        with self.team.lock:
            return self.team.prepare(now)

    def anticipate(self, now: float, *, defer_late: bool = False) -> None:
        """Use idle time to compute the checkpoint for a later ``update(now)``.

        Without ``defer_late``, no estimate changes, and the update computes the checkpoint again if late data requires
        it. With ``defer_late``, this call accepts all measurements up to ``now`` seconds, and the update reuses its
        checkpoint. Measurements that arrive in between and would change the checkpoint then wait for the next such
        call, or for an update at least 1 s after ``now``. Only this robot's own odometry never waits.
        """
        with self.team.lock:
            self.team.anticipate(now, defer_late=defer_late)

    def update(self, now: float) -> Estimate:
        """Return the estimate of every peer at the time ``now``, in seconds.

        If this robot's odometry has less than 5 Hz, the estimate's ``stamp`` is the end of the newest step instead.
        It never decreases unless ``now`` does.
        """
        with self.team.lock, one_blas_thread:
            stamp = self._timestamps.choose(self.team.estimate_time(self.robot, now), now)
            estimate = self.view(self.team.update(stamp), stamp)
            self._predictor = self.team.predictor(estimate)
            return estimate

    def predict(self, now: float) -> Estimate:
        """Return the latest update's estimate, propagated to the time ``now`` in seconds with a grown covariance.

        It uses all odometry and gyro samples that have been added. New ranges change only ``fresh``. The call is cheap
        and takes no lock, so it suits a control loop. If ``now`` is not later than the latest update, that update's
        estimate is returned unchanged.
        """
        _check_time(now)
        if self._predictor is None:
            graph = partial(optimized_graph, self.robot, None, None, {})
            fresh = {self.robot: FreshData()}
            return Estimate(self.robot, now, {}, {}, graph, fresh=fresh, bodies=self.team.bodies).of_team(self.robots)
        return self._predictor.predict(now)

    def sensor_faults(self) -> list[SensorFault]:
        """Return the faults that the sensor checks have found up to the latest update, and what was done.

        Each fault has the texts ``what`` and ``advice``. ``Estimate.faults`` has those that the team finds.
        """
        with self.team.lock:
            return [*self.team.history.sensor_faults(), *self.team.checks.faults()]

    def view(self, team: TeamNow, now: float) -> Estimate:
        """Convert an estimate of the whole team at ``now`` seconds to peer poses in this robot's frame."""
        with self.team.lock:
            return self.team.view(self.robot, team, now).of_team(self.robots)
