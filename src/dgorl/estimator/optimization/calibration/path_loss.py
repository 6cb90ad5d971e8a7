"""Initialization of the path-loss model from beacons with known positions.

With a wrong reference power or exponent, the best poses lie far outside the beacons, where all distances are alike and
a local optimizer cannot correct the model. This module therefore estimates both parameters together with the robots'
positions, on a grid and without an initial guess.
"""

from collections.abc import Iterator

import numpy as np

from dgorl.estimator.optimization.calibration.tuning import CALIBRATION
from dgorl.estimator.sensors.models import ParameterEvidence
from dgorl.estimator.sensors.rssi import EXPONENT, LEAST_EXPONENT, REFERENCE_POWER
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array

REFERENCE_POWERS_DBM, EXPONENTS = np.arange(-85.0, -14.0, 2.0), np.arange(LEAST_EXPONENT, 5.01, 0.2)
"""The grid values of the RSSI at 1 m and of the path-loss exponent."""


def initial_path_loss(
    view: MeasurementView, configured: tuple[float, float], now: float, sigma_db: float
) -> ParameterEvidence | None:
    """Estimate the path-loss model from the RSSI between robots and beacons at known positions, or return None.

    The result is a Gaussian likelihood of the deviation from ``configured``, the configured RSSI at 1 m and exponent.
    RSSI is averaged over short intervals, and ``sigma_db`` is the standard deviation of such an average.
    """
    blocks = sorted(_blocks(view, now), key=lambda block: -block[0])[: CALIBRATION.max_path_loss_blocks]
    if not blocks:
        return None
    log_likelihood = np.sum([_log_likelihood(beacons, rssi, sigma_db) for _, beacons, rssi in blocks], axis=0)
    weight = np.exp((log_likelihood - log_likelihood.max()).ravel() / CALIBRATION.correlated_path_loss_blocks)
    grid = np.stack(np.meshgrid(REFERENCE_POWERS_DBM, EXPONENTS, indexing="ij"), axis=-1).reshape(-1, 2) - configured
    mean = weight @ grid / weight.sum()
    cell = np.diag([np.diff(REFERENCE_POWERS_DBM)[0], np.diff(EXPONENTS)[0]]) ** 2 / 12
    covariance = (grid - mean).T * weight @ (grid - mean) / weight.sum() + cell
    return ParameterEvidence((REFERENCE_POWER, EXPONENT), mean, np.linalg.inv(covariance), np.zeros(2))


def _blocks(view: MeasurementView, now: float) -> Iterator[tuple[int, Array, Array]]:
    """Yield the RSSI that each robot measured to surveyed beacons in each short time interval.

    Each item holds the interval's number, the positions (B, 2) of the beacons, and the mean RSSI (B,) of each.
    """
    surveyed = {name: position for name, position in view.configuration.beacons.items() if position is not None}
    if len(surveyed) < CALIBRATION.min_path_loss_beacons:
        return
    received: dict[tuple[int, str], dict[str, list[float]]] = {}
    for stamp, a, b, rssi, *_ in view.tables["rssi"].core.tuples(
        max(now - CALIBRATION.path_loss_lookback_s, view.horizon(now)), now
    ):
        robot, beacon = (b, a) if a in surveyed else (a, b)
        if beacon in surveyed and robot not in view.configuration.beacons:
            received.setdefault((int(stamp // CALIBRATION.path_loss_block_s), robot), {}).setdefault(beacon, []).append(
                rssi
            )
    for (block, _), values in sorted(received.items()):
        if len(values) >= CALIBRATION.min_path_loss_beacons:
            yield block, np.array([surveyed[name] for name in values]), np.array(list(map(np.mean, values.values())))


def _log_likelihood(beacons: Array, rssi: Array, sigma_db: float) -> Array:
    """Return the log likelihood of one robot's mean RSSI to beacons, for a grid of path-loss parameters.

    The robot's unknown position is integrated out.
    """
    margin = CALIBRATION.beacon_area_margin * max(float(np.ptp(beacons, axis=0).max()), 1.0)
    xs, ys = np.linspace(beacons.min(axis=0) - margin, beacons.max(axis=0) + margin, CALIBRATION.position_grid_cells).T
    squared = (xs[:, None, None] - beacons[:, 0]) ** 2 + (ys[:, None] - beacons[:, 1]) ** 2
    loss = 5.0 * np.log10(squared + (xs[1] - xs[0]) * (ys[1] - ys[0]) / 6).reshape(-1, len(rssi))
    powers = rssi + EXPONENTS[:, None, None] * loss  # the reference power that each beacon implies
    squares = len(rssi) * (powers.var(axis=2) + (powers.mean(axis=2) - REFERENCE_POWERS_DBM[:, None, None]) ** 2)
    cost = (squares - squares.min()) / (2 * sigma_db**2)
    return np.asarray(np.log(np.exp(-cost).sum(axis=2) + 1e-300))
