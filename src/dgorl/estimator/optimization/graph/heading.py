"""A test of whether a robot's heading is observable relative to the robots that it is optimized with.

If it is not, a known pose of that robot cannot tie the group to the world, because all other robots can rotate together
about a stationary one. Priors relative to the world would hold only tangents of that circle. Tangents at different
points would add up to heading information that was never measured.
"""

from dataclasses import replace

import numpy as np

from dgorl.errors import Undetermined
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.graph.window import assemble
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView


def has_unknown_heading(view: MeasurementView, component: Component, key: SegmentKey, limit: float) -> bool:
    """Return whether a robot is stationary until ``limit`` and its heading relative to a moving robot is unknown."""
    window = assemble(view, component, -np.inf, limit, None)
    newest = dict(zip(window.layout, window.newest.tolist(), strict=True))
    driver = next(filter(window.has_moved, window.layout), None)
    if driver is None or window.has_moved(key):
        return False
    problem = replace(window.problem, fixed=np.arange(len(window.owner)) == newest[driver])
    try:
        return bool(
            native.covariance(problem, problem.initial, np.array([newest[key]]))[2, 2]
            > GRAPH.unknown_heading_sigma_rad**2
        )
    except Undetermined:
        return True
