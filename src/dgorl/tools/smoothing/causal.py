"""Collects from the checkpoints of a replay which robots were localized together, at which poses, and their faults."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from math import ceil, floor, inf
from typing import NamedTuple

import numpy as np

from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.formation.connectivity import connected_sets
from dgorl.estimator.optimization.graph.component import PoseSequence
from dgorl.estimator.optimization.graph.propagation import HeightOffsets
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.models import Calibration, Parameter
from dgorl.estimator.sensors.odometry_faults import OdometryFaults
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.measurements import Fix
from dgorl.tools.smoothing.fixes import AcceptedFixes
from dgorl.tools.smoothing.tuning import SMOOTHING

BLOCK = int(CHECKPOINT_INTERVAL * KEYFRAMES_PER_SECOND)
"""The number of keyframes between two checkpoints."""


class Piece(NamedTuple):
    """The keyframes from ``first`` to ``last`` of a segment, during which its robot had no fault."""

    key: SegmentKey
    first: int
    last: int


WORLD_PIECE = Piece(WORLD_KEY, 0, 0)

Paths = Mapping[Piece, PoseSequence]
"""Poses on several pieces, in one frame."""

_Sequences = Mapping[SegmentKey, PoseSequence]


class Snapshot(NamedTuple):
    """The poses that the checkpoint at ``keyframe`` estimated together. ``has_world`` tells their frame."""

    keyframe: int
    paths: Paths
    has_world: bool


class Fault(NamedTuple):
    """A span in seconds in which a robot's data is not used, and the checkpoint that had recognized all of it."""

    start: float
    end: float
    recognized: float


@dataclass
class Group:
    """Pieces whose relative poses the replay accepted at some time, directly or through other pieces.

    ``accepted`` holds those poses. ``hypotheses`` holds the alternatives that the replay considered last.
    """

    pieces: tuple[Piece, ...]
    has_world: bool
    accepted: list[Snapshot] = field(default_factory=list)
    hypotheses: list[Snapshot] = field(default_factory=list)
    fixes: Mapping[SegmentKey, Sequence[Fix]] = field(default_factory=dict)


def clip(paths: Paths, first: int, last: int) -> dict[Piece, PoseSequence]:
    """Return the poses from the keyframe ``first`` to ``last``, without the pieces that have none."""
    return {piece: part for piece, sequence in paths.items() if (part := _clip(sequence, first, last)) is not None}


def _clip(sequence: PoseSequence, first: int, last: int) -> PoseSequence | None:
    first, last = max(first, sequence.first), min(last, sequence.last)
    if first > last:
        return None
    return PoseSequence(first, sequence.poses[first - sequence.first : last + 1 - sequence.first])


