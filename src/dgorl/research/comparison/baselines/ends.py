"""The sensor positions of measurements, for the baselines, which do not use the estimator's sliding window."""

from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization.residuals import NEAREST, distances, measures_distance, slopes
from dgorl.estimator.store.tables import Rows
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array


class Ends(NamedTuple):
    """The positions of the two sensors between which each of M measurements was taken.

    ``at_a`` and ``at_b`` (M, 3) are poses relative to each robot's keyframe. ``height`` (M,) is the height of the first
    sensor above the second in meters. ``sigma`` (M,) is the measurement's σ, including the uncertainty of that height.
    """

    at_a: Array
    at_b: Array
    height: Array
    sigma: Array


def antennas_of(view: MeasurementView, rows: Rows) -> tuple[Array, Array]:
    """Return the positions (M, 3) of the two antennas of each measurement, in meters in the robots' body frames."""
    own = [list(view.mounted(key.robot).values()) for key in view.numbers]
    most = max(map(len, own), default=1)
    positions = np.zeros((len(own) + 1, most + 1, 3))  # The last entries are for no segment, and for the origin.
    for row, antennas in zip(positions, own, strict=False):
        row[: len(antennas)] = antennas
    a, b = np.minimum(rows.antenna_a, most), np.minimum(rows.antenna_b, most)
    return positions[rows.segment_a, a], positions[rows.segment_b, b]


def ends_of(view: MeasurementView, kind: str, rows: Rows, until: float) -> Ends:
    """Return the end points of measurements: the antennas for distances, and the body frames for bearings.

    The heights are those that were measured up to ``until`` seconds.
    """
    at_a, at_b = np.array(rows.offset_a), np.array(rows.offset_b)
    height, variance = np.zeros((2, len(rows.stamp)))
    if not measures_distance(kind):
        return Ends(at_a, at_b, height, rows.sigma)
    if view.configuration.antennas or view.configuration.devices:
        a, b = antennas_of(view, rows)
        at_a[:, :2], at_b[:, :2] = se2.transform(at_a, a[:, :2]), se2.transform(at_b, b[:, :2])
        height += a[:, 2] - b[:, 2]
    for key, number in view.numbers.items():
        for segment, sign in ((rows.segment_a, 1.0), (rows.segment_b, -1.0)) if key.robot in view.heights else ():
            z, uncertainty = view.heights[key.robot].at(rows.stamp[segment == number], until)
            height[segment == number] += sign * z
            variance[segment == number] += uncertainty
    # An error in the height h changes the slant distance D by the factor h/D, which cannot exceed 1.
    path_loss = view.configuration.radio.rssi_at_1m_dbm, view.configuration.radio.path_loss_exponent
    distance = distances(kind, rows.value, path_loss)
    slope = slopes(kind, distance, path_loss) * np.minimum(np.abs(height) / np.maximum(distance, NEAREST), 1.0)
    return Ends(at_a, at_b, height, np.sqrt(rows.sigma**2 + slope**2 * variance))
