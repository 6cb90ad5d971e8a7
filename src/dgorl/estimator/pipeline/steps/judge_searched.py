"""Reports whether the robots that no track has fit the hypotheses of the search."""

from collections.abc import Iterable

from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.integrity.life_cycle.robots import Evidence, Record, Robots, State
from dgorl.estimator.integrity.life_cycle.tuning import LIFE_CYCLE
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.times import CHECKPOINT_INTERVAL


def report_fit(robots: Robots, sets: Iterable[HypothesisSet], now: float) -> Robots:
    """Return the records after the search at ``now`` seconds, which has left the hypothesis ``sets``."""
    records = {key: each._replace(unfit_checkpoints=0) for key, each in robots.records.items()}
    for each in sets:
        accepted = {key for pair in each.accepted_pairs for key in pair}
        records |= {key: records[key].after(Evidence.FITS) for key in accepted & robots.excluded}
        # An idle set repeats its last result, which is no further evidence.
        records |= {key: robots[key] if each.is_idle else _count_misfit(robots[key], now) for key in each.unfit}
    numbers = {key: {"unfit_checkpoints": each.unfit_checkpoints} for key, each in records.items()}
    judged = robots.updated(records, numbers)
    # An excluded robot may be the one without which the others cannot be located.
    overdue = (key for key, since in judged.in_state(State.EXCLUDED).items() if now - since >= SEARCH.fit_window_s)
    return judged.after(Evidence.FITS, overdue, excluded_s=SEARCH.fit_window_s)


def _count_misfit(record: Record, now: float) -> Record:
    count = record.unfit_checkpoints + 1
    since = now - CHECKPOINT_INTERVAL
    record = record._replace(unfit_checkpoints=count).after(Evidence.UNFIT, since)
    return record.after(Evidence.UNFIT_LASTS, since) if count >= LIFE_CYCLE.exclusion_checkpoints else record


def select_blamed(robots: Robots, hypothesis_set: HypothesisSet) -> frozenset[SegmentKey]:
    """Return the segments that have repeatedly failed to fit the best hypothesis, while at least two others fit."""
    if len(hypothesis_set.segments - hypothesis_set.unfit) < 2:
        return frozenset()
    return frozenset(key for key in hypothesis_set.unfit if robots[key].unfit_checkpoints >= SEARCH.confirmations)
