"""GTSAM's fixed-lag smoother as a baseline for teams with known initial poses.

The smoother gets the same window, thinned measurements and preintegrated odometry as DGORL. The factors, the
optimization and the marginals are GTSAM's. The incremental smoother is the default, because the batch smoother is
equally accurate and several times slower. For speed, both directions of a link are merged, poses leave the window in
blocks of 5 s, and the relinearization threshold is tuned for each sensor.
"""

import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

import numpy as np

from dgorl import _core
from dgorl.configuration import Configuration
from dgorl.errors import DgorlError, MissingExtraError, pip_install
from dgorl.estimate import Estimate, OptimizedGraph, PeerEstimate, Status
from dgorl.estimator.optimization.graph.propagation import Relative, relative_to
from dgorl.estimator.output.status import classify
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND, LATE
from dgorl.measurements import LARGEST, WORLD, Fix, Measurement
from dgorl.research.comparison.baselines.fixed_lag_factors import MeasurementFactors
from dgorl.research.comparison.baselines.fixed_lag_graph import KeyframeChain, SmootherInput
from dgorl.se2 import Array

COARSE, FINE = 1.0, 0.01
"""Relinearization thresholds for RSSI and for other sensors, in meters and radians.

They were the most accurate of 0.01, 0.1, 0.3 and 1 in simulation. RSSI errors are meters, so relinearizing rarely is as
accurate and cheaper.
"""

UNLIMITED_LAG_S = 1e12
"""The lag, in seconds, that stands for an unlimited window."""

ITERATIONS = 20
"""The largest number of Levenberg-Marquardt iterations in one update of the batch smoother."""


@dataclass(frozen=True, eq=False)
class SmootherState:
    """The robots' poses from GTSAM's smoother, predicted to ``stamp``. The last of ``members`` is the world frame.

    ``poses`` is (n, 3), and ``covariance`` (3n, 3n) is for right perturbations. ``missing`` gives the reason for each
    robot that is absent. ``ages`` is the time since each robot's last odometry, in seconds.
    """

    stamp: float
    members: tuple[str, ...]
    poses: Array
    covariance: Array
    missing: Mapping[str, str]
    ages: Mapping[str, float]


