"""Converts a group's solution to the peer estimates and optimized graphs that the updates of a replay have."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.configuration import StatusLimits
from dgorl.estimate import Edge, LinkState, OptimizedGraph, PeerEstimate, PeerHypothesis, ReasonCode, Status
from dgorl.estimator.expansion.hypotheses import probabilities
from dgorl.estimator.optimization.graph.propagation import Relative, first_order, with_second_order
from dgorl.estimator.optimization.residuals import reported, residuals, weights
from dgorl.estimator.output.beacons import without_heading
from dgorl.estimator.output.modes import find_modes, limit_to_uniform_heading
from dgorl.estimator.output.prediction import relative_velocity
from dgorl.estimator.output.reasons import Reason, because
from dgorl.estimator.output.status import classify
from dgorl.estimator.output.team_now import link_states
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME
from dgorl.tools.smoothing.ambiguity import Rival
from dgorl.tools.smoothing.batch import Solution
from dgorl.tools.smoothing.causal import WORLD_PIECE, Piece
from dgorl.tools.smoothing.graph import Mask
from dgorl.tools.smoothing.misfits import find_misfits
from dgorl.tools.smoothing.relative import Pair, RelativePoses, Samples


class _Rows(NamedTuple):
    """M measurements of one kind in time order: the indices of both robots' names, and the residuals as in ``Edge``."""

    kind: str
    stamp: Array
    columns: Array
    is_used: Mask


