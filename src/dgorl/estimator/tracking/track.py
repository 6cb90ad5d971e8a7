"""A track: the tracker's state of one component at one time, and the factor graph that follows from it."""

from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import partial
from math import atan2, cos, floor, inf, log, nan, sin, sqrt

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import (
    WORLD_POSES,
    Component,
    Link,
    PoseSequence,
    Prior,
    Step,
    links_within,
)
from dgorl.estimator.optimization.graph.marginalization import excerpt, prior_from_covariance, restrict_priors
from dgorl.estimator.optimization.graph.propagation import HeightOffsets, Tags, TagState, TeamState
from dgorl.estimator.optimization.graph.window import load_into_core, window_of
from dgorl.estimator.optimization.problem import Solution
from dgorl.estimator.sensors.fix import mount_sigma
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.models import Calibration
from dgorl.estimator.sensors.noise import Noise, OdometryNoise
from dgorl.estimator.sensors.odometry import top_speed
from dgorl.estimator.sensors.odometry_faults import OdometryFault, OdometryFaults
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND, OLD_CHECKPOINT_INTERVAL
from dgorl.estimator.tracking.fix_tests import FixTests, read_fix_tests
from dgorl.estimator.tracking.model import TrackerModel
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.runtime.deferred import cached
from dgorl.se2 import Array
from dgorl.sensing.kinds import KINDS

Paths = Mapping[SegmentKey, PoseSequence]


