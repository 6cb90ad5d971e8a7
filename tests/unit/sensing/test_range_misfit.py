"""Two trajectories are aligned by the ranges between them, wherever their frames lie."""

import numpy as np
import pytest

from dgorl.se2 import Array
from dgorl.sensing.trajectory import range_misfit
from dgorl.sensing.witness import BEST_FIT_M

STEPS = np.arange(40)
A, B = (np.cumsum(0.4 * np.exp(1j * np.cumsum(0.3 * np.sin(rate * STEPS)))) for rate in (0.2, 0.33))


def rows(path: np.ndarray) -> Array:
    return np.column_stack([path.real, path.imag])


@pytest.mark.parametrize("heading", [0.0, 1.1, 2.9, 4.4])
def test_only_the_true_path_fits_despite_outliers(heading: float) -> None:
    distance = np.abs(A - B * np.exp(1j * heading) - (3 + 4j)) + 2.0 * np.isin(STEPS, (12, 30))
    assert range_misfit(rows(A), rows(B), distance) < 0.05
    assert range_misfit(rows(A.conj()), rows(B), distance) > 0.2


def test_the_height_of_a_stationary_peer_counts() -> None:
    distance, peer = np.hypot(np.abs(A - A[20] - 1.0), 3.0), np.zeros((40, 2))
    assert range_misfit(rows(A), peer, distance, 3.0) < BEST_FIT_M
    assert range_misfit(rows(A), peer, distance) > 0.05


def test_robots_that_do_not_move_fit_any_constant_range() -> None:
    assert range_misfit(np.zeros((12, 2)), np.zeros((12, 2)), np.full(12, 5.0)) == pytest.approx(0.0, abs=1e-3)
