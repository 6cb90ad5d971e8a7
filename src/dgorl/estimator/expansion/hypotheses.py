"""Hypothesis sets: the possible arrangements of robots that measure each other but are not localized yet."""

from collections.abc import Mapping
from dataclasses import dataclass, field

import numpy as np

from dgorl.estimate import ReasonCode
from dgorl.estimator.expansion.agreement import select_distinct
from dgorl.estimator.expansion.hypothesis_graph import Optima
from dgorl.estimator.expansion.own_calibration import with_own_calibration
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.graph.propagation import ConsiderCovariance
from dgorl.estimator.sensors.models import Calibration
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array


@dataclass(frozen=True)
class Hypothesis:
    """One possible arrangement of robots that are not localized yet: a local optimum of their factor graph.

    ``mass`` is its unnormalized log probability. ``component`` holds the whole trajectories. ``recent`` holds only
    their last seconds, with everything older marginalized into a prior, and the updates between checkpoints
    extend it. ``recent_mass`` is the log mass of ``recent`` at the last checkpoint, so that an update can
    reweight the hypothesis by the change in that mass.

    ``calibration`` is the hypothesis's own, if it has one. ``considered`` is the uncertainty that it adds to the poses.
    """

    component: Component
    mass: float
    probability: float
    recent: Component
    recent_mass: float
    calibration: Calibration | None = None
    considered: ConsiderCovariance | None = None

    def applied_to(self, view: MeasurementView) -> MeasurementView:
        """Return the view with the calibration of this hypothesis."""
        return with_own_calibration(view, self.calibration)


@dataclass(frozen=True)
class HypothesisSet:
    """The possible arrangements, best first, of components that measure each other but are not localized yet.

    They begin at the keyframe ``base``. ``groups`` lists the trajectory segments of each group. ``agreed`` holds the
    pairs of segments on whose relative pose all probable hypotheses agree, with the number of consecutive searches that
    agreed.
    """

    base: int
    groups: tuple[tuple[SegmentKey, ...], ...]
    hypotheses: tuple[Hypothesis, ...]
    agreed: Mapping[tuple[SegmentKey, SegmentKey], int] = field(default_factory=dict)
    motion: ReasonCode = ReasonCode.NONE
    """Why the poses are ambiguous, for example because no robot has moved or all have driven straight, or ``NONE``."""
    unfit: frozenset[SegmentKey] = frozenset()
    """The segments whose data the best hypothesis does not explain. They are not merged."""
    first_checkpoint: int = 0
    """The index of the checkpoint at which the set was formed."""
    needed: int = SEARCH.confirmations
    """The number of consecutive checkpoints at which a relative pose must be certain before it is accepted."""
    is_compact: bool = False
    """Whether the best hypothesis is narrow enough for a Gaussian approximation of all positions."""
    is_idle: bool = False
    """Whether the search was skipped because no robot has moved."""

    @property
    def segments(self) -> frozenset[SegmentKey]:
        """The trajectory segments that these hypotheses cover, which are the same in every hypothesis."""
        return frozenset(self.hypotheses[0].component.segments)

    @property
    def accepted_pairs(self) -> list[tuple[SegmentKey, SegmentKey]]:
        """The pairs of trajectory segments whose relative pose is accepted."""
        fit = self.segments - self.unfit
        return [
            pair
            for pair, checkpoints in sorted(self.agreed.items())
            if checkpoints >= self.needed and fit.issuperset(pair)
        ]


def distinct(optima: Optima, limit: int = SEARCH.max_hypotheses, margin: float = SEARCH.pruning_margin) -> Optima:
    """Return at most ``limit`` distinct optima, best first, whose log probability is within ``margin`` of the best."""
    return optima[_rank_distinct(optima, optima.mass, limit, margin)]


def select_new_optima(known: Optima, found: Optima, limit: int) -> Optima:
    """Return at most ``limit`` optima of ``found``, best first, that are new or improve on a ``known`` duplicate."""
    count = len(known.mass)
    merit = np.concatenate([known.mass + SEARCH.tie_margin, found.mass])
    everything = concatenate_optima(known, found)
    kept = _rank_distinct(everything, merit, len(merit), SEARCH.coarse_pruning_margin)
    return found[[b - count for b in kept if b >= count][:limit]]


def concatenate_optima(a: Optima, b: Optima) -> Optima:
    """Concatenate two sets of optima, with those of ``a`` first."""
    return a.with_fields(np.concatenate(pair) for pair in zip(a.fields, b.fields, strict=True))


def _rank_distinct(optima: Optima, merit: Array, limit: int, margin: float) -> list[int]:
    """Return the indices of the distinct optima, ordered by decreasing ``merit`` (B,)."""
    optima = optima.at_pivots()
    order = np.argsort(-merit, kind="stable")
    order = order[merit[order] >= merit.max() - margin]
    fixed = np.diag(np.diag(optima.covariance[0]) == 0.0)  # A fixed pose has no variance and is the same in all optima.
    return select_distinct(optima.relative, optima.covariance + fixed, order, limit)


def probabilities(mass: Array) -> Array:
    """Return the probabilities (B,) of hypotheses from their unnormalized log probabilities (B,)."""
    weight = np.exp(mass - mass.max())
    return np.asarray(weight / weight.sum())
