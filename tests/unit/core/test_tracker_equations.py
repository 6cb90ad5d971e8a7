"""One hypothesis of the tracker equals a dense filter written from docs/method/tracker.md, and is consistent."""

from itertools import combinations

import numpy as np
import pytest

from dgorl import Displacement, Range, _core, se2
from dgorl.estimator.optimization.graph.marginalization import relative_covariance
from dgorl.estimator.sensors.statistics import FilterStatistics
from dgorl.estimator.tracking.model import CoreParameter, CoreSource, Role
from dgorl.estimator.tracking.priors import Prior
from tests.support.tracker import component_of

DT = 0.25
KEYFRAMES = 20
NAMES = "abc"
PAIRS = list(combinations(range(3), 2))
STARTS = np.array([[0.0, 0.0, 0.0], [7.0, 1.0, 2.0], [3.0, 8.0, -1.0]])
REPORTED = np.array([se2.arc(twist, DT) for twist in ((0.9, 0, 0.4), (0.6, 0, -0.5), (0.3, 0, 0.3))])
START_VARIANCES = np.tile([0.05**2, 0.05**2, 0.02**2], 3)
Q = np.diag([0.005**2, 0.005**2, 0.004**2])
WHITE = 0.05**2
J = np.array([[0.0, -1.0], [1.0, 0.0]])
CURVATURES, SHIFT, ERRORS, OFFSETS = 9, 12, 13, 16
"""The first state of each block after the poses."""
VARIANCES = np.array([*START_VARIANCES, *[0.01**2] * 3, 0.1**2, *[0.04**2] * 3, *[0.03**2] * 3])
PERIOD = 2 * DT
"""Each link has two ranges at each keyframe, which the tracker averages."""
FADING = {ERRORS: np.exp(-PERIOD / 1.5), OFFSETS: np.exp(-PERIOD / 19.0)}


def rotation(angle):
    return np.cos(angle) * np.eye(2) + np.sin(angle) * J


def real_step(reported, curvature):
    turn = reported[2] - curvature * reported[0]
    length = np.sinc(turn / 2 / np.pi) / np.sinc(reported[2] / 2 / np.pi)
    return np.array([*length * rotation((turn - reported[2]) / 2) @ reported[:2], turn])


class DenseFilter:
    def __init__(self):
        self.x = np.pad(STARTS.ravel(), (0, 10))
        self.P = np.diag(VARIANCES)

    @property
    def poses(self):
        return self.x[:9].reshape(3, 3)

    def transform(self, F):
        self.P = F @ self.P @ F.T

    def remove_rigid_motion(self):
        N = np.zeros((19, 3))
        for k, arm in enumerate(self.poses[:, :2] - self.poses[:, :2].mean(axis=0)):
            N[3 * k : 3 * k + 3] = np.eye(3)
            N[3 * k : 3 * k + 2, 2] = J @ arm
        weighted = N.T * np.pad(np.tile([1.0, 1.0, 0.25], 3), (0, 10))
        self.transform(np.eye(19) - N @ np.linalg.solve(weighted @ N, weighted))

    def predict(self, k):
        rows = slice(3 * k, 3 * k + 3)
        step = real_step(REPORTED[k], self.x[CURVATURES + k])
        d = rotation(self.poses[k, 2]) @ step[:2]
        F = np.eye(19)
        F[rows, 3 * k + 2] = *J @ d, 1.0
        F[rows, CURVATURES + k] = -REPORTED[k, 0] * np.array([*J @ d / 2, 1.0])
        self.x[rows] += *d, step[2]
        G = se2.adjoint(np.array([0.0, 0.0, self.poses[k, 2]])) @ se2.adjoint(se2.inverse(step / 2))
        self.transform(F)
        self.P[rows, rows] += G @ Q @ G.T

    def age(self, state, kept):
        self.x[state] *= kept
        self.transform(np.diag(np.where(np.arange(19) == state, kept, 1.0)))
        self.P[state, state] += (1 - kept**2) * VARIANCES[state]

    def update(self, link, z, gap):
        """Return the innovation and its predicted σ."""
        a, b = PAIRS[link]
        difference = np.eye(19)[3 * b : 3 * b + 2] - np.eye(19)[3 * a : 3 * a + 2]
        D = np.linalg.norm(difference @ self.x)
        along = difference @ self.x / D
        across = J @ along @ difference
        H0 = along @ difference + np.eye(19)[[SHIFT, OFFSETS + link]].sum(axis=0)
        H = H0 + np.eye(19)[ERRORS + link]
        innovation = z - D - self.x[[SHIFT, OFFSETS + link, ERRORS + link]].sum()
        bend = (across @ self.P @ across) ** 2 / (2 * D**2)
        S = H @ self.P @ H + WHITE / 2 + bend
        heavy_tail = max((12 + innovation**2 / S) / 13 - 1, 0) * max(S - H0 @ self.P @ H0, WHITE / 2)
        shared_bend = (min(1 / np.tanh(gap / 3.0), 20) - 1) * bend
        gain = self.P @ H / (S + heavy_tail + shared_bend)
        self.x += gain * innovation
        self.P -= np.outer(gain, H @ self.P)
        return innovation, S**0.5

    def run(self, ranges):
        for step, values in enumerate(ranges):
            self.remove_rigid_motion()
            for k in 2 * [0, 1, 2]:
                self.predict(k)
            for link, z in enumerate(values):
                for first, kept in FADING.items():
                    self.age(first + link, kept)
                yield self.update(link, np.mean(z), PERIOD if step else np.inf)

    def tangent(self):
        to_body = np.zeros((9, 19))
        for k, heading in enumerate(self.poses[:, 2]):
            to_body[3 * k : 3 * k + 3, 3 * k : 3 * k + 3] = se2.adjoint(np.array([0.0, 0.0, -heading]))
        return to_body @ self.P @ to_body.T


