"""The only judge of a repair: how probable the estimator finds the ranges of a window, given the odometry.

The search finds the poses, and its evidence is a quick first score. The tracker then follows the window from these
poses, and predicts each range with its models of noise, NLOS and calibration. Only its score accepts a repair.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum
from math import e, log, sqrt, tau
from statistics import fmean
from typing import NamedTuple

import numpy as np

from dgorl import _core
from dgorl.configuration import Configuration, merge
from dgorl.errors import Undetermined
from dgorl.estimator.expansion.coarse_graph import CoarseGraph, coarsen
from dgorl.estimator.expansion.guesses.candidate_graphs import near_best, search_from_scratch, side_by_side
from dgorl.estimator.expansion.guesses.shapes import shapes_of
from dgorl.estimator.expansion.hypotheses import concatenate_optima, distinct
from dgorl.estimator.expansion.hypothesis_graph import Optima, hypothesis_graph_of
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.formation.contacts import linked_sets
from dgorl.estimator.optimization.graph.component import Component, PoseSequence, Step, single_component
from dgorl.estimator.optimization.graph.marginalization import split_poses
from dgorl.estimator.optimization.graph.window import load_into_core
from dgorl.estimator.sensors.models import Parameter
from dgorl.estimator.sensors.noise import Noise
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.model import build_model, judge_sensors
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME, KINDS
from dgorl.tools.diagnostics.repairs.excerpts import Excerpt, Window
from dgorl.tools.diagnostics.repairs.streams import Change, settings_for
from dgorl.tools.diagnostics.repairs.tuning import TUNING

Paths = Mapping[SegmentKey, PoseSequence]
_RANGE = BY_NAME["range"]
_MOST_SEGMENTS = 2
"""Only the longest trajectory segments of a robot are used, because each one has unknown poses."""
_POOR = STATISTICS.odometry_models.poor
_WORN_TURN_SCALE = (STATISTICS.odometry_models.slipping.turn_scale + _POOR.turn_scale) / 2
_WORN = replace(
    STATISTICS.odometry_models.encoders, speed_scale=_POOR.speed_scale, turn_scale=_WORN_TURN_SCALE, lag=_POOR.lag
)
_STATISTICS = replace(
    STATISTICS,
    odometry_models=replace(
        STATISTICS.odometry_models, encoders=_WORN, inertial=replace(STATISTICS.odometry_models.drifting, lag=_POOR.lag)
    ),
    model_odds={
        **{kind: {next(iter(odds)): 1.0} for kind, odds in STATISTICS.model_odds.items()},
        None: {"poor": 1.0, "encoders": 0.03, "skidding": 0.1},
        "skid_steer": {"skidding": 1.0, "slipping": 0.25},  # A driver may correct the turns already.
    },
    skid_odds={},
    filter=replace(
        STATISTICS.filter,
        failure_cost=np.inf,
        stall_cost=np.inf,
        creep_cost=np.inf,
        offset_freedom=np.inf,
        odd_robot_cost=np.inf,
        raising_cost=1.5,
        slow_time_s=2.0,
        link_offset_time_s=15.0,
    ),
    slow_range_error_m=0.06,
    link_offset_m=0.057,
)
"""The judge has wider priors than the estimator, because worn wheels are no mistake. A real mistake must show as raised
noise within a short window, and not pass for one robot's poor odometry. The limits in ``tuning`` hold for these errors
of the links.
"""


class Grade(IntEnum):
    """How far the tracker must stretch its noise models to follow the data."""

    GOOD = 0
    STRAINED = 1
    """Sound teams with worn wheels or many obstacles are like this too."""
    DOUBTFUL = 2
    MISFIT = 3


SOUND = Grade.GOOD, Grade.STRAINED


@dataclass(frozen=True)
class Score:
    """The mean log density of the ``count`` ranges of a window, in the unit of the log, and the best poses."""

    density: float
    count: int
    paths: Paths = field(default_factory=dict)

    def gain_over(self, other: Score) -> float:
        """Return the log likelihood ratio against another score of the same window."""
        return (self.density - other.density) * min(self.count, other.count)


@dataclass(frozen=True)
class Fit(Score):
    """The tracker's score. ``noise_grade`` ignores NLOS, and is None if too few ranges could be predicted to tell.

    ``by_name`` holds the mean log density of each name's ranges, and ``calibration`` the final estimates.
    ``clear_shares`` holds the share of each name's ranges that are neither blocked nor outliers.
    """

    noise_grade: Grade | None = None
    clear_shares: Mapping[str, float] = field(default_factory=dict)
    by_name: Mapping[str, float] = field(default_factory=dict)
    calibration: Mapping[Parameter, float] = field(default_factory=dict)

    @property
    def grade(self) -> Grade | None:
        """The grade of this window alone."""
        return overall_grade([self])

    @property
    def is_clean(self) -> bool:
        """Whether nearly no range is blocked. The score then changes smoothly, so that small gains mean something."""
        return not self.grade and least_clear_share([self]) >= TUNING.clean_share


def least_clear_share(fits: Sequence[Fit]) -> float:
    """Return the lowest share of clear ranges that a name has over all windows. Obstacles pass, but a mistake lasts."""
    names = {name for fit in fits for name in fit.clear_shares}
    return min((fmean(f.clear_shares[name] for f in fits if name in f.clear_shares) for name in names), default=1.0)


def overall_grade(fits: Sequence[Fit]) -> Grade | None:
    """Return the worst grade of some windows. Among three or more, one may hold a mishap, such as a stuck robot."""
    grades = sorted(fit.noise_grade for fit in fits if fit.noise_grade is not None)
    by_nlos = Grade(sum(least_clear_share(fits) < limit for limit in TUNING.clear_shares))
    return max(grades[-1 - (len(grades) > 2)], by_nlos) if grades else None


class _Data(NamedTuple):
    excerpt: Excerpt
    view: MeasurementView
    scatter: float
    """The white noise of the ranges in the unit of the log, or NaN."""
    possible: float
    """The share of the ranges that the offsets leave positive. The others would all fit robots in one spot."""

    def score(self, density: float, explained: int) -> tuple[float, int]:
        """Return the mean log density of all ranges and their number, given that of the ``explained`` ones."""
        ranges, scale = self.excerpt.ranges, self.view.given.ranging.scale
        share = min(explained / max(TUNING.least_coverage * len(ranges), 1.0), 1.0) * self.possible
        uniform = -log(2 * max((abs(m.range) for m in ranges), default=0.0) + 1.0)
        return share * (density + log(scale)) + (1 - share) * uniform, len(ranges)


def search_window(window: Window, change: Change, guess: Paths, *, from_scratch: bool = True) -> Score:
    """Return the evidence of the search after a change. The poses ``guess`` are one of its starts."""
    return _search(_load(window, change), guess, from_scratch=from_scratch, is_thorough=False)


def fit_window(window: Window, change: Change, guess: Paths, *, searches: bool = True) -> Fit:
    """Return the tracker's score after a change. Unless it ``searches``, it starts at the first poses of ``guess``."""
    data = _load(window, change)
    if paths := _search(data, guess, from_scratch=True, is_thorough=True).paths if searches else guess:
        try:
            return _track(data, paths)
        except Undetermined:  # The data are so absurd that the filter diverges.
            return Fit(*data.score(0.0, 0), noise_grade=Grade.MISFIT)
    return Fit(*data.score(0.0, 0))


