"""The initial guess of a group: the poses that the replay accepted, joined and extended to the ends of every piece.

The checkpoints are visited from the last to the first, so each pose comes from the latest one that estimated it. Where
none did, as before the initialization, the robots are tracked backward in time. Dead reckoning alone would drift so far
that the robust kernel ignores the measurements. A forward pass then completes the ends in the same way.
"""

from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress

import numpy as np

from dgorl import _core, se2
from dgorl.errors import Undetermined
from dgorl.estimator.optimization.graph.component import PoseSequence
from dgorl.estimator.store.segments import odometry
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array
from dgorl.tools.smoothing.causal import BLOCK, Paths, Piece, Snapshot, clip
from dgorl.tools.smoothing.graph import GraphBuilder, Mask, align
from dgorl.tools.smoothing.tuning import SMOOTHING


def find_initial_guess(view: MeasurementView, builder: GraphBuilder) -> Paths:
    """Return a pose for every keyframe of a group's pieces, in the world frame if the group is tied to it."""
    guess, waiting = _Guess(view, builder), list(builder.group.accepted)
    direction, stalled = -1, 0
    while stalled < 2 and not guess.is_complete:
        before, count = guess.count, len(waiting)
        waiting = guess.sweep(waiting, direction)
        direction, stalled = -direction, stalled + 1 if (guess.count, len(waiting)) == (before, count) else 0
    return guess.paths


class _Guess:
    """The poses that are known so far. They form one unbroken span of keyframes on each piece."""

    def __init__(self, view: MeasurementView, builder: GraphBuilder) -> None:
        self._view, self._builder, self._pieces = view, builder, builder.group.pieces
        self._segments = {segment.key: segment for segment in view.segments}
        self._poses = {piece: np.zeros((piece.last + 1 - piece.first, 3)) for piece in self._pieces}
        self._is_accepted = {piece: np.zeros(len(poses), bool) for piece, poses in self._poses.items()}
        self._spans: dict[Piece, tuple[int, int]] = {}

    @property
    def paths(self) -> Paths:
        """The known poses of each piece."""
        return {p: PoseSequence(a, self._poses[p][_rows(p, a, b)]) for p, (a, b) in sorted(self._spans.items())}

    @property
    def count(self) -> int:
        """The number of known poses."""
        return sum(last + 1 - first for first, last in self._spans.values())

    @property
    def is_complete(self) -> bool:
        """Whether all poses are known."""
        return self.count == sum(map(len, self._poses.values()))

    def sweep(self, snapshots: Iterable[Snapshot], direction: int) -> list[Snapshot]:
        """Pass over the log backward (−1) or forward (1), and return the snapshots that could not be joined yet."""
        by_block, waiting = defaultdict(list), []
        for snapshot in snapshots:
            by_block[snapshot.keyframe // BLOCK].append(snapshot)
        blocks = {block for p in self._pieces for block in range(p.first // BLOCK, p.last // BLOCK + 2)}
        for block in sorted(blocks | by_block.keys())[::direction]:
            waiting += [snapshot for snapshot in by_block[block] if not self._adopt(snapshot)]
            self._track((block + 2 * direction) * BLOCK, direction)
        return waiting

    def _adopt(self, snapshot: Snapshot) -> bool:
        """Take the poses of a snapshot wherever no other has set them, unless its frame is unknown so far."""
        T_guess_snapshot = self._find_frame(snapshot)
        if T_guess_snapshot is None:
            return False
        for piece, (first, poses) in snapshot.paths.items():
            moved = se2.compose(T_guess_snapshot, poses)
            if piece.key.beacon:
                if piece not in self._spans:
                    self._poses[piece][:], self._is_accepted[piece][:] = moved[0], True
                    self._spans[piece] = piece.first, piece.last
                continue
            last = first + len(poses) - 1
            if piece in self._spans:
                self._extend(piece, last if last < self._spans[piece][0] else first)
            rows = _rows(piece, first, last)
            is_new = ~self._is_accepted[piece][rows]
            self._poses[piece][rows][is_new], self._is_accepted[piece][rows] = moved[is_new], True
            known = self._spans.get(piece, (first, last))
            self._spans[piece] = min(first, known[0]), max(last, known[1])
        return True

    def _find_frame(self, snapshot: Snapshot) -> Array | None:
        if snapshot.has_world or not (self._spans or self._builder.group.has_world):
            return np.zeros(3)
        pairs = []
        for piece, known in self.paths.items():
            for common in clip(
                {piece: snapshot.paths[piece]} if piece in snapshot.paths else {}, *self._spans[piece]
            ).values():
                rows = slice(common.first - known.first, common.last + 1 - known.first)
                accepted = self._is_accepted[piece][_rows(piece, common.first, common.last)]
                lever = np.full(len(accepted), float(not piece.key.beacon))
                pairs.append((known.poses[rows], common.poses, lever, accepted))
        if not pairs:
            return None
        fixed, moving, levers, is_accepted = map(np.concatenate, zip(*pairs, strict=True))
        if not levers.any() and len(pairs) < 2:  # One beacon does not fix the rotation.
            return None
        used = is_accepted if (is_accepted & (levers > 0)).any() else slice(None)
        return align(fixed[used], moving[used], levers[used])

    def _extend(self, piece: Piece, keyframe: int) -> None:
        """Dead-reckon a piece from its known poses to a keyframe, unless that is known already."""
        (first, last), poses, segment = self._spans[piece], self._poses[piece], self._segments[piece.key]
        if keyframe > last:
            steps, _ = odometry([segment], [last], [keyframe])
            poses[_rows(piece, last, keyframe)] = _core.chain(poses[last - piece.first], steps)
        elif keyframe < first:
            steps = se2.inverse(odometry([segment], [keyframe], [first])[0][::-1])
            poses[_rows(piece, keyframe, first)] = _core.chain(poses[first - piece.first], steps)[::-1]
        self._spans[piece] = min(first, keyframe), max(last, keyframe)

    def _track(self, frontier: int, direction: int) -> None:
        """Extend the pieces that have known poses up to the keyframe ``frontier``, and optimize the new poses."""
        before = self.count
        for piece, (first, last) in self._spans.items():
            target = min(max(frontier, piece.first), piece.last)
            if target < first if direction < 0 else target > last:
                self._extend(piece, target)
        if self.count == before:
            return
        far = frontier - direction * int(SMOOTHING.tracking_window_s * KEYFRAMES_PER_SECOND + BLOCK)
        paths = clip(self.paths, min(frontier, far), max(frontier, far))
        if not paths:
            return
        graph = self._builder.build(self._view, paths, is_held=True)
        fixed: Mask = ~graph.is_trusted | (graph.window.problem.slots + graph.window.base == far)
        for piece, sequence in paths.items():
            fixed[graph.rows[piece]] |= self._is_accepted[piece][_rows(piece, sequence.first, sequence.last)]
        with suppress(Undetermined):  # The dead-reckoned poses then remain.
            for piece, sequence in graph.split(graph.holding(fixed).fit(is_rough=True).poses).items():
                self._poses[piece][_rows(piece, sequence.first, sequence.last)] = sequence.poses


def _rows(piece: Piece, first: int, last: int) -> slice:
    return slice(first - piece.first, last + 1 - piece.first)