class GroupEstimates:
    """The estimates that the robots ``egos`` have of a group at the update times ``stamps`` (T,) in seconds."""

    def __init__(
        self, solution: Solution, rivals: Sequence[Sequence[Rival]], stamps: Array, egos: Sequence[str]
    ) -> None:
        self._configuration, self._stamps, self._rivals = solution.graph.view.configuration, stamps, rivals
        self._fit, self._is_trusted, self._is_misfit = solution.fit, solution.graph.is_trusted, find_misfits(solution)
        relative = RelativePoses(solution, stamps)
        self.samples = relative.samples
        self._pairs = {ego: list(relative.seen_from(ego)) for ego in self.samples if ego.key.robot in egos}

    def trajectories(self) -> dict[str, Array]:
        """Return each robot's rows (T, 4) of t, x, y and heading, without those that the measurements contradict."""
        parts: dict[str, list[Array]] = {}
        for piece, each in sorted(self.samples.items()):
            if piece != WORLD_PIECE and not piece.key.beacon:
                rows = np.column_stack([self._stamps[each.start : each.stop], each.poses])
                parts.setdefault(piece.key.robot, []).append(rows[~self._is_misfit[each.rows]])
        joined = {robot: np.concatenate(rows) for robot, rows in parts.items()}
        return {robot: rows[np.unique(rows[:, 0], return_index=True)[1]] for robot, rows in joined.items() if len(rows)}

    @property
    def limits(self) -> StatusLimits:
        """The uncertainty up to which a pose counts as tracked."""
        return self._configuration.status

    def beacons(self) -> dict[str, Array]:
        """Return the position (2,) of each beacon."""
        return {p.key.robot: s.poses[0, :2] for p, s in sorted(self.samples.items()) if p.key.beacon and len(s.rows)}

    def peers(self, ego: str, update: int, live: Mapping[str, PeerEstimate]) -> Iterator[tuple[str, PeerEstimate]]:
        """Yield the peers that this group holds for a robot at an update. Their heights come from ``live``."""
        for piece, pairs in self._pairs.items():
            if piece.key.robot == ego and self.samples[piece].start <= update < self.samples[piece].stop:
                for pair in pairs:
                    if pair.ego_samples.start <= update < pair.ego_samples.stop:
                        name, peer = pair.peer.key.robot, self._peer(piece, pair, update)
                        if name in live and live[name].z is not None:
                            peer = replace(peer, z=live[name].z, z_sigma=live[name].z_sigma)
                        yield name, without_heading(peer) if pair.peer.key.beacon else peer

    def motion_of(self, ego: str, update: int) -> tuple[tuple[float, ...], bool]:
        """Return the twist of a robot that has peers at an update, and whether it is stalled."""
        own = next(s for piece, s in self.samples.items() if piece.key.robot == ego and s.start <= update < s.stop)
        return tuple(own.twists[update - own.start].tolist()), bool(own.stalled[update - own.start])

    def _peer(self, ego: Piece, pair: Pair, update: int) -> PeerEstimate:
        k, own, other = update - pair.ego_samples.start, pair.ego_samples, pair.peer_samples
        seen = limit_to_uniform_heading(Relative(pair.poses[k], pair.covariances[k], pair.tangents[k]))
        modes = self._find_modes(ego, pair, update) if self._rivals else ()
        if self._is_misfit[own.rows[k]] or self._is_misfit[other.rows[k]]:
            robot = (pair.peer if self._is_misfit[other.rows[k]] else ego).key.robot
            status, reason, modes = Status.UNOBSERVABLE, because(ReasonCode.INCONSISTENT, robot=robot), ()
        elif modes:
            status, reason = Status.AMBIGUOUS, Reason(ReasonCode.SEVERAL_HYPOTHESES)
        else:
            status, reason = self._classify(ego, pair.peer, seen)
        return PeerEstimate(
            *(seen.pose, seen.covariance, status, modes[0].probability if modes else 1.0, 0.0, reason.text, "", modes),
            tangent_covariance=seen.tangent,
            velocity=relative_velocity(seen.pose, own.twists[k].tolist(), other.twists[k].tolist()),
            reason_code=reason.code,
            stalled=bool(other.stalled[k]),
        )

    def _classify(self, ego: Piece, peer: Piece, seen: Relative) -> tuple[Status, Reason]:
        is_world = peer == WORLD_PIECE
        status, reason = classify(ego.key.robot, seen.pose, seen.covariance, self._configuration, is_world=is_world)
        if peer.key.beacon and status is not Status.UNOBSERVABLE:
            return Status.POSITION, Reason(ReasonCode.BEACON)
        return status, reason

    def _find_modes(self, ego: Piece, pair: Pair, update: int) -> tuple[PeerHypothesis, ...]:
        """Return the candidate poses of a peer if rival solutions put it elsewhere. All share the best's covariance."""
        k, keyframe = update - pair.ego_samples.start, int(self._stamps[update] * KEYFRAMES_PER_SECOND // 1)
        poses, log_odds = [pair.poses[k]], [0.0]
        for rival in (rival for stretch in self._rivals for rival in stretch):
            ends = [
                _pose_in(rival, *end, keyframe, k) for end in ((ego, pair.ego_samples), (pair.peer, pair.peer_samples))
            ]
            if ends[0] is not None and ends[1] is not None:
                poses.append(se2.between(ends[0], ends[1]))
                log_odds.append(rival.log_odds)
        if len(poses) == 1:
            return ()
        if pair.peer.key.beacon:
            poses = [np.append(pose[:2], poses[0][2]) for pose in poses]
        key, tangent = pair.peer.key, pair.tangents[k]
        candidates = ({key: Relative(p, with_second_order(p, first_order(p, tangent)), tangent)} for p in poses)
        modes = find_modes(key, list(zip(probabilities(np.array(log_odds)).tolist(), candidates, strict=True)))
        return modes if len(modes) > 1 else ()

    def graph(self, ego: str, stamp: float, peers: Mapping[str, PeerEstimate]) -> OptimizedGraph:
        """Return the graph around a robot with these ``peers``, and the residuals of the 5 s up to ``stamp``."""
        names, since = self._fit.window.robots[0], stamp - TRACKING.edge_age_s
        readings, left_out, adjacency = [], [], np.zeros((len(names), len(names)))
        for kind, stamps, columns, is_used in self._rows:
            recent = slice(*np.searchsorted(stamps, [since, stamp], "right"))
            for at, (a, b, *values), used in zip(
                stamps[recent].tolist(), columns[recent].tolist(), is_used[recent], strict=True
            ):
                if used:
                    readings.append(Edge(names[int(a)], names[int(b)], kind, at, *values))
                    adjacency[[int(a), int(b)], [int(b), int(a)]] += 1
                else:
                    left_out.append((at, names[int(a)], names[int(b)], LinkState.NLOS))
        stamps, discarded = self._discarded
        left_out = sorted(left_out + discarded[slice(*np.searchsorted(stamps, [since, stamp], "right"))])
        poses = {ego: np.zeros(3)} | {name: peer.pose for name, peer in peers.items() if peer.pose is not None}
        edges = tuple({(edge.a, edge.b, edge.kind): edge for edge in readings}.values())
        links = link_states(readings, left_out)
        return OptimizedGraph(dict(sorted(poses.items())), edges, adjacency, tuple(readings), links, tuple(left_out))

    @cached_property
    def _rows(self) -> list[_Rows]:
        (window, poses, is_used), found = self._fit, []
        for s, stamps, used in zip(window.problem.scalars, window.stamps, is_used, strict=True):
            residual, robot = residuals(window.problem, s, poses), window.robots[1]
            values = robot[s.i], robot[s.j], residual, weights(residual, s.loss), reported(s.kind, residual * s.sigma)
            kept = self._is_trusted[s.i] & self._is_trusted[s.j]
            found.append(_Rows(s.kind, stamps[kept], np.array(values, float).T[kept], used[kept]))
        return found

    @cached_property
    def _discarded(self) -> tuple[Array, list[tuple[float, str, str, LinkState]]]:
        """The ranges that the link filter left out, in time order, and their timestamps."""
        window = self._fit.window
        assert window.core is not None
        robots = [key.robot for key in window.layout]
        rows = sorted(
            (stamp, robots[a], robots[b], LinkState.STALE if is_stale else LinkState.NLOS)
            for a, b, stamp, is_stale in window.core.discarded(list(BY_NAME).index("range"), -np.inf)
        )
        return np.array([row[0] for row in rows]), rows


def _pose_in(rival: Rival, piece: Piece, samples: Samples, keyframe: int, k: int) -> Array | None:
    """Return the pose (3,) of a piece's sample ``k`` according to a rival, or None if the rival does not cover it."""
    if piece == WORLD_PIECE:
        return np.zeros(3)
    sequence = rival.paths.get(piece)
    if sequence is None or not sequence.first <= keyframe <= sequence.last:
        return None
    return se2.compose(sequence.at(keyframe), samples.offsets[k])
