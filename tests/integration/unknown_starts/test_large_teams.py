"""A team too large for one search is initialized by bounded searches, in any order of measurements."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pytest

from dgorl import Team
from dgorl.estimator.expansion import coarse_graph, expansion
from dgorl.estimator.expansion.guesses import candidate_graphs
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph, hypothesis_graph_of
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import Step, extend
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.measurements import known_at
from tests.support.teams import settings, simulated

pytestmark = pytest.mark.slow

ROBOTS, END = 26, 66.0


@pytest.fixture(scope="module")
def log():
    steps = int(2 * END) + 2
    return simulated(robots=ROBOTS, area=64.0, steps=steps, sensors=("range",), comm_range=25.0, seed=2)


def final_state(log, team, order=None):
    """Return the state at END, adding all measurements at once, or in ``order`` with an update per checkpoint."""
    stamps = [END] if order is None else np.arange(CHECKPOINT_INTERVAL + 1.0, END + 0.1, CHECKPOINT_INTERVAL)
    added_until = -1.0
    for now in stamps:
        for k in range(len(log.measurements)) if order is None else order:
            if added_until < known_at(log.measurements[k]) <= now:
                team.add(log.measurements[k])
        state, added_until = team.update(float(now)), now
    return state


class Run(NamedTuple):
    """A team that has processed the whole log, and the sizes of the searches that it made on the way."""

    team: Team
    state: TeamNow
    segments: list[tuple[int, int]]
    """The number of trajectory segments and of initial guesses in each optimization of hypotheses."""
    expanded: list
    """Each enumeration of candidate graphs."""
    search_sizes: list[tuple[int, int]]
    """The checkpoint index and the number of trajectory segments of each search."""


@pytest.fixture(scope="module")
def run(log):
    """Process all measurements at once, and record the size of every search."""
    segments, expanded, search_sizes = [], [], []
    optimize, graphs, expand = HypothesisGraph.optimize, candidate_graphs.BestGraphs, expansion.expand

    def counted(self, starts, *rest, **options):
        segments.append((len(self.keys), len(starts)))
        return optimize(self, starts, *rest, **options)

    def searched(unary, pairwise):
        expanded.append(graphs(unary, pairwise))
        return expanded[-1]

    def step(at, before, components, since, **options):
        search_sizes.append((at.index, sum(len(c.segments) for c in components)))
        return expand(at, before, components, since, **options)

    team = Team(settings(log))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(HypothesisGraph, "optimize", counted)
        patch.setattr(candidate_graphs, "BestGraphs", searched)
        patch.setattr(expansion, "expand", step)
        return Run(team, final_state(log, team), segments, expanded, search_sizes)


def test_searches_stay_bounded_and_merge_more_robots_than_one_of_them_holds(run):
    _, state, segments, expanded, search_sizes = run
    assert max(count for _, count in search_sizes) <= GRAPH.max_part_segments
    for index in {index for index, _ in search_sizes}:
        parts = [count for at, count in search_sizes if at == index]
        assert len(parts) < ROBOTS / 2
    # A merged component is optimized from a single initial guess.
    assert {starts for count, starts in segments if count > GRAPH.max_joint_segments} <= {1}
    assert (
        max(graphs.expanded for graphs in expanded)
        <= SEARCH.max_expansions + SEARCH.fallback_beam_width * GRAPH.max_part_segments
    )
    assert max(len(merged.members) for merged in state.merged) > GRAPH.max_part_segments


def test_a_large_team_estimate_does_not_depend_on_measurement_order(log, run):
    order = np.random.default_rng(1).permutation(len(log.measurements))
    one, other = run.state, final_state(log, Team(settings(log)), order)
    assert len(one.merged) == len(other.merged)
    for a, b in zip(one.merged, other.merged, strict=True):
        assert a.members == b.members
        first = min(a.members)
        for key, relative_pose in a.relative(first).items():
            np.testing.assert_array_equal(relative_pose.pose, b.relative(first)[key].pose)
            np.testing.assert_array_equal(relative_pose.covariance, b.relative(first)[key].covariance)


def test_a_large_component_starts_from_its_coarse_optimum(run):
    """In the same frame, the coarse optimum fits much better than poses propagated by odometry alone."""
    team = run.team
    component = max(team._cache.checkpoint(40.0).components, key=lambda c: len(c.segments))
    assert len(component.segments) > GRAPH.max_joint_segments
    segments = {t.key: t for t in team.history.view.segments}
    firsts = {key: path._replace(poses=path.poses[:1]) for key, path in component.sequences.items()}
    grown = extend(replace(component, sequences=firsts), segments, 45.0)
    moved = coarse_graph.smooth(Step(team.history.view, segments, 45.0), grown)
    assert moved.sequences.keys() == grown.sequences.keys()
    assert all(moved.sequences[key].first == grown.sequences[key].first for key in grown.segments)
    graph = hypothesis_graph_of(team.history.view, grown, [grown.segments], 45.0)
    starts = np.stack([graph.start(grown), graph.start(moved)])
    (before, after), (least,) = map(graph.graph.cost, starts), graph.optimize(starts[1:], iterations=100).cost
    assert after - least < 0.75 * (before - least)