def _load(window: Window, change: Change) -> _Data:
    streams, excerpt = window.streams, window.cut(change)
    settings = settings_for(replace(change, corrections=()), streams.configuration, tuple(streams.wheels))
    # Another check compares the positions of the beacons. A limit on late data would cut the window short.
    beacons = dict.fromkeys(streams.configuration.beacons)
    history = max(streams.configuration.history, Configuration.history)
    settings |= {"beacons": beacons, "calibration": True, "history": history}
    if streams.links[0].sigma[0] < TUNING.least_sigma_m:
        settings["ranging"] = {"sigma": TUNING.usual_scatter_m, **settings.get("ranging", {})}
    settings.setdefault("antennas", dict(streams.configuration.antennas))
    store = MeasurementStore(merge(streams.configuration, settings, "the repair"))
    view = store.view
    ranges = [m for m in excerpt.ranges if _RANGE.calibrated(m, view.given)[0] > 0]
    store.extend([*excerpt.others, *ranges])
    store.accept(excerpt.end + TUNING.margin_s, checkpoint_due=True)
    for segment in view.segments:
        segment.core.rested_at = excerpt.rested_at.get(segment.key.robot, segment.core.rested_at)
    scatter = streams.scatter / streams.configuration.ranging.scale
    return _Data(excerpt, view, scatter, len(ranges) / max(len(excerpt.ranges), 1))


def _search(data: _Data, guess: Paths, *, from_scratch: bool, is_thorough: bool) -> Score:
    (start, end, *_), view, *_ = data
    by_length = (sorted(t.segments, key=lambda s: s.key.begin - s.end) for t in view.trajectories.values())
    segments = sorted(s for own in by_length for s in own[:_MOST_SEGMENTS] if s.end > start and s.key.begin < end)
    step = Step(view, {segment.key: segment for segment in segments}, end)
    linked = linked_sets(step, {segment.key: k for k, segment in enumerate(segments)}, {}, start)
    if not (chosen := [segments[k] for k in max((members for members, _ in linked), key=len, default=())]):
        return Score(*data.score(0.0, 0))
    union = side_by_side([single_component(segment, start, end) for segment in chosen])
    try:
        graph = hypothesis_graph_of(view, union, [(segment.key,) for segment in chosen], end, calibrates=True)
        shapes = shapes_of(graph, graph.start(union), step.seed)
        coarse = coarsen(graph, shapes.poses)

        def optimize(starts: Array, values: Array | None = None) -> Optima:
            return coarse.search(starts, values, SEARCH.full_guesses)

        known = _as_start(guess, union)
        best = None if known is None else coarse.resume(graph.start(known)[None], graph.values_of())
        if best is None or from_scratch:
            found = optimize(shapes.starts(search_from_scratch(shapes, view.configuration.candidates)))
            best = distinct(found if best is None else concatenate_optima(best, found), 1)
        if is_thorough:
            near = near_best(step, graph, replace(best, poses=coarse.whole(best)[0]))
            best = distinct(concatenate_optima(best, optimize(near, best.values[0])), 1)
    except Undetermined:
        return Score(*data.score(0.0, 0))
    density, thinned = _evidence(coarse, best)
    density, count = data.score(density, sum(len(s.value) for s in graph.window.problem.scalars))
    return Score(density, min(count, thinned), split_poses(graph.window, coarse.whole(best)[0][0], None))


