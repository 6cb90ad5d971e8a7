"""A rejected measurement is left out of the graph, and no other one is."""

from dgorl import Configuration, Odometry, Range
from dgorl.estimator.expansion.guesses.candidate_graphs import side_by_side
from dgorl.estimator.optimization.graph.component import single_component
from dgorl.estimator.optimization.graph.stretches import RANGES
from dgorl.estimator.optimization.graph.window import assemble
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.store.store import MeasurementStore


def test_an_equal_range_on_another_link_is_kept():
    store = MeasurementStore(Configuration())
    store.extend(Odometry(robot, t / 2, t / 2 + 0.5, 0.1, 0.0) for robot in "abc" for t in range(4))
    store.extend([Range("a", "b", 1.0, 5.0), Range("a", "c", 1.0, 5.0)])
    store.accept(2.0, checkpoint_due=True)
    team = side_by_side([single_component(segment, 0.0, 2.0) for segment in store.view.segments])
    keys, _ = assemble(store.view, team, 0.0, 2.0, None).core.reported(RANGES)
    kept, _ = assemble(store.view.leaving_out(LeftOut(keys[:1])), team, 0.0, 2.0, None).core.reported(RANGES)
    assert len(keys) == 2
    assert kept.tolist() == keys[1:].tolist()
