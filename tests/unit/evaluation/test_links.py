"""The residual statistics of links."""

from __future__ import annotations

import numpy as np
import pytest

from dgorl import Configuration
from dgorl.configuration import merge
from dgorl.estimate import Edge
from dgorl.evaluation.links import describe_outlier_links, links
from dgorl.evaluation.records import collect
from dgorl.replay import replay
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario


def edges(errors: np.ndarray, kind: str = "range", sigma: float = 0.1) -> list[Edge]:
    return [Edge("r1", "r2", kind, float(k), -e / sigma, 1.0, e) for k, e in enumerate(errors.tolist())]


def test_inliers_and_outliers_of_a_link_are_separated() -> None:
    rng = np.random.default_rng(0)
    errors = 0.05 + 0.1 * rng.normal(size=300)
    errors[::5] = 4.0 + 0.5 * rng.normal(size=60)
    # Duplicate measurements count once.
    (row,) = links([*edges(errors), *edges(errors)])
    assert (row["robot"], row["peer"], row["kind"], row["readings"]) == ("r1", "r2", "range", 300)
    assert row["unfit"] == pytest.approx(0.2, abs=0.01)
    assert row["unfit_error"] == pytest.approx(4.0, abs=0.3)
    assert row["error"] == pytest.approx(0.05, abs=0.03)
    assert row["sigma"] == pytest.approx(0.1, abs=0.02)
    (sentence,) = describe_outlier_links([row])
    assert sentence.startswith("20 % of the ranges between r1 and r2 are outliers: 4.")
    assert sentence.endswith("m too long")


def test_healthy_and_rarely_measured_links_are_not_reported() -> None:
    inliers = 0.1 * np.random.default_rng(1).normal(size=100)
    assert describe_outlier_links(links(edges(inliers))) == []
    assert describe_outlier_links(links(edges(np.full(10, 5.0)))) == []
    (row,) = links(edges(np.full(10, 5.0)))
    assert row["unfit"] == 1.0
    assert row["error"] is None


def test_link_statistics_match_the_simulated_errors() -> None:
    """NLOS makes 30 % of the ranges too long, so the reported error is positive."""
    log = simulate(Scenario(robots=3, steps=160, sensors=("range",), nlos=0.3, seed=3))
    configuration = merge(Configuration(), log.configuration, "the log")
    rows = links(collect(replay(log, configuration, initial="known", egos=["r1"]), log.truth).readings)
    assert len(rows) == 3
    # Each link has only about 30 outliers, so their medians are averaged.
    assert np.mean([row["unfit_error"] for row in rows]) > 1.0
    for row in rows:
        assert 0.15 < row["unfit"] < 0.4
        assert row["readings"] > 50
