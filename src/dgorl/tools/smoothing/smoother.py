"""The entry point of smoothing, and its result."""

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from math import inf, sqrt
from pathlib import Path
from typing import Any, Literal

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration
from dgorl.errors import ConfigurationError, DgorlError, Undetermined, expect
from dgorl.estimate import Estimate, LearnedParameter, PeerEstimate, ReasonCode, Status, TeamCalibration
from dgorl.estimator.optimization.calibration.priors import Provenance, find_provenance
from dgorl.estimator.optimization.graph.component import single_component
from dgorl.estimator.output.calibration import calibration_of
from dgorl.estimator.output.reasons import because
from dgorl.estimator.output.team_now import optimized_graph
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.sensors.extreme_priors import explain_divergence
from dgorl.estimator.sensors.models import Sensors
from dgorl.estimator.store.segments import Trajectory
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import checkpoint_due
from dgorl.findings import Finding
from dgorl.logs.corrections import apply_corrections
from dgorl.logs.log import Log
from dgorl.replay import Replay, Tick, localize
from dgorl.runtime.deferred import changed
from dgorl.se2 import Array
from dgorl.tools.smoothing.ambiguity import Rival, adopt_better, find_rivals
from dgorl.tools.smoothing.batch import Batch, Priors, optimize_batch
from dgorl.tools.smoothing.beacons import survey_unknown_beacons
from dgorl.tools.smoothing.causal import CausalRun, Fault
from dgorl.tools.smoothing.estimates import GroupEstimates
from dgorl.tools.smoothing.graph import GraphBuilder
from dgorl.tools.smoothing.heights import SmoothedHeights, with_unsettled_side
from dgorl.tools.smoothing.initial_guess import find_initial_guess
from dgorl.tools.smoothing.team_poses import with_team_pose
from dgorl.tools.smoothing.tuning import SMOOTHING
from dgorl.tools.smoothing.whole_log import accept_log


@dataclass(frozen=True, eq=False)
class Smoothed:
    """A smoothed log. Like a replay, it has a length and yields one :class:`Tick` per update, but any number of times.

    Attributes:
        trajectories: For each robot, rows (T, 4) of t, x, y and heading, in one common frame. Times at which a robot is
            faulty or was never located are left out. An ambiguous stretch holds the most probable solution.
        dead_reckoning: The same rows according to the configured odometry alone, from the first smoothed pose on.
        beacons: The position (2,) of each beacon in that frame. Those that only ranges place come from a survey, and
            are left out if it fails.
        frame: ``world`` if known poses or beacons define the frame, or else the robot whose first pose is the origin.
            It is None if no robot was ever located.
        calibration: The sensor calibration and noise levels of the whole log, or None if nothing was estimated.
        scatter: For each kind of measurement, the scatter of single values divided by their configured σ. Unlike the
            noise level in ``calibration``, it makes no allowance for correlated errors.
        live: The updates of the replay, which use no later measurements. Their graphs are empty.
        warnings: Why that survey has failed or is doubtful. Each has the sentences ``what`` and ``advice``.
    """

    trajectories: Mapping[str, Array]
    dead_reckoning: Mapping[str, Array]
    beacons: Mapping[str, Array]
    frame: str | None
    calibration: TeamCalibration | None
    scatter: Mapping[str, float]
    live: Sequence[Tick] = field(repr=False)
    _groups: Sequence[GroupEstimates] = field(repr=False)
    _faults: Mapping[str, Sequence[Fault]] = field(repr=False)
    _unconfirmed: Mapping[float, Set[str]] | None = field(default=None, repr=False)  # A released parameter name.
    _has_fixes: bool = field(default=False, repr=False)
    _heights: SmoothedHeights | None = field(default=None, repr=False)
    warnings: Sequence[Finding] = ()

    def __len__(self) -> int:
        return len(self.live)

    def __iter__(self) -> Iterator[Tick]:
        for update, tick in enumerate(self.live):
            smoothed = {ego: self._estimate(each, update) for ego, each in tick.estimates.items()}
            if self._groups:
                add_pose = partial(with_team_pose, limits=self._groups[0].limits, has_fixes=self._has_fixes)
                smoothed = {ego: add_pose(each, tick.estimates) for ego, each in smoothed.items()}
            yield Tick(tick.stamp, smoothed, tick.cpu_s)

    def _estimate(self, live: Estimate, update: int) -> Estimate:
        """Return a smoothed estimate. A peer that no group holds together with the ego keeps its live estimate."""
        smoothed, changes = dict[str, PeerEstimate](), dict[str, Any]()
        withheld = self._find_unverified_peers(live)
        for group in self._groups:
            held = group.peers(live.robot, update, live.peers)
            if found := {name: peer for name, peer in held if name not in withheld}:
                smoothed |= found
                changes["_graph"] = partial(group.graph, live.robot, live.stamp, found)
                changes["twist"], changes["stalled"] = group.motion_of(live.robot, update)
        others = {name: self._without_faults(live, name) for name in live.peers if name not in smoothed}
        peers = {name: smoothed.get(name) or others[name] for name in {**live.peers, **smoothed}}
        stamp = max(checkpoint_due(live.stamp), self.live[0].stamp)
        calibration = self.calibration and replace(self.calibration, stamp=stamp)
        estimate = replace(live, peers=peers, calibration=calibration, maneuvers={}, **changes)
        return estimate if self._heights is None else self._heights.add_to(estimate, smoothed.keys())

    def _find_unverified_peers(self, live: Estimate) -> Set[str]:
        """Return the peers whose pose rests only on the assumption that a robot has stayed while it was off."""
        robots = (self._unconfirmed or {}).get(checkpoint_due(live.stamp), frozenset())
        return live.peers.keys() if live.robot in robots else robots

    def _without_faults(self, live: Estimate, name: str) -> PeerEstimate:
        """Return a peer's live estimate, as inconsistent if it was located during a fault that was found only later."""
        peer = changed(live.peers[name], jumps=0)  # Smoothed peers count no jumps.
        for robot in (name, live.robot) if peer.status in (Status.TRACKED, Status.POSITION) else ():
            if any(fault.start <= live.stamp <= fault.end for fault in self._faults.get(robot, ())):
                reason = because(ReasonCode.INCONSISTENT, robot=robot)
                return replace(peer, status=Status.UNOBSERVABLE, reason=reason.text, reason_code=reason.code)
        return peer