@dataclass(frozen=True, eq=False)
class Track:
    """The mixture of one component at ``stamp`` seconds, with what it has concluded about the recent past."""

    stamp: float
    model: TrackerModel
    core: _core.Tracker
    paths: Paths
    """The poses that the best hypothesis had at each recent keyframe. They may begin before the sliding window."""
    first: int
    """The keyframe at which the sliding window begins."""
    priors: tuple[Prior, ...]
    """What is known at the start of the sliding window."""
    left_out: LeftOut
    """The measurements of the sliding window that were blocked, outliers or of a suspected robot."""
    snapshots: tuple[Prior, ...] = ()
    """The poses at each checkpoint within the sliding window. Each becomes the window's prior in its turn."""
    misfit: tuple[float, float] = (0.0, 0.0)
    """The fading χ² statistic of the innovations, and its degrees of freedom."""
    origins: tuple[Track, ...] = ()
    """Earlier states of this track, oldest first, from which a replay can start."""
    labels: LeftOut = field(default_factory=LeftOut)
    """Later ranges that the search has found blocked. A replay needs them, because it has missed their onsets."""
    _loaded: dict[tuple[object, ...], _core.Component] = field(default_factory=dict, init=False, repr=False)

    @cached
    def component(self) -> Component:
        """The sliding window, with the tracker's poses as its initial guess."""
        return Component(clip(self.paths, self.first), self.priors)

    @cached
    def estimate(self) -> Calibration:
        """The estimate of the tracker's own parameters that have had an effect so far."""
        known, values, covariance = self.core.start().parameters()
        parameters = tuple(self.model.priors)
        return Calibration(tuple(parameters[k] for k in known), values, covariance)

    @cached
    def calibration(self) -> Calibration:
        """The estimate of the parameters of a factor graph."""
        return self.model.for_graph(self.estimate, {key.robot for key in self.members})

    @cached
    def noise(self) -> dict[str, Noise]:
        """The estimated noise of each kind of measurement that the track has used."""
        found = (Noise(*each) for each in self.core.start().noise())
        return {kind.name: noise for kind, noise in zip(KINDS, found, strict=True) if noise.stated > 0.0}

    @cached
    def odometry_noise(self) -> dict[str, OdometryNoise]:
        """Each robot's root mean square factors over the hypotheses, and their spread."""
        weights, factors = self.core.start().odometry_noise()
        shares = np.array(weights)
        own = factors[:, ::2].reshape(len(weights), -1)
        sizes = np.sqrt(shares @ own**2)
        spreads = np.sqrt(shares @ np.log(own / sizes) ** 2 + log(2.0) ** 2 / 12)  # The levels are powers of two.
        rows = zip(self.component.segments, sizes.reshape(-1, 2).tolist(), spreads.reshape(-1, 2).tolist(), strict=True)
        return {key.robot: OdometryNoise(size[0], size[1], max(spread)) for key, size, spread in rows if not key.beacon}

    @property
    def odometry_faults(self) -> OdometryFaults:
        """The recent odometry faults of each robot in the best hypothesis. Robots without any are listed too."""
        keys = self.component.segments
        found = self.core.start().odometry_faults()
        return {
            robot: tuple(sorted(OdometryFault(*row[1:]) for row in found if keys[row[0]].robot == robot))
            for robot in {key.robot for key in keys}
        }

    def height_offsets_in(self, run: _core.TrackerRun, widening: float = 1.0) -> HeightOffsets | None:
        """Return the members' height offsets at the end of a run of this track, with their covariances widened."""
        if not self.model.has_height_offsets:
            return None
        values, covariance, of_one_side = run.height_offsets()
        if not len(values):  # The model still lists the drones that have left the track.
            return None
        robots = [key.robot for key in self.component.segments]
        return HeightOffsets(robots, values, widening * covariance, widening * of_one_side)

    def run(self, view: MeasurementView, links: Sequence[Link], now: float) -> Run:
        """Follow the component to ``now`` seconds. ``links`` holds the relative poses since this track's time."""
        loaded = self.load(view, links)
        if view.fixes and self.component.has_world:
            loaded = self._add_fixes(loaded.copy(), view, now)
        return Run(self, now, loaded, self.core.run(loaded, now))

    def _add_fixes(self, loaded: _core.Component, view: MeasurementView, now: float) -> _core.Component:
        for k, key in enumerate(self.component.segments):
            for fix in view.fixes_on(key, self.stamp, now):
                sigma = mount_sigma(fix, view.given)
                loaded.add_fix(k, fix.stamp, (fix.x, fix.y), fix.theta, fix.full_covariance, fix.antenna, sigma)
        return loaded

    @cached
    def fix_tests(self) -> FixTests:
        """The results of testing its fixes."""
        return read_fix_tests(self.core.start(), self.members, self.stamp, is_surveyed=self.model.is_surveyed)

    def load(self, view: MeasurementView, links: Sequence[Link]) -> _core.Component:
        """Return the component in the core, with the last poses, whose residuals an estimate's graph shows."""
        inputs = view.sensors.tagged_robots, *map(view.core_of, self.component.segments)
        if not links and not view.heights and inputs in self._loaded:
            return self._loaded[inputs]
        recent = Component(clip(self.paths, floor((self.stamp - TRACKING.edge_age_s) * KEYFRAMES_PER_SECOND)))
        labeled = view.leaving_out(self.left_out.adding(self.labels.rows))
        loaded = load_into_core(
            labeled, replace(recent, links=links_within(recent, links)), is_located=recent.has_world
        )
        members = {key.robot: k for k, key in enumerate(recent.segments) if not key.beacon}
        tags = view.configuration.tags
        bearings = view.given.bearings
        for name in sorted({*members, *view.sensors.tagged_robots, *tags}):
            heights = view.heights[name].since(recent.start) if name in view.heights else None
            speed = top_speed(view.configuration, name)
            antennas = list(view.mounted(name).values())
            mirror = bearings.offset if bearings.is_mirrored(name) else nan, bearings.starts_in_front
            loaded.add_radio(name, members.get(name, -1), speed, antennas, heights, name in tags, *mirror)
        view.add_outer_anchors(loaded, recent.start)
        if not links:
            self._loaded.clear()
            self._loaded[inputs] = loaded
        return loaded

    def free(self) -> None:
        """Free the caches, which only speed up further runs."""
        self.core.forget()
        self._loaded.clear()

    def without(self, keys: Collection[SegmentKey], *, keeps_calibration: bool = False) -> Track | None:
        """Return the marginal without some members, or None if no two remain."""
        kept = [key for key in self.component.segments if key not in keys]
        if len(kept) == len(self.component.segments):
            return self
        if len(kept) + self.component.has_world < 2:
            return None
        gone = set() if keeps_calibration else {key.robot for key in keys} - {key.robot for key in kept}
        members = [key in kept for key in self.component.segments]
        core = self.core.start().restart(members, [gone.isdisjoint(each.robots) for each in self.model.priors])
        priors, snapshots = (
            excerpt(Component(self.paths, each), kept).priors for each in (self.priors, self.snapshots)
        )
        paths = {key: path for key, path in self.paths.items() if key not in keys}
        return replace(self, core=core, paths=paths, priors=priors, snapshots=snapshots)

    def part_with(self, members: Set[SegmentKey]) -> Track | None:
        """Return the track of a group that has split from the other members, or None if it has only one."""
        part = self.without(set(self.component.segments) - members)
        if part is None or len(members) < 2:
            return None
        if WORLD_KEY in members or not self.component.has_world:
            return replace(part, origins=())
        core = part.core.start().restart([True] * len(members), [True] * len(self.model.priors), keeps_world=False)
        priors = restrict_priors(part.priors, members)
        snapshots = restrict_priors(part.snapshots, members)
        paths = {key: path for key, path in part.paths.items() if key in members}
        return replace(part, core=core, paths=paths, priors=priors, snapshots=snapshots, origins=())

    def with_sources(self, sources: Iterable[tuple[SegmentKey, bool]]) -> Track:
        """Return the track whose world frame rests on some members' fixes, which have a heading or not."""
        core = self.core
        for key, has_heading in sources:
            core = core.start().with_source(self.members.index(key), has_heading)
        return replace(self, core=core)

    def with_pose_origins(self, keys: Iterable[SegmentKey], *, by_operator: bool, are_unverified: bool) -> Track:
        """Return the track that notes new poses from fixes. If these ``are_unverified``, the ranges must agree."""
        core = self.core
        for key in keys:
            core = core.start().with_pose_origin(self.members.index(key), by_operator, are_unverified)
        return replace(self, core=core)

    @property
    def nlos_bias_classes(self) -> _core.NlosBiasClasses:
        """What the ranges have shown about the size of the obstacles on the site map."""
        return self.core.start().nlos_bias_classes()

    def with_nlos_bias_classes(self, classes: _core.NlosBiasClasses) -> Track:
        """Return the track that has taken over what other ranges have shown about that size."""
        return replace(self, core=self.core.start().with_nlos_bias_classes(classes))

    def without_world(self) -> Track | None:
        """Return the track of the relative poses alone, or None if there are none."""
        return self.part_with(set(self.component.segments))

    @property
    def unverified(self) -> set[SegmentKey]:
        """The robots that are switched off, or whose pose no ranges have confirmed since their restart or first fix."""
        return {self.members[k] for k in self.core.start().unverified()}

    @property
    def suspects(self) -> set[SegmentKey]:
        """The robots that are set aside as faulty."""
        onsets = zip(self.component.segments, self.core.start().aside_since(), strict=True)
        return {key for key, onset in onsets if onset < inf}

    def coast(self) -> Track:
        """Return the track that continues from here by odometry alone."""
        return replace(self.without_past(), core=self.core.start().coast(), left_out=LeftOut(), misfit=(0.0, 0.0))

    def without_past(self) -> Track:
        """Return the track with only its newest poses, for one that never needs a factor graph."""
        newest = max(self.paths[key].last for key in self.component.segments)
        return replace(self, paths=clip(self.paths, newest), first=newest, priors=(), snapshots=(), origins=())

    def without_parameters(self, name: str) -> Track:
        """Return the track in which the calibration parameters of this name start from their prior again."""
        members = [True] * len(self.component.segments)
        parameters = [each.name != name for each in self.model.priors]
        return replace(self, core=self.core.start().restart(members, parameters), origins=())

    def as_origin(self) -> Track:
        """Return the track with its state among the origins, if it is the first or the cache keeps it anyway."""
        origins = tuple(each for each in self.origins if self.stamp - TRACKING.replay_s < each.stamp < self.stamp)
        if self.stamp % OLD_CHECKPOINT_INTERVAL == 0.0 or not origins:
            origins += (replace(self, origins=()),)
        return replace(self, origins=origins)

    def rewound(self, stamp: float, earliest: float) -> Track:
        """Return the last origin up to ``stamp`` seconds, or else the first after it. None precedes ``earliest``."""
        states = [*(each for each in self.origins if each.stamp >= earliest), self]
        return next((each for each in reversed(states) if each.stamp <= stamp), states[0])

    def slide_window(self, step: Step, loaded: _core.Component | None = None) -> Track | None:
        """Give the track its snapshot, and shorten its window. ``loaded`` saves loading its members into the core."""
        return self.with_snapshot(loaded or self.load(step.view, ())).with_window_from(step.boundary)

    def with_window_from(self, boundary: float) -> Track | None:
        """Return the track whose window begins at its first snapshot from ``boundary`` seconds on.

        Members that have ended by then leave it. The result is None if no two remain.
        """
        later = [each for each in self.snapshots if each.keyframe >= boundary * KEYFRAMES_PER_SECOND]
        if boundary <= self.component.start:
            return replace(self, snapshots=tuple(later) if boundary > -inf else ())
        first = later[0].keyframe if later else floor(self.stamp * KEYFRAMES_PER_SECOND)
        oldest = min(first, floor((self.stamp - SEARCH.verification_window_s) * KEYFRAMES_PER_SECOND))
        track = replace(
            self,
            paths=clip(self.paths, oldest),
            first=first,
            priors=tuple(later[:1]),
            snapshots=tuple(later[1:]),
            left_out=self.left_out.since(first / KEYFRAMES_PER_SECOND),
        )
        ended = [key for key in self.component.segments if self.paths[key].last < first]
        return track.without(ended, keeps_calibration=True)

    def with_snapshot(self, loaded: _core.Component) -> Track:
        """Return the track with its present poses among the snapshots. Its time must be that of a keyframe."""
        keyframe = round(self.stamp * KEYFRAMES_PER_SECOND)
        snapshot = prior_from_covariance(keyframe, self.members, *self.core.start().graph_state(loaded))
        return replace(self, snapshots=(*self.snapshots, snapshot)).as_origin()

    def graph_state(self, view: MeasurementView) -> tuple[Array, Array]:
        """Return the poses (n, 3) of the ``members`` as a factor graph defines them, and their covariance."""
        return self.core.start().graph_state(self.load(view, ()))

    @cached
    def members(self) -> tuple[SegmentKey, ...]:
        """The segments in the order of the core, followed by the world if it is known."""
        return self.component.members

    def recent_window(self, since: float) -> Component:
        """Return the shortest sliding window that reaches back to ``since`` seconds, and holds every member."""
        latest = min(since * KEYFRAMES_PER_SECOND, *(self.paths[key].last for key in self.component.segments))
        earlier = [each for each in self.snapshots if each.keyframe <= latest]
        return Component(clip(self.paths, earlier[-1].keyframe), (earlier[-1],)) if earlier else self.component


