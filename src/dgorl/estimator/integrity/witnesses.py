"""Turns the tracker's tests of the fixes and the ranges into findings. The tracker renews them at every update."""

from collections.abc import Collection, Iterator, Set
from math import inf
from typing import NamedTuple

from dgorl.estimate import Witness
from dgorl.estimator.integrity.independence import follows_operator
from dgorl.estimator.integrity.record import PoseFinding, PoseRecord, PoseRecords, Stance
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.fix_tests import FixTests, LinkSupport, Source
from dgorl.estimator.tracking.track import Track

_UNMEASURED = LinkSupport()


class TrackerTests(NamedTuple):
    """What the tracker has found by ``now`` seconds."""

    now: float
    fixes: FixTests
    inconsistent: Set[SegmentKey]
    """The robots whose odometry the ranges contradict."""
    unverified: Set[SegmentKey]
    """The robots whose poses rest on a fix or on a restart alone."""


def hear_track(records: PoseRecords, track: Track) -> PoseRecords:
    """Return the records with the tracker's findings on all members of a track."""
    tests = TrackerTests(track.stamp, track.fix_tests, track.suspects, track.unverified)
    return records.updated({key: hear_tracker(records, key, tests) for key in track.component.segments})


def hear_tracker(records: PoseRecords, key: SegmentKey, tests: TrackerTests) -> PoseRecord:
    """Return a robot's record with the tracker's newest findings in place of its earlier ones."""
    lasting = records[key].by(Witness.OPERATOR, Witness.WALLS)
    findings = (*lasting, *hear_fixes(records, key, tests.fixes), *_hear_ranges(records[key], key, tests))
    return PoseRecord(findings, key in tests.unverified and key not in tests.fixes.vouched_for)


def select_disputing(tests: FixTests) -> list[Source]:
    """Return the rejected sources for which nothing shows whether they or the world poses are wrong."""
    if _is_frame_refuted(tests):
        return list(tests.wrong)
    unsupported = select_unsupported(tests)
    return [each for each in tests.wrong if each.key in unsupported]


def select_unsupported(tests: FixTests) -> set[SegmentKey]:
    """Return the members whose fixes contradict their odometry, while no peer measures them."""
    return {each.key for each in tests.objecting if each.is_alone}


def _is_frame_refuted(tests: FixTests) -> bool:
    return len(tests.objecting) > len(tests.accepted) and not tests.is_surveyed


def hear_fixes(
    records: PoseRecords, key: SegmentKey, tests: FixTests, distrusted: Collection[str] = ()
) -> Iterator[PoseFinding]:
    """Yield what the fixes say about a robot's pose. Those of ``distrusted`` robots do not outlast their odometry."""
    rejected = tests.rejected.get(key)
    if rejected is not None and follows_operator(rejected, records[key]):
        yield PoseFinding(Witness.FIXES, Stance.SUPPORTS, rejected.wrong_since)
        return
    stamps = [each.stamp for each in tests.accepted if each.key == key]
    if stamps and max(stamps) > records.stamp:
        yield PoseFinding(Witness.FIXES, Stance.SUPPORTS, max(stamps))
    elif stamps:  # The record has had that fix since its checkpoint, unless it has expired.
        yield from (each for each in records[key].by(Witness.FIXES) if each.stance is Stance.SUPPORTS)
    wrong = [each for each in tests.wrong if each.key == key]
    if _is_frame_refuted(tests):
        culprits = tuple(each.key.robot for each in tests.objecting)
        yield _contradict(Stance.REFUTES_FRAME, tests.objecting)._replace(culprits=culprits)
    elif key in select_unsupported(tests):
        finding = _contradict(Stance.REFUTES, wrong)
        yield finding._replace(lasted_s=-inf) if key.robot in distrusted else finding
    elif wrong:
        yield _contradict(Stance.OUTVOTED, wrong)
    elif doubted := rejected or next((each for each in tests.degraded if each.key == key), None):
        yield PoseFinding(Witness.FIXES, Stance.DOUBTS, doubted.stamp)


def _contradict(stance: Stance, sources: Collection[Source]) -> PoseFinding:
    longest = max(sources, key=lambda each: each.wrong_s)
    return PoseFinding(Witness.FIXES, stance, longest.wrong_since, lasted_s=longest.wrong_s)


def _hear_ranges(record: PoseRecord, key: SegmentKey, tests: TrackerTests) -> Iterator[PoseFinding]:
    links = tests.fixes.links.get(key, _UNMEASURED)
    witness = Witness.ANCHORS if tests.fixes.is_surveyed else Witness.PEERS
    if key in tests.inconsistent:
        yield PoseFinding(witness, Stance.REFUTES, tests.now)
    elif links.is_agreed:
        for each, stamp in ((Witness.ANCHORS, links.anchor_at), (Witness.PEERS, links.peer_at)):
            if tests.now - stamp <= STATISTICS.filter.fix_pause_s:
                yield PoseFinding(each, Stance.SUPPORTS, stamp)
    elif links.is_measured_at(tests.now):
        # Links that do not fit may only be blocked. That weighs more against a pose that they have never fitted.
        pose = record.operator.pose if record.operator else None
        is_insisted = key in tests.fixes.vouched_for and pose is not None and pose.is_repeated
        is_new = key in tests.unverified and not is_insisted
        yield PoseFinding(witness, Stance.DOUBTS if is_new else Stance.QUESTIONS, tests.now)
