"""The white noise of measurements, from the differences between successive residuals of a hypothesis.

If the stated noise is too small, the optimizer absorbs part of the error and the robust kernel rejects the rest.
Neither has much effect on these differences, and nor has a wrong pose.
"""

from math import sqrt

import numpy as np

from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.calibration.tuning import CALIBRATION
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.sensors.models import Sensors
from dgorl.estimator.sensors.noise import Noise


def measure_scatter(window: Window, sensors: Sensors) -> dict[str, Noise]:
    """Return the noise of each kind of measurement that scatters more than stated, except RSSI.

    The window's initial poses must be its optimum, and ``sensors`` is what it was built with.
    """
    found = {}
    for number, s in enumerate(window.problem.scalars):
        link, applied = window.link_numbers(s), sensors.noise.get((s.kind,), 1.0)
        order = np.argsort(link, kind="stable")
        residual = native.measurement_residuals(window.problem, window.problem.initial, number)[0][order]
        squares = np.sort(np.diff(residual)[np.diff(link[order]) == 0] ** 2 / 2)
        if s.kind == "rssi" or len(squares) < CALIBRATION.min_scatter_differences:
            continue
        # Find the smallest set of at least a third of the squares for which the next one is an outlier.
        means, third = squares.cumsum() / np.arange(1, len(squares) + 1), len(squares) // 3
        last = third + int(
            np.argmax(np.append(squares[1:] > CALIBRATION.scatter_clip_rms**2 * means[:-1], True)[third:])
        )
        white = applied * float(means[last]) / CALIBRATION.clipped_variance_share
        if white > (1 + CALIBRATION.noise_confidence_sigmas * sqrt(3 / last)) ** 2:
            known = sensors.estimated_noise.get(s.kind)
            clutter = 0.0 if known is None else known.clutter
            found[s.kind] = Noise(white, 0.0, float(np.mean(s.sigma**2)) / applied, last, clutter)
    return found