class FixedLagTeam:
    """Smooths the trajectories of all robots with GTSAM. Raises MissingExtraError if gtsam is not installed.

    ``rssi`` selects the type of RSSI factor; see ``fixed_lag_factors``. With ``incremental``, iSAM2 takes ``1 + steps``
    Gauss-Newton steps per update. Otherwise Levenberg-Marquardt runs on the whole window. ``relinearize`` is iSAM2's
    threshold, and its default depends on the sensors.

    Measurements must arrive in time order. One that is older than the last one of its link is ignored.
    """

    def __init__(
        self,
        configuration: Configuration | None = None,
        *,
        rssi: Literal["native", "callback"] = "native",
        incremental: bool = True,
        relinearize: float | None = None,
        steps: int = 0,
    ) -> None:
        try:
            import gtsam
        except ImportError as error:
            what = f"the estimator gtsam-fixed-lag needs gtsam: {pip_install('gtsam')}"
            raise MissingExtraError(what) from error
        self.configuration = configuration or Configuration()
        self.history = MeasurementStore(self.configuration)
        self.smoother_s = 0.0
        """CPU time spent in the smoother's updates, in seconds."""
        self.covariance_s = 0.0
        """CPU time spent on joint covariances, in seconds."""
        window = self.configuration.window
        lag = UNLIMITED_LAG_S if window == "all" else float(window)
        self._gtsam, self._incremental, self._steps = gtsam, incremental, steps
        self._lag, self._relinearize = lag, relinearize
        self._smoother: Any = None
        self._last_cleanup = -np.inf
        self._additions = SmootherInput(gtsam, self.history, lag)
        self._factors = MeasurementFactors(gtsam, self.history, frozenset({"rssi"} if rssi == "callback" else ()))

    def add(self, measurement: Measurement) -> None:
        """Add a measurement of any robot."""
        if isinstance(measurement, Fix):
            self.history.rejected["fix, which this estimator cannot use"] += 1
        else:
            self.history.add(measurement)

    def update(self, now: float) -> SmootherState:
        """Update the smoother, and return the newest poses with their joint covariance at time ``now``.

        Raises ValueError if ``now`` is not a valid time, and DgorlError if GTSAM fails.
        """
        if not abs(now) <= LARGEST:
            raise ValueError(f"now must be a time in seconds, got {now}")
        self.history.accept(now, checkpoint_due=True)
        additions = self._additions
        additions.clear()
        additions.grow(now)
        self._factors.add(additions, now)
        began = time.process_time()
        try:
            self._smooth(additions)
        except RuntimeError as error:
            cause = str(error).strip().partition("\n")[0]
            raise DgorlError(f"gtsam-fixed-lag: the smoother failed at {now:g} s: {cause}") from error
        self.smoother_s += time.process_time() - began
        self._forget(now)
        return self._state(now)

    def view(self, robot: str, state: SmootherState, now: float) -> Estimate:
        """Return the estimates of all peers in the body frame of ``robot``."""
        peers: dict[str, PeerEstimate] = {}
        relatives: dict[str, Relative] = {}
        if robot in state.members:
            poses = relative_to(state.poses, state.covariance, state.members.index(robot))
            relatives = dict(zip(state.members, poses, strict=True))
        names = sorted({*state.missing, *state.members[:-1]} - {robot})
        for peer in [*names, WORLD] if robot in relatives else names:
            age = state.ages.get(peer, 0.0)
            reason = state.missing.get(robot) or state.missing.get(peer)
            if reason is None and age > self.configuration.status.age:
                reason = f"no odometry from {peer} for {age:.0f} s"
            if reason is not None or peer not in relatives:
                reason = reason or f"no measurements from {robot}"
                peers[peer] = PeerEstimate(None, None, Status.ISOLATED, 0.0, age, reason)
                continue
            pose, covariance, tangent = relatives[peer]
            status, why = classify(robot, pose, covariance, self.configuration, is_world=peer == WORLD)
            peers[peer] = PeerEstimate(pose, covariance, status, 1.0, age, why.text, tangent_covariance=tangent)
        return Estimate(robot, now, peers, dict(self.history.rejected), lambda: _graph(robot, peers))

    def _forget(self, now: float) -> None:
        """Periodically discard the stored measurements that are no longer needed."""
        if now < self._last_cleanup + CHECKPOINT_INTERVAL:
            return
        self._last_cleanup = now
        oldest = min((c.last / KEYFRAMES_PER_SECOND for c in self._additions.chains.values()), default=np.inf)
        self.history.forget(np.floor(min(oldest, now - 3 * LATE) * KEYFRAMES_PER_SECOND) / KEYFRAMES_PER_SECOND)

    def _smooth(self, additions: SmootherInput) -> None:
        if not additions.chains:
            return
        if self._smoother is None:
            self._smoother = self._create_smoother()
        self._smoother.update(additions.factors, additions.values, additions.stamps)
        for _ in range(self._steps if self._incremental else 0):
            self._smoother.update()
        additions.expire()
        for chain in additions.chains.values():
            pose = self._smoother.calculateEstimatePose2(chain.keys[chain.last])
            chain.poses[chain.last] = np.array([pose.x(), pose.y(), pose.theta()])

    def _create_smoother(self) -> Any:
        if not self._incremental:
            return _batch(self._gtsam, self._lag)
        tables = self.history.tables
        coarse = {kind for kind, table in tables.items() if len(table)} == {"rssi"}
        return _incremental(self._gtsam, self._lag, self._relinearize or (COARSE if coarse else FINE))

    def _state(self, now: float) -> SmootherState:
        missing, ages, chains = {}, {}, list[KeyframeChain]()
        for robot, trajectory in sorted(self.history.trajectories.items()):
            segment = trajectory.at(now)
            chain = self._additions.chains.get(segment.key) if segment is not None else None
            if segment is None or segment.core.covered_until(now) == -np.inf:
                missing[robot] = f"no odometry from {robot} yet"
            elif chain is None:
                missing[robot] = f"{robot}: no initial pose is known, or its odometry stopped before the window"
            else:
                chains.append(chain)
            if segment is not None:
                ages[robot] = max(now - (segment.end - self.configuration.motion.lag), 0.0)
        members = (*(chain.key.robot for chain in chains), WORLD)
        poses, covariance = np.zeros((len(members), 3)), np.zeros((3 * len(members), 3 * len(members)))
        if chains:
            cores, newest = [chain.core for chain in chains], np.array([chain.poses[chain.last] for chain in chains])
            joint = self._covariance([chain.keys[chain.last] for chain in chains])
            poses[:-1], covariance[:-3, :-3] = _core.propagate(cores, now, self.history.view.motion, newest, joint)
        return SmootherState(now, members, poses, covariance, missing, ages)

    def _covariance(self, keys: list[int]) -> Array:
        """Return the joint covariance (3n, 3n) of the poses, for right perturbations."""
        began = time.process_time()
        smoother = self._smoother
        if self._incremental:
            marginals = smoother.getISAM2()
        else:
            marginals = self._gtsam.Marginals(smoother.getFactors(), smoother.calculateEstimate())
        joint: Array = np.array(marginals.jointMarginalCovariance(keys).fullMatrix())
        self.covariance_s += time.process_time() - began
        return np.asarray((joint + joint.T) / 2)


def _incremental(gtsam: Any, lag: float, relinearize: float) -> Any:
    parameters = gtsam.ISAM2Params()
    parameters.setRelinearizeThreshold(relinearize)
    parameters.relinearizeSkip = 1
    # Without this, the list of factors grows without limit.
    parameters.findUnusedFactorSlots = True
    return gtsam.IncrementalFixedLagSmoother(lag, parameters)


def _batch(gtsam: Any, lag: float) -> Any:
    parameters = gtsam.LevenbergMarquardtParams()
    parameters.setMaxIterations(ITERATIONS)
    parameters.setRelativeErrorTol(1e-9)
    return gtsam.BatchFixedLagSmoother(lag, parameters)


def _graph(robot: str, peers: Mapping[str, PeerEstimate]) -> OptimizedGraph:
    """Return a graph with poses only, because the smoother's factors are not exposed."""
    poses = {robot: np.zeros(3)} | {name: peer.pose for name, peer in peers.items() if peer.pose is not None}
    poses.pop(WORLD, None)
    return OptimizedGraph(dict(sorted(poses.items())), (), np.zeros((len(poses), len(poses))))
