"""The smoothed pose of one piece relative to another at any times, with its covariance."""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import _core, se2
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.component import locate
from dgorl.estimator.optimization.graph.propagation import first_order, move_covariance, with_second_order
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.output.dead_reckoning import actual_twist
from dgorl.estimator.sensors.models import Parameter
from dgorl.estimator.sensors.range import RANGE_SCALE
from dgorl.estimator.store.segments import Segment
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array
from dgorl.tools.smoothing.batch import Solution
from dgorl.tools.smoothing.causal import WORLD_PIECE, Piece


class Samples(NamedTuple):
    """The poses (T, 3) and twists (T, 3) of a piece at the T updates from the one with the index ``start``.

    Each pose lies at the ``offsets`` (T, 3) from the keyframe with the index ``rows`` (T,) in the graph.
    """

    start: int
    rows: Indices
    offsets: Array
    poses: Array
    twists: Array
    stalled: NDArray[np.bool_]

    @property
    def stop(self) -> int:
        """The index after that of the last update."""
        return self.start + len(self.rows)

    def during(self, start: int, stop: int) -> Samples:
        """Return the samples of the updates from the index ``start`` to before ``stop``."""
        own = slice(start - self.start, stop - self.start)
        return Samples(start, self.rows[own], self.offsets[own], self.poses[own], self.twists[own], self.stalled[own])


class Pair(NamedTuple):
    """The samples of two pieces at the same T updates, with the peer's relative ``poses`` (T, 3).

    ``covariances`` and ``tangents`` (T, 3, 3) are as in ``Relative``.
    """

    peer: Piece
    ego_samples: Samples
    peer_samples: Samples
    poses: Array
    covariances: Array
    tangents: Array


class RelativePoses:
    """Evaluates a group's solution at the sorted times ``stamps`` (T,) in seconds."""

    def __init__(self, solution: Solution, stamps: Array) -> None:
        self._solution, self._view = solution, solution.graph.view
        segments, window = {segment.key: segment for segment in self._view.segments}, solution.fit.window
        self.samples = {piece: self._sample(piece, segments[piece.key], stamps) for piece in solution.graph.rows}
        if solution.builder.group.has_world:
            zeros = np.zeros((len(stamps), 3))
            self.samples[WORLD_PIECE] = Samples(
                0, np.full(len(stamps), window.world), zeros, zeros, zeros, zeros[:, 0] > 0
            )
        # Measurements are attached to the keyframe before them, which therefore absorbs part of the next step's noise.
        # A constant that is fitted to a random walk misses its start by a third of its variance.
        i, j, _, information = window.problem.robot_odometry
        is_measured = solution.graph.is_trusted[i] & solution.graph.is_trusted[j]
        self._step_noise = np.zeros((len(solution.fit.poses), 3, 3))
        self._step_noise[i[is_measured]] = _core.invert_3x3(information[is_measured]) / 3
        parameters: tuple[Parameter, ...] = ()
        self._moved = np.zeros((len(solution.fit.poses), 3, 0))
        """The derivative (N, 3, p) of every pose by the calibration parameters."""
        if (evidence := solution.find_evidence(np.arange(len(solution.fit.poses)))) is not None:
            parameters = evidence.parameters
            self._moved = evidence.moved.reshape(len(self._moved), 3, -1)
        self._columns = {parameter: k for k, parameter in enumerate(parameters)}
        self._parameter_covariance = self._view.sensors.calibration.covariance_of(parameters)

    def _sample(self, piece: Piece, segment: Segment, stamps: Array) -> Samples:
        start = int(np.searchsorted(stamps, max(piece.first / KEYFRAMES_PER_SECOND, piece.key.begin)))
        stop = min(
            np.searchsorted(stamps, (piece.last + 1) / KEYFRAMES_PER_SECOND),
            np.searchsorted(stamps, segment.end, "right"),
        )
        own, calibration = stamps[start:stop], self._view.sensors.calibration
        (offsets, twists), is_stalled = np.zeros((2, len(own), 3)), np.zeros(len(own), bool)
        for k, stamp in enumerate(() if piece.key.beacon else own.tolist()):
            offsets[k] = locate(segment, stamp)[1]
            twists[k], is_stalled[k] = actual_twist(segment, calibration, stamp, is_stalled=segment.is_stalled(stamp))
        rows = self._solution.graph.indices(piece, np.floor(own * KEYFRAMES_PER_SECOND).astype(np.int64))
        return Samples(start, rows, offsets, se2.compose(self._solution.fit.poses[rows], offsets), twists, is_stalled)

    def seen_from(self, ego: Piece) -> Iterator[Pair]:
        """Yield every other piece relative to ``ego``, at the updates that both cover."""
        own = self.samples[ego]
        spans = {peer: (max(own.start, each.start), min(own.stop, each.stop)) for peer, each in self.samples.items()}
        common = {
            peer: (own.during(*span), self.samples[peer].during(*span))
            for peer, span in spans.items()
            if span[0] < span[1] and peer.key.robot != ego.key.robot
        }
        if not common:
            return
        window, poses = self._solution.linear
        first = np.concatenate([a.rows for a, _ in common.values()])
        second = np.concatenate([(a if peer == WORLD_PIECE else b).rows for peer, (a, b) in common.items()])
        joint = native.graph(window.problem).pair_covariances(poses, first, second)
        for peer, (a, b) in common.items():
            own_joint, joint = joint[: len(a.rows)], joint[len(a.rows) :]
            yield self._pair(ego, peer, a, b, own_joint)

    def _pair(self, ego: Piece, peer: Piece, a: Samples, b: Samples, joint: Array) -> Pair:
        """Return a pair of samples with its covariances, given the ``joint`` one (T, 6, 6) of its keyframes."""
        relative = se2.between(a.poses, b.poses)
        back = se2.adjoint(se2.inverse(relative))
        by_ego = -back @ se2.adjoint(se2.inverse(a.offsets))
        by_peer = se2.adjoint(se2.inverse(b.offsets)) * (peer != WORLD_PIECE)
        jacobian = np.concatenate([by_ego, by_peer], axis=2)
        tangents = jacobian @ joint @ jacobian.swapaxes(1, 2)
        tangents += move_covariance(self._step_noise[a.rows], relative) + self._step_noise[b.rows]
        moved = by_ego @ self._moved[a.rows] + by_peer @ self._moved[b.rows]
        if (k := self._columns.get(Parameter("lag", (ego.key.robot,)))) is not None:
            moved[:, :, k] += np.einsum("tij,tj->ti", back, a.twists)
        if (k := self._columns.get(Parameter("lag", (peer.key.robot,)))) is not None:
            moved[:, :, k] -= b.twists
        if (k := self._columns.get(RANGE_SCALE)) is not None and not self._has_world_scale(peer):
            moved[:, :2, k] = -se2.inverse(relative)[:, :2]  # It stretches the team, and no residual shows that.
        weighted = np.tensordot(moved, self._parameter_covariance, 1)  # One large product beats many small ones.
        tangents += weighted @ moved.swapaxes(1, 2)
        tangents = (tangents + tangents.swapaxes(1, 2)) / 2
        return Pair(peer, a, b, relative, with_second_order(relative, first_order(relative, tangents)), tangents)

    def _has_world_scale(self, peer: Piece) -> bool:
        """Return whether surveyed beacons or fixes give the distance to ``peer``, and not only the ranges."""
        has_fixes = any(self._solution.builder.group.fixes.values())
        return self._solution.fit.window.surveyed >= 2 or (has_fixes and peer == WORLD_PIECE)
