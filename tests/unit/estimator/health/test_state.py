"""The transitions of the health state machine."""

from __future__ import annotations

from types import SimpleNamespace

from dgorl import Configuration
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.following import Followed, conclude_tracking
from dgorl.estimator.graph.component import Step
from dgorl.estimator.health.state import Condition, Health, HealthState
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore

R1, R2 = SegmentKey("r1", 0, 0.0), SegmentKey("r2", 0, 0.0)
TEAM = {R1, R2}


def search(blamed=0, fits=False):
    """Return the result of a search that has blamed r2 at this many checkpoints."""
    misfits = SimpleNamespace(blamed={R2: blamed})
    return [SimpleNamespace(segments=frozenset(TEAM), misfits=misfits, accepted_pairs=[(R1, R2)] * fits)]


def test_a_suspicion_ends_when_the_links_fit_again():
    suspected = Health().after_tracking({R2: 8.0}, TEAM, 10.0)
    assert suspected.inconsistent == {R2}
    assert suspected.after_tracking({}, TEAM, 15.0) == Health()


def test_a_lasting_suspicion_relocalizes_the_robot_from_recent_data():
    health = Health().after_tracking({R2: 8.0}, TEAM, 10.0).after_tracking({R2: 8.0}, TEAM, 15.0)
    assert (health.valid_from, health.inconsistent) == ({R2: 10.0}, set())
    assert health.on_probation(15.0) == {R2}
    assert health.on_probation(10.0 + HEALTH.probation_s) == set()
    assert health.after_search([], TEAM, 80.0) == Health()


def test_a_robot_is_excluded_only_after_repeated_blame():
    assert Health().after_search(search(HEALTH.exclusion_checkpoints - 1), (), 20.0) == Health()
    assert Health().after_search(search(HEALTH.exclusion_checkpoints), (), 20.0).inconsistent == {R2}


def test_no_exclusion_is_final():
    excluded = Health({R2: Condition(HealthState.EXCLUDED, 15.0)})
    assert excluded.after_search(search(blamed=1), (), 25.0).valid_from == {R2: 20.0}
    assert not excluded.after_search(search(fits=True), (), 25.0).inconsistent
    assert not excluded.after_search([], (), 15.0 + HEALTH.lookback_s).inconsistent


def test_hypotheses_that_rest_on_data_from_before_a_fault_are_dropped():
    faulty, healthy = SegmentKey(False, "faulty", 0, 0.0), SegmentKey(False, "healthy", 0, 0.0)
    sets = tuple(SimpleNamespace(segments={key}) for key in (faulty, healthy))
    health = Health({faulty: Condition(HealthState.RELOCALIZING, 45.0)})
    step = Step(MeasurementStore(Configuration()).view, dict.fromkeys((faulty, healthy)), 50.0)
    concluded = conclude_tracking(
        Checkpoint(45.0, hypothesis_sets=sets, health=health), Followed([], [], []), None, step
    )
    assert concluded.hypothesis_sets == sets[1:]
