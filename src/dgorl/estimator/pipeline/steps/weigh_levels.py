"""Weighs the levels of flying robots during a search, and adopts distant ones that win."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from dgorl.errors import Undetermined
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.levels import FoundLevels, find_levels
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.expansion.vetoes import Veto, report_veto
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.pipeline.checkpoint import Checkpoint


def weigh_levels(sets: Sequence[HypothesisSet], step: Step) -> FoundLevels | None:
    """Weigh the levels of each set before it merges, and now and then while it does not."""
    if not step.view.heights or step.view.given.calibration is not True:
        return None
    is_turn = step.index % SEARCH.offset_checkpoints == 0
    for each in sets:
        if not each.accepted_pairs and (each.is_idle or not is_turn):
            continue
        with suppress(Undetermined, ValueError):  # The data show no level, or absurd values leave no valid graph.
            if found := find_levels(step, each.hypotheses[0].component, each.groups):
                report_veto(Veto.OTHER_LEVELS, each.segments, gain_nats=found.gain_nats)
                return found
    return None


def adopt_levels(checkpoint: Checkpoint, found: FoundLevels) -> Checkpoint:
    """Return the checkpoint with other levels, and without the verdicts of the search that rest on the old ones."""
    sets = tuple(replace(each, agreed={}) for each in checkpoint.hypothesis_sets)
    return replace(checkpoint, levels=found.levels, hypothesis_sets=sets)
