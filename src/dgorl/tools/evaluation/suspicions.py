"""Lists the robots that the estimator suspected of a fault or excluded during a run."""

from collections.abc import Collection, Iterable, Mapping
from itertools import groupby
from math import inf

from dgorl.estimate import ReasonCode, Status
from dgorl.findings import Code, Finding, warning
from dgorl.io.dates import date_suffix
from dgorl.tools.evaluation.overturned import Overturned, is_overturned
from dgorl.tools.evaluation.records import PairRecord

FAULT_CODES = (ReasonCode.SUSPECTED, ReasonCode.INCONSISTENT)
ADVICE = "check whether it was stuck, slipped or was moved, and whether obstacles blocked all of its links"
BEACON_ADVICE = "check whether the beacon was moved, and whether obstacles blocked all of its links"


def find_suspicions(
    records: Iterable[PairRecord], overturned: Overturned | None = None, *, with_cleared: bool = True
) -> dict[str, float]:
    """Return the time in seconds at which each robot was first suspected or excluded.

    A suspicion is cleared if the robot is used again without having been excluded or relocalized. Its odometry was
    then right, as when obstacles have blocked its links for a moment. One in an ``overturned`` merge does not count.
    """
    found: dict[str, float] = {}
    for record in records:
        for is_fault, group in groupby(enumerate(record.reason_code or ()), lambda row: row[1] in FAULT_CODES):
            rows = [row for row, _ in group]
            # The code does not say whether the ego or the peer is at fault.
            blamed = [float(record.t[row]) for row in rows if is_fault and f": {record.peer} " in record.reason[row]]
            if not blamed or is_overturned(overturned or {}, record.peer, blamed[0]):
                continue
            if with_cleared or not _is_cleared(record, rows[0], rows[-1] + 1):
                found[record.peer] = min(found.get(record.peer, inf), blamed[0])
    return dict(sorted(found.items()))


def _is_cleared(record: PairRecord, start: int, stop: int) -> bool:
    """Return whether the peer has its old pose again after the suspicion in the rows ``start:stop``."""
    if stop == len(record.t) or ReasonCode.INCONSISTENT in (record.reason_code or ())[start:stop]:
        return False
    has_jumped = record.jumps is not None and record.jumps[stop] != record.jumps[max(start - 1, 0)]
    return not has_jumped and record.status[stop] not in (Status.ISOLATED, Status.AMBIGUOUS)


def describe_suspicions(first: Mapping[str, float], beacons: Collection[str] = ()) -> list[Finding]:
    """Return warnings for the result of :func:`find_suspicions`. Beacons have no odometry to blame."""
    found = []
    for is_beacon, subject, advice in ((False, "odometry", ADVICE), (True, "fixed position", BEACON_ADVICE)):
        if own := [
            f"{name} (first at t = {t:.1f} s{date_suffix(t)})"
            for name, t in first.items()
            if (name in beacons) == is_beacon
        ]:
            what = f"the measurements contradicted the {subject} of {', '.join(own)}"
            found.append(warning("run", what, advice, Code.MOTION_CONTRADICTED))
    return found
