"""Merges components into one factor graph once the hypotheses have confirmed their relative poses."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from dgorl import se2
from dgorl.errors import Undetermined
from dgorl.estimator.expansion.coarse_graph import smooth
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.optimization.graph.component import Component, Prior, Step, restrict, with_links
from dgorl.estimator.optimization.graph.marginalization import excerpt, optimize_and_marginalize
from dgorl.estimator.optimization.graph.merging import Alignment, align, merge_components
from dgorl.estimator.optimization.graph.stretches import leave_out_blocked
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView


@dataclass(frozen=True)
class Agreement:
    """A set of pose hypotheses, and the pairs of trajectory segments whose relative pose they have confirmed."""

    hypothesis_set: HypothesisSet
    pairs: Sequence[tuple[SegmentKey, SegmentKey]]

    @property
    def best(self) -> Component:
        """The robots' trajectories under the most probable hypothesis."""
        return self.hypothesis_set.hypotheses[0].component


def merge_accepted(
    step: Step, agreements: Sequence[Agreement], components: Sequence[Component]
) -> tuple[Component, MeasurementView]:
    """Merge components at the poses of their best hypotheses, then optimize the result and marginalize its past.

    A group that a hypothesis covers completely takes its trajectories from that hypothesis. A large group, of which a
    hypothesis covers only some robots, is moved rigidly. The returned store leaves out the blocked ranges. Raises
    Undetermined if the accepted pairs do not connect all groups.
    """
    parts, waiting, priors = list[Component](), list(components), list[Prior]()
    for agreement in agreements:
        best, groups = agreement.best, agreement.hypothesis_set.groups
        covered = [each for each in waiting if any(each.sequences.keys() == set(group) for group in groups)]
        keys = {key for each in covered for key in each.sequences}
        # A segment from before an odometry restart may have ended before the hypothesis begins.
        parts += [Component({k: s for k, s in best.sequences.items() if k in each.sequences}) for each in covered]
        priors += restrict(excerpt(best, keys), keys).priors
        waiting = [each for each in waiting if keys.isdisjoint(each.sequences)]
    parts = [part for part in (*parts, *waiting) if part.segments]
    part_of = {key: part for part in parts for key in part.segments}
    whole, *unconnected = merge_components(parts, (each for a in agreements for each in _alignments(a, part_of)))
    if unconnected:
        raise Undetermined("the accepted relative poses do not connect all components")

    whole = with_links(step, replace(whole, priors=(*priors, *whole.priors)))
    if (
        len(whole.segments) > GRAPH.max_joint_segments
    ):  # A large component needs fewer iterations from the optimum of its coarse graph.
        whole = smooth(step, whole)
    view = leave_out_blocked(
        agreements[0].hypothesis_set.hypotheses[0].applied_to(step.view),
        whole,
        whole.start,
        step.now,
        is_calibrated=agreements[0].hypothesis_set.hypotheses[0].calibration is not None,
    )
    found = optimize_and_marginalize(view, whole, whole.start, step.now, step.boundary)
    return found.component, step.view.leaving_out(view.sensors.left_out)


def _alignments(agreement: Agreement, part_of: Mapping[SegmentKey, Component]) -> Iterator[Alignment]:
    """Yield the transforms between components that give each confirmed pair its pose from the best hypothesis."""
    for pair in agreement.pairs:
        if set(pair) <= part_of.keys():
            T_best_a, T_best_b = (_frame_in(agreement.best, part_of[key], key) for key in pair)
            yield align(part_of[pair[0]], part_of[pair[1]], se2.between(T_best_a, T_best_b))


def _frame_in(best: Component, part: Component, key: SegmentKey) -> se2.Array:
    """Return the transform T_best_part (3,) from the frame of the robots ``part`` to that of the hypothesis ``best``.

    Both contain the trajectory segment ``key``, and the transform aligns its newest common pose.
    """
    ours, theirs = part.sequences[key], best.sequences[key]
    keyframe = min(ours.last, theirs.last)
    if keyframe < max(ours.first, theirs.first):
        raise Undetermined("the hypothesis and the component have no keyframe in common")
    return se2.compose(theirs.at(keyframe), se2.inverse(ours.at(keyframe)))
