"""The convergence of the distributed methods, as plotted by ``dgorl paper``."""

from pathlib import Path

import numpy as np
import pytest

from dgorl.research.comparison.experiment.results import FinishedTrials
from dgorl.research.comparison.experiment.rounds import (
    ROUNDS,
    Curve,
    GossipTeam,
    Setting,
    measure,
    measure_all,
    ring,
    settings,
)
from dgorl.research.comparison.figures.rounds import METHODS, plot_rounds
from tests.support.pictures import shows_color


@pytest.fixture(scope="module")
def curves() -> list[tuple[Setting, Curve]]:
    return [(setting, measure(setting)) for setting in settings(1) if setting.robots == 5]


@pytest.mark.slow
def test_a_ring_of_five_converges_within_the_target(curves: list[tuple[Setting, Curve]]) -> None:
    reached = {setting.way: (curve.reached(0.01), curve.reached(1e-4)) for setting, curve in curves}
    for method in ("gossip", "gbp"):
        near, exact = reached[method]
        assert near is not None
        assert exact is not None
        assert near[0] <= 5
        assert exact[0] <= 14
        assert 0 < exact[1] < 14 * 800
    near, exact = reached["consensus"]
    assert near is None or near[0] > 20
    assert exact is None
    for _, curve in curves:
        assert curve.gap[0] > 0.01
        assert (np.diff(curve.sent) > 0).all()


@pytest.mark.slow
def test_a_random_network_of_twenty_converges_within_twenty_rounds() -> None:
    near = measure(Setting(20, False, "gbp", 0)).reached(0.01)
    assert near is not None
    assert near[0] <= 20


def test_convergence_requires_the_gap_to_stay_small() -> None:
    curve = Curve((0.5, 0.005, 0.02, -0.001, 0.0), (0.0, 10.0, 20.0, 30.0, 40.0))
    assert curve.reached(0.01) == (3, 30.0)
    assert curve.reached(1.0) == (0, 0.0)
    assert Curve((0.5, 0.2), (0.0, 1.0)).reached(0.01) is None


def test_lossless_gossip_takes_as_many_rounds_as_the_diameter_of_the_ring() -> None:
    from dgorl.research.comparison.experiment import rounds

    log, links = rounds._simulate_network(Setting(5, True, "gossip", 0))
    window = rounds.uncertain_window(log, 0)
    sizes = rounds.bundle_sizes(log)
    team = GossipTeam(window.problem, rounds.owners(window, log.robots), links, sizes)
    assert (links == ring(5)).all()
    for expected_count in (3, 5):
        team.round(links)
        assert (team._held.sum(axis=1) == expected_count).all()
    assert (team.sent > sizes).all()


@pytest.mark.slow
def test_curves_are_cached_and_plotted(
    tmp_path: Path, curves: list[tuple[Setting, Curve]], monkeypatch: pytest.MonkeyPatch
) -> None:
    known = dict(curves)
    monkeypatch.setattr("dgorl.research.comparison.experiment.rounds.settings", lambda trials, seed: list(known))
    monkeypatch.setattr(
        "dgorl.research.comparison.experiment.rounds.on_processes",
        lambda run, requested, workers: [(s, known[s]) for s in requested],
    )
    cache = FinishedTrials(tmp_path / "parts")
    first = measure_all(cache, 1, 0, 1)
    # The second call uses the cache.
    known.update(dict.fromkeys(known, Curve((0.0,), (0.0,))))
    again = measure_all(cache, 1, 0, 1)
    assert [setting.way for setting, _ in again] == list(ROUNDS)
    for (_, curve), (_, kept) in zip(first, again, strict=True):
        np.testing.assert_array_equal(curve.gap, kept.gap)
    plot_rounds(again, tmp_path / "rounds.png")
    assert all(shows_color(tmp_path / "rounds.png", color) for _, color, _ in METHODS.values())
    assert (tmp_path / "rounds.pdf").exists()
