"""The sensitivity of all poses to the calibration equals that of the core's direct method."""

from __future__ import annotations

import numpy as np

from dgorl import _core
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import DensePrior, Problem
from dgorl.smoothing.sensitivity import pose_sensitivities


def test_sensitivities_equal_the_cores_response():
    random, count = np.random.default_rng(0), 30
    steps = random.normal([0.3, 0.0, 0.0], 0.2, (count - 1, 3))
    poses = np.vstack([_core.chain(np.array([1.0, 2.0, 0.5]), steps), np.zeros(3)])
    index, information = np.arange(count), np.tile(400.0 * np.eye(3), (count - 1, 1, 1))
    problem = Problem(
        slots=np.append(index, -1),
        fixed=np.arange(count + 1) == count,
        initial=poses,
        odometry=(index[:-1], index[1:], steps + 0.01, information),
        priors=(DensePrior(count, index[:1], poses[:1], np.eye(3), np.zeros(3)),),
    )
    coupling = random.normal(size=(count + 1, 3, 4)) * [1e-3, 1.0, 1e4, 0.0]
    expected = native.response(problem, poses, coupling, np.arange(count + 1))[1].reshape(coupling.shape)
    np.testing.assert_allclose(pose_sensitivities(problem, poses, coupling, count), expected, rtol=1e-4, atol=1e-9)
