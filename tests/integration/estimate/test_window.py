"""At common linearization points, a window with its prior takes the same Gauss–Newton step as the full problem."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import PeerEstimate
from dgorl.configuration import Configuration, merge
from dgorl.estimator import updates
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.growth import grow
from dgorl.estimator.optimization.graph.marginalization import marginalize
from dgorl.estimator.optimization.graph.window import assemble
from dgorl.estimator.store.store import MeasurementStore
from dgorl.measurements import WORLD, RelativePose
from dgorl.replay import replay
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.support.teams import all_measurements, settings, simulated


def measurements(world: bool):
    """Return a log and its measurements. Without ``world``, the initial poses are relative to the first robot."""
    log = simulated(sensors=("rssi", "range", "bearing"), steps=40, nlos=0.1)
    inputs = all_measurements(log)
    if not world:
        starts = [m for m in inputs if isinstance(m, RelativePose)]
        inputs = [m for m in inputs if m not in starts]
        inputs += [RelativePose("r1", m.robot, 0.0, 1.0, 2.0, 0.3, m.covariance, prior=True) for m in starts[1:]]
    return log, inputs


@pytest.mark.parametrize("kernel", ["none", "huber", "cauchy_negative"])
@pytest.mark.parametrize("world", [True, False])
def test_gauss_newton_step_of_the_window_equals_that_of_the_full_problem(world, kernel):
    log, inputs = measurements(world)
    store = MeasurementStore(settings(log, ranging={"kernel": kernel}, radio={"kernel": kernel}))
    for measurement in inputs:
        store.add(measurement)
    now, boundary = 20.0, 10.0
    store.accept(now, checkpoint_due=True)
    component = next(c for c in grow(store.view, (), -np.inf, now) if len(c.sequences) > 1)
    pin = int(2 * boundary)
    full = assemble(store.view, component, -np.inf, now, pin)
    assert component.has_world == world
    # Linearize away from the optimum, so that the gradients are not zero.
    poses = full.problem.initial + np.where(full.problem.fixed[:, None], 0.0, 0.05)
    marginalized = marginalize(full, component.priors, poses, pin)
    assert (marginalized.priors[0].reference.robot == WORLD) == world
    window = assemble(store.view, marginalized, boundary, now, pin)
    expected = native.graph(full.problem).gauss_newton_step(poses)
    result = native.graph(window.problem).gauss_newton_step(window.problem.initial)
    assert np.abs(expected).max() > 1e-3
    for key, (offset, first, count) in window.layout.items():
        full_offset = full.index(key, first)
        np.testing.assert_array_equal(
            window.problem.initial[offset : offset + count], poses[full_offset : full_offset + count]
        )
        np.testing.assert_allclose(
            result[offset : offset + count], expected[full_offset : full_offset + count], atol=1e-9
        )


@pytest.mark.slow
def test_updates_are_close_to_optimizing_the_whole_checkpoint_window(monkeypatch: pytest.MonkeyPatch) -> None:
    """An update that optimizes replaces all but the last 10 s by a prior, which costs almost no accuracy.

    That prior is the tracker's state and no marginal of the graph, so the difference is judged by the uncertainty.
    """
    log = simulate(Scenario(robots=4, steps=140, sensors=("range",), seed=4))
    configuration = merge(Configuration(optimize="every_update"), log.configuration, "the log")

    def peers() -> list[PeerEstimate]:
        ticks = list(replay(log, configuration, initial="known", egos=["r1"]))[80:]
        return [tick.estimates["r1"][peer] for tick in ticks for peer in ("r2", "r3", "r4")]

    short = peers()
    monkeypatch.setattr(updates, "TRACKING", replace(updates.TRACKING, graph_update_s=1e6))
    offsets = [(a.pose - b.pose)[:2] for a, b in zip(short, peers(), strict=True)]
    variance = np.mean([np.trace(peer.covariance[:2, :2]) for peer in short])
    assert 0.0 < np.sqrt(np.mean(np.sum(np.square(offsets), axis=1)) / variance) < 0.2