def _as_start(guess: Paths, union: Component) -> Component | None:
    """Return the guessed poses at the keyframes of ``union``, or None unless the guess has all its robots."""
    sequences = {}
    for key, own in union.sequences.items():
        parts = [path for other, path in sorted(guess.items()) if other.robot == key.robot]
        if not parts:
            return None
        known = np.concatenate([np.arange(path.first, path.last + 1) for path in parts])
        rows = np.searchsorted(known, np.arange(own.first, own.last + 1)).clip(max=len(known) - 1)
        sequences[key] = PoseSequence(own.first, np.concatenate([path.poses for path in parts])[rows])
    return Component(sequences)


def _evidence(coarse: CoarseGraph, best: Optima) -> tuple[float, int]:
    """Return the log evidence of an optimum for each range of its graph, and their number.

    The mass leaves out the normalization of the factors, which is the same for all poses but not for all repairs.
    """
    graph, sigma = coarse.graph, np.concatenate([np.zeros(0), *(s.sigma for s in coarse.graph.window.problem.scalars)])
    informations = (
        np.linalg.slogdet(graph.window.problem.odometry[3])[1].sum() + len(graph.soft) * np.log(graph.pi).sum()
    )
    if graph.calibration is not None:
        informations += np.linalg.slogdet(graph.calibration.information)[1]
    return float(best.mass[0] + informations / 2 - np.log(sqrt(tau) * sigma).sum()) / max(len(sigma), 1), len(sigma)


def _track(data: _Data, paths: Paths) -> Fit:
    end, view = data.excerpt.end, data.view
    first = Component({key: PoseSequence(path.first, path.poses[:1]) for key, path in paths.items()})
    configuration, keys, loaded = view.given, first.segments, load_into_core(view, first)
    # The levels grade the fit, so they must refer to the configured noise and not to that of an odometry model.
    circumstances = judge_sensors(view, end)._replace(with_covariance=frozenset(key.robot for key in keys))
    if all(each.core.uses_gyro(end) for each in view.segments if not each.key.beacon):
        circumstances = circumstances._replace(shows_turns=False)  # Skidding would differ only in its wide priors.
    model = build_model(configuration, keys, circumstances, {}, statistics=_STATISTICS)
    poses = np.concatenate([first.sequences[key].poses[0] for key in keys])
    covariance = np.diag(np.tile(TUNING.start_sigmas, len(keys)) ** 2)
    tracker = _core.Tracker(model.core, loaded, model.roles, poses, covariance, first.start)
    run, rows = tracker.score(loaded, end)
    if len(rows) < TUNING.least_ranges:
        return Fit(*data.score(0.0, 0), paths)
    a, b, densities, is_clear, levels = np.array(rows).T
    names = np.array([key.robot for key in keys])[np.array([a, b], int)]
    own = {str(name): (names == name).any(axis=0) for name in np.unique(names)}
    own = {name: mask for name, mask in own.items() if mask.sum() >= TUNING.least_ranges}
    noise = Noise(*run.noise()[KINDS.index(_RANGE)])
    slow, white = sqrt(noise.slow), sqrt(noise.white * noise.stated)
    scatter = np.fmin(white, data.scatter * configuration.ranging.scale)
    shortfall = -log(sqrt(tau * e) * max(scatter, TUNING.usual_scatter_m)) - densities.mean()
    grade = max(
        sum(shortfall > limit for limit in TUNING.shortfalls),
        sum(levels.mean() > limit for limit in (TUNING.strained_level, TUNING.sound_level, TUNING.misfit_level)),
        sum(slow > limit * max(white / TUNING.slow_errors_m[0], 1) for limit in TUNING.slow_errors_m),
    )
    (known, values, _), parameters = run.parameters(), tuple(model.priors)
    clear, by_name = ({name: float(x[mask].mean()) for name, mask in own.items()} for x in (is_clear, densities))
    calibration = {parameters[k]: value for k, value in zip(known, values.tolist(), strict=True)}
    return Fit(*data.score(float(densities.mean()), len(rows)), paths, Grade(grade), clear, by_name, calibration)
