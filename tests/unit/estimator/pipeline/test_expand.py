"""Which components a search has merged, and which hypothesis sets it has left open."""

from types import SimpleNamespace

from dgorl.estimator.optimization.graph.marginalization import excerpt
from dgorl.estimator.pipeline.steps.expand import _select_merged, _select_open
from tests.support.checkpoints import hypotheses_about, tracked_team


def components_of(*groups):
    checkpoint, _, keys = tracked_team(4)
    return [excerpt(checkpoint.tracks[0].without_world().component, [keys[k] for k in group]) for group in groups]


def test_only_a_new_component_of_several_robots_is_merged():
    old, single, new = components_of([0, 1], [2], [2, 3])
    (found,) = _select_merged(SimpleNamespace(components=[old, new, single]), [old, *components_of([2], [3])])
    assert found is new


def test_a_hypothesis_set_is_open_until_one_component_has_all_of_its_robots():
    checkpoint, _, keys = tracked_team(4)
    merged, apart = (hypotheses_about(checkpoint.tracks[0], pair) for pair in (keys[:2], keys[2:]))
    found = SimpleNamespace(components=components_of([0, 1], [2], [3]), hypothesis_sets=[merged, apart])
    assert [each.segments for each in _select_open(found, found.components)] == [apart.segments]
