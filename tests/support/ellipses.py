"""Covariances with a long axis in a known direction, which show a rotation with the wrong sign."""

from math import cos, sin

import numpy as np


def ellipse(direction, along=0.5, across=0.1, heading=0.0):
    """Return a covariance (3, 3) with the σ ``along`` and ``across`` a ``direction``, in meters and radians."""
    axes = np.array([[cos(direction), -sin(direction), 0.0], [sin(direction), cos(direction), 0.0], [0.0, 0.0, 1.0]])
    return axes @ np.diag(np.square([along, across, heading])) @ axes.T