class CausalRun:
    """The record of a replay's checkpoints. It keeps a bounded amount of each, so its memory grows linearly."""

    def __init__(self) -> None:
        self.last = Checkpoint(-inf)
        self.calibrated = self.last
        """The newest checkpoint that had a component, and so the final calibration of the replay."""
        self.odometry_faults: OdometryFaults = {}
        self.unverified: dict[float, set[str]] = {}
        """The robots that were off, or restarted and not confirmed yet, by the time of each checkpoint that has any."""
        self._accepted: list[tuple[float, _Sequences]] = []
        self._hypotheses: list[tuple[float, _Sequences]] = []
        self._faults: dict[SegmentKey, list[Fault]] = {}
        self._inconsistent_since: dict[SegmentKey, float] = {}
        self._parameter_values: dict[Parameter, list[float]] = {}
        self._fixes = AcceptedFixes()
        self._linked: list[frozenset[SegmentKey]] = []

    def note(self, checkpoint: Checkpoint) -> None:
        """Record the checkpoint of an update, unless it is not newer than the last one."""
        if not checkpoint.stamp > self.last.stamp:
            return
        stamp, inconsistent = checkpoint.stamp, checkpoint.robots.inconsistent
        if checkpoint.displaced:
            self._forget(checkpoint.displaced, stamp - 2 * SEARCH.verification_window_s)
        self._fixes.note(checkpoint)
        if checkpoint.world.moved_by:
            self._accepted = _without_world(self._accepted)
            self._hypotheses = _without_world(self._hypotheses)
        found = [component.sequences for component in checkpoint.components]
        found += [each for hypothesis_set in checkpoint.hypothesis_sets for each in _agreed(hypothesis_set, stamp)]
        found = [{key: s for key, s in each.items() if key not in inconsistent} for each in found]
        if not all(any(each.keys() <= known for known in self._linked) for each in found):
            self._hypotheses += _hypotheses_of(self.last)
        self._accepted += [(stamp, each) for each in found if len(each) > 1]
        self._linked = [frozenset(each) for each in found]
        self._note_faults(checkpoint)
        if unverified := {key.robot for track in checkpoint.tracks for key in track.unverified}:
            self.unverified[stamp] = unverified
        self.last, self.odometry_faults = checkpoint, checkpoint.odometry_faults_after(self.odometry_faults)
        if checkpoint.components or not self.calibrated.components:
            self._note_calibration(checkpoint)

    def _note_calibration(self, checkpoint: Checkpoint) -> None:
        self.calibrated = checkpoint
        calibration = checkpoint.calibration
        for parameter, value in zip(calibration.parameters, calibration.values.tolist(), strict=True):
            self._parameter_values.setdefault(parameter, []).append(value)

    def find_typical_calibration(self) -> Calibration:
        """Return the final calibration, with each value replaced by the median of the later half of its estimates.

        The tracker lets the calibration change, so its final values may fit only the end of a long log. The earlier
        half is left out, because the estimates begin at the prior.
        """
        final = self.calibrated.calibration
        histories = (self._parameter_values[parameter] for parameter in final.parameters)
        medians = np.array([np.median(values[len(values) // 2 :]) for values in histories])
        # Earlier height offsets may be those of the team's mirror image.
        is_height = [parameter.name == HEIGHT_OFFSET for parameter in final.parameters]
        return final.with_values(final.parameters, np.where(is_height, final.values, medians))

    def find_height_offsets(self) -> HeightOffsets | None:
        """Return the height offsets of the largest component with which the replay has ended, if it has any."""
        largest = max(self.calibrated.tracks, key=lambda track: len(track.members), default=None)
        return None if largest is None else largest.height_offsets_in(largest.core.start())

    def _forget(self, keys: frozenset[SegmentKey], since: float) -> None:
        """Drop the poses and faults of segments from ``since`` seconds on, because that solution was wrong."""
        self._accepted = [
            (stamp, each if stamp < since else {key: s for key, s in each.items() if key not in keys})
            for stamp, each in self._accepted
        ]
        for key in keys:
            self._faults[key] = [fault for fault in self._faults.get(key, ()) if fault.recognized < since]
            self._inconsistent_since.pop(key, None)

    def _note_faults(self, checkpoint: Checkpoint) -> None:
        robots = checkpoint.robots
        since = self._inconsistent_since
        stamp = checkpoint.stamp
        for key, valid_from in robots.valid_from.items():
            if valid_from != self.last.robots.valid_from.get(key) and valid_from > -inf:
                start = min(valid_from, since.get(key, inf) - CHECKPOINT_INTERVAL)
                self._faults.setdefault(key, []).append(Fault(start, valid_from, stamp))
        for key in since.keys() - robots.inconsistent:
            start = since.pop(key)
            # A suspicion at a single checkpoint, which no relocalization followed, was a false alarm.
            if start < self.last.stamp and key not in robots.valid_from:
                self._faults.setdefault(key, []).append(Fault(start - CHECKPOINT_INTERVAL, self.last.stamp, stamp))
        since |= dict.fromkeys(robots.inconsistent - since.keys(), stamp)

    def faults(self) -> dict[SegmentKey, list[Fault]]:
        """Return the faults of each segment in time order, with margins. Those that are still open have no end."""
        found = {key: list(faults) for key, faults in self._faults.items()}
        for key, since in self._inconsistent_since.items():
            found.setdefault(key, []).append(Fault(since - CHECKPOINT_INTERVAL, inf, inf))
        margin = SMOOTHING.fault_margin_s
        return {
            key: sorted(Fault(start - margin, end + margin, recognized) for start, end, recognized in faults)
            for key, faults in found.items()
        }

    def groups(self, view: MeasurementView) -> list[Group]:
        """Return the groups of pieces, the longest first. ``view`` holds the measurements of the whole log."""
        pieces = _Pieces(view, self.faults())
        accepted = [each for each in map(pieces.snapshot, self._accepted) if len(each.paths) + each.has_world > 1]
        members = [[*each.paths, *[WORLD_PIECE] * each.has_world] for each in accepted]
        numbers = {piece: k for k, piece in enumerate(sorted({piece for each in members for piece in each}))}
        groups, group_of = list[Group](), dict[Piece, Group]()
        for linked in connected_sets((numbers[a], numbers[b]) for each in members for a, b in pairwise(each)):
            own = tuple(piece for piece, k in numbers.items() if k in linked and piece != WORLD_PIECE)
            has_world = len(own) < len(linked)
            groups.append(Group(own, has_world, fixes=self._fixes.select(view) if has_world else {}))
            group_of |= dict.fromkeys(own, groups[-1])
        for each in accepted:
            group_of[next(iter(each.paths))].accepted.append(each)
        for each in map(pieces.snapshot, [*self._hypotheses, *_hypotheses_of(self.last)]):
            for group in groups:
                if paths := {piece: s for piece, s in each.paths.items() if group_of.get(piece) is group}:
                    group.hypotheses.append(each._replace(paths=paths))
        groups = [group for group in groups if not all(piece.key.beacon for piece in group.pieces)]
        return sorted(groups, key=lambda group: sum(p.first - p.last for p in group.pieces if not p.key.beacon))


def _without_world(recorded: Iterable[tuple[float, _Sequences]]) -> list[tuple[float, _Sequences]]:
    return [(stamp, {key: poses for key, poses in each.items() if key != WORLD_KEY}) for stamp, each in recorded]


def _agreed(hypothesis_set: HypothesisSet, stamp: float) -> Iterator[_Sequences]:
    """Yield the recent poses of each set of segments on whose relative poses the hypotheses agree."""
    best = hypothesis_set.hypotheses[0].component
    keys, first = best.segments, int((stamp - SMOOTHING.tracking_window_s) * KEYFRAMES_PER_SECOND)
    pairs = (pair for pair in hypothesis_set.accepted_pairs if best.sequences.keys() >= set(pair))
    for linked in connected_sets((keys.index(a), keys.index(b)) for a, b in pairs if WORLD_KEY not in (a, b)):
        recent = {keys[k]: _clip(best.sequences[keys[k]], first, 2**62) for k in sorted(linked)}
        yield {key: PoseSequence(s.first, s.poses.copy()) for key, s in recent.items() if s is not None}


def _hypotheses_of(checkpoint: Checkpoint) -> list[tuple[float, _Sequences]]:
    return [(checkpoint.stamp, h.component.sequences) for each in checkpoint.hypothesis_sets for h in each.hypotheses]


class _Pieces:
    """Divides the segments of a whole log at their faults, and assigns the poses of checkpoints to these pieces."""

    def __init__(self, view: MeasurementView, faults: Mapping[SegmentKey, Sequence[Fault]]) -> None:
        self._pieces: dict[str, list[tuple[float, Piece]]] = {}
        """The pieces of each robot in time order, each with the time from which checkpoints describe it."""
        for key, core, *_ in view.segments:
            own = [fault for other, each in faults.items() if other.robot == key.robot for fault in each]
            overlapping = sorted(fault for fault in own if fault.start <= core.end and fault.end >= key.begin)
            self._pieces.setdefault(key.robot, []).extend(_split(Piece(key, core.first, core.last), overlapping))

    def snapshot(self, recorded: tuple[float, _Sequences]) -> Snapshot:
        """Return a checkpoint's poses on the pieces that its segments were on at that time."""
        (stamp, sequences), paths = recorded, dict[Piece, PoseSequence]()
        for key, sequence in sequences.items():
            for since, piece in reversed(self._pieces.get(key.robot, ())):
                is_meant = since <= stamp and piece.key.epoch == key.epoch and piece.key.begin <= key.begin
                if is_meant and piece.first <= sequence.last:
                    paths |= clip({piece: sequence}, piece.first, piece.last)
                    break
        return Snapshot(int(stamp * KEYFRAMES_PER_SECOND), paths, WORLD_KEY in sequences)


def _split(whole: Piece, faults: Iterable[Fault]) -> Iterator[tuple[float, Piece]]:
    """Yield the parts of a segment between its sorted faults, each with the time at which the one before was known."""
    first, since = whole.first, -inf
    for fault in faults:
        if (last := floor(fault.start * KEYFRAMES_PER_SECOND)) > first:
            yield since, Piece(whole.key, first, min(last, whole.last))
        if fault.end == inf:
            return
        first, since = max(first, ceil(fault.end * KEYFRAMES_PER_SECOND)), max(since, fault.recognized)
    if first < whole.last:
        yield since, Piece(whole.key, first, whole.last)