def smooth(
    log: Log,
    settings: Configuration | str | Path | Mapping[str, Any] | None = None,
    *,
    initial: Literal["known", "unknown"] = "unknown",
    egos: Sequence[str] | None = None,
) -> Smoothed:
    """Estimate every pose of a log from all of its measurements, as ``dgorl run --smooth`` does.

    The arguments are those of :func:`dgorl.localize`.

    Raises:
        DgorlError: As for ``localize``, or the settings estimate only neighborhoods or clock offsets.
    """
    expect(log, Log, "smooth takes a log, such as `dgorl.open(path)` or `simulate(scenario)`")
    configuration = settings if isinstance(settings, Configuration) else log.settings(settings)
    smoother = Smoother(log, configuration, initial)
    replay = localize(log, configuration, initial=initial, egos=egos)
    return smoother.smooth(list(smoother.follow(replay, for_controllers=True)))


class Smoother:
    """Smooths a log in two steps: ``follow`` passes on the updates of its replay, and ``smooth`` then optimizes."""

    def __init__(
        self, log: Log, configuration: Configuration, initial: str, provenance: Provenance | None = None
    ) -> None:
        """``provenance`` selects the prior of the calibration. By default, it follows from the supplied settings."""
        robots = set(log.robots) - configuration.tags
        if configuration.neighbourhood != "all" and len(robots) > configuration.neighbourhood:
            raise ConfigurationError(f"{log.path}: smoothing optimizes the whole team; add `--neighbourhood all`")
        if log.live is not None and configuration.clock == "estimated":
            raise DgorlError(
                f"{log.path}: smoothing needs one clock, but this journal was recorded with `clock: estimated`; "
                "synchronize the clocks and record with `clock: shared`"
            )
        self._provenance = provenance
        self._log, self._configuration = apply_corrections(log, configuration)
        self._initial, self._causal = initial, CausalRun()

    def follow(
        self, replay: Replay, ticks: Iterable[Tick] | None = None, *, for_controllers: bool = False
    ) -> Iterator[Tick]:
        """Yield the updates of a replay without their graphs, which hold whole windows, and record its checkpoints.

        ``ticks`` is an iterator over the replay that the caller has wrapped, for example to show progress. The
        maneuvers and the fresh data are costly, and are kept only ``for_controllers``.
        """
        omitted: dict[str, Any] = {} if for_controllers else {"maneuvers": {}, "fresh": {}}
        for tick in replay if ticks is None else ticks:
            if (checkpoint := replay.checkpoint) is not None:
                self._causal.note(checkpoint)
            light = {
                ego: replace(e, _graph=partial(optimized_graph, ego, None, None, {}), **omitted)
                for ego, e in tick.estimates.items()
            }
            for peer in (peer for estimate in light.values() for peer in estimate.peers.values()):
                vars(peer)  # This computes its texts. Unread, they would keep the whole update in memory.
            yield replace(tick, estimates=light)

    def smooth(self, live: Sequence[Tick]) -> Smoothed:
        """Return the smoothed log, given all updates that ``follow`` has yielded."""
        accept = partial(accept_log, self._log, with_starts=self._initial == "known")
        view = accept(self._configuration)
        unknown = survey_unknown_beacons(view)
        if (with_heights := unknown.add_heights(view)) is not None:
            view = accept(with_heights)
        with explain_divergence(self._configuration.priors):
            batch, rivals = self._optimize(view)
        stamps, egos = np.array([tick.stamp for tick in live]), tuple(live[0].estimates) if live else ()
        groups, has_world = [], []
        for solution, own in zip(batch.solutions, rivals, strict=True):
            with suppress(Undetermined):  # The robots of such a group keep their live estimates.
                groups.append(GroupEstimates(solution, own, stamps, egos))
                has_world.append(solution.builder.group.has_world)
        faults: dict[str, list[Fault]] = {}
        for key, each in self._causal.faults().items():
            faults.setdefault(key.robot, []).extend(each)
        trajectories, beacons, frame = _in_common_frame(groups[0], has_world=has_world[0]) if groups else ({}, {}, None)
        beacons, warnings = unknown.replace_in(beacons, trajectories)
        reckoned = {robot: _dead_reckon(view.trajectories[robot], rows) for robot, rows in trajectories.items()}
        scatter = {kind: sqrt(level.white) for (kind, *_), level in batch.levels.items() if kind in view.tables}
        heights = None
        if (offsets := self._causal.find_height_offsets()) is not None:
            batch = with_unsettled_side(batch, offsets)
            heights = SmoothedHeights(view, batch.sensors.calibration, offsets, float(np.ptp(stamps)))
        calibration = self._calibration(batch)
        unverified = self._causal.unverified
        return Smoothed(
            trajectories,
            reckoned,
            beacons,
            frame,
            calibration,
            scatter,
            live,
            groups,
            faults,
            unverified,
            bool(view.fixes),
            heights,
            warnings,
        )

    def _optimize(self, view: MeasurementView) -> tuple[Batch, list[list[list[Rival]]]]:
        """Return the best solution that is found, and the rivals of each of its groups."""
        configuration, checkpoint = self._configuration, self._causal.calibrated
        known = checkpoint.sensors(configuration)
        provenance = self._provenance or find_provenance(view, checkpoint.stamp)[0]
        priors = Priors(configuration, provenance, known)
        # A replay can mistake unrecognized NLOS for noise, and so wide a kernel would never recognize it.
        noise = {source: min(level, 1.0) if source[0] == "range" else level for source, level in known.noise.items()}
        calibration = self._causal.find_typical_calibration()
        sensors = Sensors(calibration, noise, known.correlated_share, odometry_factors=known.odometry_factors)
        sensors = replace(sensors, odometry_faults=self._causal.odometry_faults)
        builders = [GraphBuilder(view, group) for group in self._causal.groups(view)]
        guesses = [(builder, find_initial_guess(view.with_sensors(sensors), builder)) for builder in builders]
        for _ in range(SMOOTHING.max_searches):
            batch = optimize_batch(view, sensors, priors, guesses)
            rivals = [find_rivals(solution) for solution in batch.solutions]
            better = list(map(adopt_better, batch.solutions, rivals, strict=True))
            if not any(better):
                break
            sensors = batch.sensors
            guesses = [(each.builder, paths or each.paths) for each, paths in zip(batch.solutions, better, strict=True)]
        return batch, rivals  # type: ignore[possibly-undefined]

    def _calibration(self, batch: Batch) -> TeamCalibration | None:
        found = calibration_of(
            Checkpoint(self._causal.last.stamp, calibration=batch.sensors.calibration), self._configuration
        )
        live = calibration_of(self._causal.calibrated, self._configuration)
        if not batch.solutions or found is None:
            return live
        noise = {(each.name, each.robots): each for each in (live.noise if live else ()) if not each.robots}
        for (kind, *robots), level in batch.levels.items():
            factor, name = sqrt(level.variance), f"{kind}_noise"
            is_known = level.freedom > 2 * SMOOTHING.noise_prior_dof
            noise[name, tuple(robots)] = LearnedParameter(
                name, tuple(robots), factor, factor * level.relative_sigma / 2, is_known
            )
        return replace(
            found, noise=tuple(each for _, each in sorted(noise.items())), odometry=live.odometry if live else {}
        )


