"""Global searches for one position from its ranges, and for the other positions that fit an anchor's ranges."""

from typing import NamedTuple

import numpy as np

from dgorl.estimator.optimization.problem import Indices
from dgorl.runtime.lazy_scipy import load_scipy
from dgorl.se2 import Array
from dgorl.tools.smoothing.survey.model import Prediction, State, robust_cost, slow_sigmas
from dgorl.tools.smoothing.survey.recording import Points, Recording
from dgorl.tools.smoothing.survey.tuning import SURVEY

_SEARCH_RANGES, _GRID_POINTS, _GRID_LEVELS = 150, 21, 3
"""These bound the work of a search. Each level's grid is five times as fine as the one before."""
_SEARCH_SIGMA_M = 0.1


class Spheres(NamedTuple):
    """K ranges to one point from known ``centers``, which lie ``rises`` above it."""

    centers: Points
    rises: Array
    radii: Array

    def take(self, rows: Indices) -> Spheres:
        """Return some of the ranges."""
        return Spheres(self.centers[rows], self.rises[rows], self.radii[rows])

    def thin(self) -> Spheres:
        """Return enough of the ranges for a search."""
        return self.take(np.arange(0, len(self.radii), len(self.radii) // _SEARCH_RANGES + 1))

    def cost(self, points: Points, sigma: float) -> Array:
        """Return the mean cost (P,) in nats of a range at each of some points (P,)."""
        distances = np.hypot(np.abs(points[:, None] - self.centers), self.rises)
        return np.asarray(robust_cost((self.radii - distances) / sigma).mean(axis=1))

    def search(self) -> complex:
        """Return the point that fits best, on ever finer grids around the center with the shortest range."""
        best, radius = self.centers[self.radii.argmin()], np.quantile(self.radii, 0.1)
        reach = radius + np.abs(self.centers - best)[self.radii <= radius].max() + 0.5
        for _ in range(_GRID_LEVELS):
            axis = np.linspace(-reach, reach, _GRID_POINTS)
            grid = (best + axis + 1j * axis[:, None]).ravel()
            best = grid[self.cost(grid, max(_SEARCH_SIGMA_M, reach / 10)).argmin()]
            reach /= 5
        return complex(best)


def reflect(points: Points | complex, across: Points) -> Points:
    """Return the mirror images of points across the line that fits some other points best."""
    center = across.mean()
    return np.asarray(center + np.conj(points - center) * np.exp(1j * np.angle(np.mean((across - center) ** 2))))


def find_ends(seen: Prediction, anchor: int) -> tuple[Indices, Indices]:
    """Return the positions in a prediction of an anchor's ranges, and which end of each is the other radio."""
    rows, own = np.nonzero(seen.ranges.radio == anchor)
    return rows, 1 - own


def find_spheres(seen: Prediction, anchor: int) -> Spheres:
    """Return the ranges of an anchor without their bias, around the positions of their other ends."""
    rows, other = find_ends(seen, anchor)
    rises = seen.z[rows, other] - seen.z[rows, 1 - other]
    return Spheres(seen.ends[rows, other], rises, seen.ranges.meters[rows] - seen.bias[rows])


class Optimum(NamedTuple):
    """A position (3,) of an anchor that fits its ranges locally, and its cost in nats."""

    position: Array
    cost: float


def find_optima(recording: Recording, state: State, seen: Prediction, anchor: int) -> list[Optimum]:
    """Return an anchor's optima from where it is, from across the path, and from across the path's height.

    All else is held. Each cell counts as one range, because the ranges in it share their error.
    """
    rows, _ = find_ends(seen, anchor)
    cells = state.cells[seen.rows[rows]]
    cells = np.where(cells < 0, -1 - np.arange(len(cells)), cells)
    order = np.lexsort((seen.error[rows], cells))
    _, first, counts = np.unique(cells[order], return_index=True, return_counts=True)
    chosen = order[first + counts // 3]  # A rather short range is the least likely to be blocked.
    centers, rises, radii = find_spheres(seen, anchor).take(chosen)
    index, offset = state.layout.coordinates[anchor], state.values[state.layout.offset[anchor]]
    x, y, z = state.values[index]
    sigmas = 1.5 * slow_sigmas(recording, state, seen.ranges.take(rows[chosen]))  # This includes the white noise.

    def find_residuals(at: Array) -> Array:
        distances = np.hypot(np.abs(complex(*at[:2]) - centers), rises + z - at[2])
        errors = (radii + offset - at[3] - distances) / sigmas
        priors = np.append((at[:3] - state.mean[index]) / state.sigma[index], at[3] / SURVEY.own_offset_m)
        return np.append(np.sign(errors) * np.sqrt(2.0 * robust_cost(errors)), priors)

    across = complex(reflect(complex(x, y), centers))
    starts = [(x, y, z), (across.real, across.imag, z), (x, y, z + 2.0 * rises.mean())]
    fits = (load_scipy("optimize").least_squares(find_residuals, [*start, 0.0], max_nfev=30) for start in starts)
    return [Optimum(fit.x[:3], float(fit.cost)) for fit in fits]
