"""Bootstrap intervals over trials, and NEES bands."""

import numpy as np
import pytest

from dgorl.research.comparison.experiment import answers
from dgorl.research.comparison.experiment.claims import TrialRows
from dgorl.research.comparison.experiment.statistics import bootstrap, ratio, root_ratio
from dgorl.research.comparison.experiment.trials import Columns
from dgorl.tools.evaluation.metrics import nees_band


def test_bootstrap_intervals_resample_whole_trials() -> None:
    sums = np.array([[4.0, 1.0], [4.0, 1.0], [4.0, 1.0]])
    assert bootstrap(sums, root_ratio) == (2.0, 2.0)
    low, high = bootstrap(np.array([[0.0, 1.0], [1.0, 1.0]]), ratio)
    assert (low, high) == (0.0, 1.0)
    assert np.isnan(bootstrap(np.array([[0.0, 0.0]]), ratio)).all()
    generator = np.random.default_rng(1)
    covered = 0
    for k in range(100):
        low, high = bootstrap(np.column_stack([generator.normal(5, 1, 40), np.ones(40)]), ratio, draws=300, seed=k)
        covered += low <= 5 <= high
    assert 85 <= covered <= 99


def test_the_nees_band_detects_overconfidence() -> None:
    """Chi-squared samples fall into the band at its nominal rate, but not if the errors are doubled."""
    generator = np.random.default_rng(0)
    trials, robots, steps = 10, ("r1", "r2"), 400
    seed, robot, step = (a.ravel() for a in np.meshgrid(range(trials), robots, range(1, steps + 1), indexing="ij"))
    n = len(seed)
    columns: Columns = {
        "scenario": np.full(n, "paper", dtype=object), "initial": np.full(n, "known", dtype=object),
        "estimator": np.full(n, "dgorl", dtype=object), "robot": robot.astype(object), "seed": seed, "step": step,
        "nees_by_peer": generator.chisquare(3, (n, 1)),
    }  # fmt: skip
    assert answers.share_in_band(TrialRows(columns, "known")).mean() == pytest.approx(0.95, abs=0.02)
    columns["nees_by_peer"] *= 4
    assert answers.share_in_band(TrialRows(columns, "known")).mean() < 0.01
    assert nees_band(10)[0] < 3 < nees_band(10)[1]