def _in_common_frame(
    group: GroupEstimates, *, has_world: bool
) -> tuple[Mapping[str, Array], Mapping[str, Array], str | None]:
    """Return a group's trajectories and beacons, and the name of the frame that they are in."""
    trajectories, beacons = group.trajectories(), group.beacons()
    if has_world or not trajectories:
        return trajectories, beacons, "world" if has_world else None
    first = min(trajectories, key=lambda robot: (trajectories[robot][0, 0], robot))
    T_first_group = se2.inverse(trajectories[first][0, 1:])
    moved = {
        robot: np.column_stack([rows[:, 0], se2.compose(T_first_group, rows[:, 1:])])
        for robot, rows in trajectories.items()
    }
    return moved, {name: se2.transform(T_first_group, position) for name, position in beacons.items()}, first


def _dead_reckon(trajectory: Trajectory, smoothed: Array) -> Array:
    """Return the rows (T, 4) of a smoothed trajectory by odometry alone. Each segment starts at its smoothed pose."""
    reckoned = smoothed.copy()
    for segment in trajectory.segments:
        rows = np.flatnonzero((smoothed[:, 0] >= segment.key.begin) & (smoothed[:, 0] <= segment.end))
        if len(rows):
            first, chain = single_component(segment, -inf, segment.end).sequences[segment.key]
            keyframes, offsets = map(np.array, zip(*map(segment.core.locate, smoothed[rows, 0].tolist()), strict=True))
            poses = se2.compose(chain[keyframes - first], offsets)
            reckoned[rows, 1:] = se2.compose(smoothed[rows[0], 1:], se2.between(poses[0], poses))
    return reckoned