@dataclass(frozen=True, eq=False)
class Run:
    """A track that has been followed to ``stamp`` seconds. ``loaded`` is its component in the core."""

    track: Track
    stamp: float
    loaded: _core.Component
    core: _core.TrackerRun

    @cached
    def aside(self) -> dict[SegmentKey, float]:
        """The segments that are set aside as faulty, with the time in seconds at which each fault began."""
        onsets = zip(self.track.component.segments, self.core.aside_since(), strict=True)
        return {key: onset for key, onset in onsets if onset < inf}

    @property
    def jumps(self) -> dict[tuple[str, str], int]:
        """How often the relative pose of each pair of robots has jumped during this run, if it has."""
        names = [key.robot for key in self.track.members]
        return {(min(names[a], names[b]), max(names[a], names[b])): count for a, b, count in self.core.jumps()}

    @property
    def fix_tests(self) -> FixTests:
        """The results of testing its fixes."""
        return read_fix_tests(self.core, self.track.members, self.stamp, is_surveyed=self.track.model.is_surveyed)

    @cached
    def misfit(self) -> tuple[float, float]:
        """The fading χ² statistic of the innovations, and its degrees of freedom."""
        earlier, degrees = self.track.misfit
        recent, more = self.core.misfit()
        return TRACKING.misfit_fading * earlier + recent, TRACKING.misfit_fading * degrees + more

    @property
    def widening(self) -> float:
        """The factor by which the covariance is widened, because the innovations are too large."""
        return excess_of(self.misfit)

    @cached
    def window(self) -> _core.Window:
        """The last seconds of the sliding window in the core, with the poses and labels of the best hypothesis."""
        return self.core.window(self.loaded, min(self.track.stamp, self.stamp - TRACKING.edge_age_s))

    def conclude(self) -> Track:
        """Return the track that continues from the end of this run."""
        track = self.track
        poses = self.window.poses()
        paths = {WORLD_KEY: WORLD_POSES} if track.component.has_world else {}
        for key, (offset, first, count) in zip(track.component.segments, self.window.spans, strict=True):
            before = track.paths[key]
            whole = np.concatenate([before.poses[: first - before.first], poses[offset : offset + count]])
            paths[key] = PoseSequence(before.first, np.repeat(whole[-1:], len(whole), 0) if key.beacon else whole)
        core = self.core.restart([True] * len(track.component.segments), [True] * len(track.model.priors))
        left_out = track.left_out.adding(self.core.left_out())
        return replace(
            track, stamp=self.stamp, core=core, paths=paths, left_out=left_out, misfit=self.misfit, labels=LeftOut()
        )

    def state(self, view: MeasurementView) -> TeamState:
        """Return the published poses, which are the moments of the mixture."""
        track = self.track
        now = self.stamp
        window = self.window
        factor = self.widening
        keys = track.component.segments
        (poses, covariance), modes, with_tags, tags = self.core.publish(self.loaded)
        doubts = view.sensors.offset_variances
        if any(doubts.get(key.robot) for key in keys):
            added = spread_by_doubts(poses, keys, doubts)
            covariance = covariance + added
            modes = [(share, (at, spread + added)) for share, (at, spread) in modes]
        solution = Solution(window.poses(), 0.0, 0, "tracked", covariance[: 3 * len(keys), : 3 * len(keys)])
        make_window = partial(window_of, view, Component(track.component.sequences), window)
        stalled = frozenset([key for key, p in zip(keys, self.core.stall_probabilities(), strict=True) if p > 0.5])
        unverified = frozenset(keys[k] for k in self.core.unverified())
        make = partial(TeamState, now, track.members, stalled=stalled, unverified=unverified)
        rest = (window, solution, make_window, factor)
        offsets = track.height_offsets_in(self.core, factor)
        parts = tuple([(p, make(at, factor * spread, *rest)) for p, (at, spread) in modes])
        state = make(poses, factor * covariance, *rest, parts, height_offsets=offsets)
        if not tags:
            return state
        found = Tags(track.members, tuple(map(TagState._make, tags)), with_tags[0], factor * with_tags[1])
        contradicted = frozenset(tag.name for tag in found.states if tag.modes and tag.is_contradicted)
        return replace(state, contradicted=contradicted, tags=found)