def simulate(random):
    """Return the last true poses and all ranges of a team that follows the model."""
    x = random.normal(DenseFilter().x, VARIANCES**0.5)
    poses = x[:9].reshape(3, 3)
    ranges = []
    steps = np.array(list(map(real_step, REPORTED, x[CURVATURES:SHIFT], strict=True)))
    for _ in range(KEYFRAMES):
        for _ in range(2):
            poses = se2.compose(poses, random.normal(steps, Q.diagonal() ** 0.5))
        for first, kept in FADING.items():
            x[first : first + 3] = random.normal(kept * x[first : first + 3], ((1 - kept**2) * VARIANCES[first]) ** 0.5)
        distances = [np.linalg.norm(poses[a, :2] - poses[b, :2]) for a, b in PAIRS]
        ranges.append(random.normal(distances + x[ERRORS:OFFSETS] + x[OFFSETS:] + x[SHIFT], WHITE**0.5, (2, 3)).T)
    return poses, ranges


def start(ranges):
    """Return the core's tracker without branches and without estimation of noise, and its component."""
    noise = tuple(Q[np.triu_indices(3)].tolist())
    measurements = []
    for k in range(2 * len(ranges)):
        steps = zip(NAMES, REPORTED.tolist(), strict=True)
        measurements += (Displacement(name, k * DT, (k + 1) * DT, *step, noise) for name, step in steps)
    for k, values in enumerate(ranges, 1):
        for (a, b), (first, second) in zip(PAIRS, values.tolist(), strict=True):
            measurements.append(Range(NAMES[a], NAMES[b], k * PERIOD, first, WHITE**0.5))
            measurements.append(Range(NAMES[a], NAMES[b], k * PERIOD, second, WHITE**0.5))
    statistics = FilterStatistics(white_noise_samples=1e12, slow_error_samples=1e12)
    parameters = [CoreParameter(-1, -1, [Prior(each)]) for each in VARIANCES[CURVATURES:ERRORS]]
    source = CoreSource(3, -1, -1, True, False, 1.0, 1.0, *VARIANCES[[ERRORS, ERRORS, OFFSETS]])
    model = _core.TrackerModel(statistics, parameters, [source], [1.0], (-40.0, 3.0), True, (0, 0), (1.0, 0.15, 0.2))
    roles = [Role(False, [*[-1] * 4, k, *[-1] * 8], [-1], k) for k in range(3)]
    component = component_of(measurements)
    return _core.Tracker(model, component, roles, STARTS.ravel(), np.diag(START_VARIANCES), 0.0), component


def seen_from_first(poses, covariance):
    return relative_covariance(poses, covariance, 0, [1, 2])


@pytest.mark.parametrize("seed", range(3))
def test_the_core_equals_the_dense_filter(seed):
    _, ranges = simulate(np.random.default_rng(seed))
    ranges[10][1] += 0.4  # These ranges lie in the heavy tail.
    dense = DenseFilter()
    innovations = list(dense.run(ranges))
    tracker, component = start(ranges)
    run = tracker.run(component, KEYFRAMES * PERIOD)
    assert run.weights()[0] == [1.0]
    np.testing.assert_allclose(
        [row[4:6] for row in tracker.trace(component, KEYFRAMES * PERIOD)], innovations, atol=1e-5
    )
    poses, covariance = seen_from_first(*run.graph_state(component))
    dense_poses, dense_covariance = seen_from_first(dense.poses, dense.tangent())
    np.testing.assert_allclose(poses, dense_poses, atol=1e-5)
    np.testing.assert_allclose(covariance, dense_covariance, atol=1e-6)
    np.testing.assert_allclose(run.parameters()[1], dense.x[CURVATURES:ERRORS], atol=1e-5)


def test_errors_and_innovations_have_their_predicted_size():
    random = np.random.default_rng(0)
    squared_errors = []
    normalized = []
    for _ in range(150):
        truth, ranges = simulate(random)
        tracker, component = start(ranges)
        poses, covariance = seen_from_first(*tracker.run(component, KEYFRAMES * PERIOD).graph_state(component))
        error = se2.between(poses, se2.between(truth[0], truth[1:])).ravel()
        squared_errors.append(error @ np.linalg.solve(covariance, error))
        normalized += (row[4] / row[5] for row in tracker.trace(component, KEYFRAMES * PERIOD))
    assert np.mean(squared_errors) == pytest.approx(6.0, abs=4 * np.sqrt(12 / 150))
    assert np.var(normalized) == pytest.approx(1.0, abs=0.05)
