"""A fresh search replaces a solution that the recent data contradict, and leaves a right one alone."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Range, Scenario, se2, simulate
from dgorl.estimator.expansion.verification import verify
from dgorl.estimator.optimization.graph.component import Component, PoseSequence, Step
from dgorl.estimator.pipeline.steps import verify as verify_step
from dgorl.estimator.store.store import MeasurementStore
from dgorl.replay import replay
from dgorl.tools.evaluation.records import collect

NOW = 35.0


def tracked_team():
    log = simulate(Scenario(robots=4, area=15.0, steps=74, sensors=("range",), odometry_noise=0.3, seed=1))
    ticks = replay(log, log.settings({}), initial="known", egos=["r1"])
    checkpoint = [ticks.checkpoint for _ in ticks][-1]
    assert checkpoint.stamp == NOW
    store = MeasurementStore(log.settings({}))
    store.extend(log.measurements)
    store.accept(NOW, checkpoint_due=True)
    (track,) = checkpoint.tracks
    component = Component(track.paths, covariance=track.graph_state(store.view)[1])
    return Step(store.view, {each.key: each for each in store.view.segments}, NOW), component


def test_a_right_solution_stands_and_a_misplaced_robot_is_found():
    step, right = tracked_team()
    assert verify(step, right, right.segments) is None

    key = right.segments[2]
    first, poses = right.sequences[key]
    moved = PoseSequence(first, se2.compose(np.array([5.0, -4.0, 1.0]), poses))
    found = verify(step, replace(right, sequences={**right.sequences, key: moved}), right.segments)
    assert found.displaced == {key}
    best, other = found.hypothesis_set.hypotheses[0].component, right.segments[0]
    new, true = (se2.between(c.sequences[other].poses[-1], c.sequences[key].poses[-1]) for c in (best, right))
    assert np.hypot(*(new - true)[:2]) < 1.0


@pytest.mark.long
@pytest.mark.parametrize(("initial", "nlos_bias"), [("known", 0.0), ("known", 2.0), ("unknown", 0.0)])
def test_a_search_calls_for_verifications_but_a_blocked_link_of_confirmed_robots_does_not(
    monkeypatch, initial, nlos_bias
):
    """Among racks, a wrong arrangement often fits the last seconds better, so blocked ranges must not be a doubt."""
    log = simulate(Scenario(robots=4, area=15.0, steps=380, sensors=("range",), odometry_noise=0.3, seed=3))
    blocked = [m for m in log.measurements if isinstance(m, Range) and 80 < m.stamp < 83 and m.peer == "r2"]
    changed = (replace(m, range=m.range + nlos_bias) if m in blocked else m for m in log.measurements)
    stamps = []
    monkeypatch.setattr(verify_step, "verify", lambda step, *_, **__: stamps.append(step.now))
    list(replay(replace(log, measurements=tuple(changed)), log.settings({"period": 5.0}), initial=initial, egos=["r1"]))
    assert (any(t <= 80 for t in stamps), any(t > 100 for t in stamps)) == (initial == "unknown", False)


def test_a_team_recovers_from_initial_poses_that_are_all_wrong():
    log = simulate(Scenario(robots=4, area=15.0, steps=200, sensors=("range",), odometry_noise=0.3, seed=1))
    starts = dict(zip(log.robots, (log.starts[robot] for robot in ("r2", "r3", "r4", "r1")), strict=True))
    ticks = replay(replace(log, starts=starts), log.settings({"period": 2.0}), initial="known", egos=["r1"])
    for record in collect(ticks, log.truth).between_robots():
        assert record.located[-5:].all()
        assert np.hypot(*(record.pose - record.truth)[-5:, :2].T).max() < 1.0


def test_a_solution_that_fails_its_verification_is_replaced(monkeypatch):
    """Each verification is shown a solution in which r3 is misplaced."""

    def of_a_wrong_solution(step, component, chosen, **options):
        key = component.segments[-1]
        first, poses = component.sequences[key]
        moved = PoseSequence(first, se2.compose(np.array([5.0, -4.0, 1.0]), poses))
        return verify(step, replace(component, sequences={**component.sequences, key: moved}), chosen, **options)

    monkeypatch.setattr(verify_step, "verify", of_a_wrong_solution)
    log = simulate(Scenario(robots=3, area=12.0, steps=52, sensors=("range", "bearing"), odometry_noise=0.3))
    ticks = replay(log, log.settings({"period": 1.0}), initial="unknown", egos=["r1"])
    assert "r3" in {key.robot for _ in ticks for key in ticks.checkpoint.displaced}