def spread_by_doubts(poses: Array, keys: Sequence[SegmentKey], doubts: Mapping[str, float | None]) -> Array:
    """Return the covariance (3n, 3n) that doubts about their offsets give the poses (n, 3) of some members.

    The world may follow as a last pose. Among beacons, an offset can move a robot in any direction. Otherwise both ends
    of a link share it, and move away from the middle of the team, or toward it.
    """
    middle = se2.between(poses, np.append(poses[: len(keys), :2].mean(axis=0), 0.0))
    has_beacons = any(key.beacon for key in keys)
    covariance = np.zeros((poses.size, poses.size))
    for k, key in enumerate(keys):
        angle = atan2(middle[k, 1], middle[k, 0])
        direction = np.array([cos(angle), sin(angle)])
        shape = np.eye(2) if has_beacons else np.outer(direction, direction) / 2
        variance = 0.0 if key.beacon else doubts.get(key.robot) or 0.0
        covariance[3 * k : 3 * k + 2, 3 * k : 3 * k + 2] = variance * shape
    return covariance


def excess_of(misfit: tuple[float, float]) -> float:
    """Return the factor by which a χ² statistic exceeds its degrees of freedom, or 1 if that may be chance.

    It rises continuously from the limit of chance to the maximum likelihood estimate.
    """
    statistic, freedom = misfit
    sigmas = TRACKING.widening_sigmas
    excess = statistic / (freedom + sigmas * sqrt(2 * freedom) + sigmas**2)
    return min(excess**2, statistic / freedom) if excess > 1.0 else 1.0


def clip(paths: Paths, first: int) -> Paths:
    """Return the poses from the keyframe ``first`` on, and at least the newest of each member."""
    skips = ((key, s, min(max(first - s.first, 0), len(s.poses) - 1)) for key, s in paths.items())
    return {key: PoseSequence(s.first + skip, s.poses[skip:]) for key, s, skip in skips}


def find_fix_tests(runs: Sequence[Run]) -> FixTests:
    """Return the test results of the run that has the world frame, if there is one."""
    return next((run.fix_tests for run in runs if run.track.component.has_world), FixTests())
