"""Lists the lifts that a bag shows."""

from collections.abc import Iterator
from math import inf

from dgorl.findings import Finding, note
from dgorl.io.dates import date_suffix
from dgorl.io.text import counted
from dgorl.logs.log import Log
from dgorl.sensing.lifts import Lift, LiftCause

AREA = "lifts"
MOST_LISTED = 10
"""This many lifts of a robot are listed with their times."""


def check_lifts(log: Log) -> Iterator[Finding]:
    """Yield a note for each robot and each kind of evidence that shows lifts."""
    groups: dict[tuple[str, LiftCause, bool], list[Lift]] = {}
    for lift in log.lifts:
        groups.setdefault((lift.robot, lift.cause, lift.is_applied), []).append(lift)
    for (robot, cause, is_applied), lifts in groups.items():
        spans = ", ".join(map(_describe_span, lifts[:MOST_LISTED]))
        more = f", and {len(lifts) - MOST_LISTED} more" if len(lifts) > MOST_LISTED else ""
        what = f"{robot}: its {cause} shows {counted(len(lifts), 'lift')}: {spans}{more}"
        if not is_applied:
            yield note(AREA, f"{what}; the odometry is used regardless", "if it was lifted, set `detect_lifts: true`")
        else:
            advice = "if it was not lifted, remove `detect_lifts`" if cause is LiftCause.IMU else ""
            yield note(AREA, f"{what}; it is relocalized afterward", advice)


def _describe_span(lift: Lift) -> str:
    end = "until the end" if lift.end == inf else f"for {lift.end - lift.start:.1f} s"
    return f"from t = {lift.start:.1f} s{date_suffix(lift.start)} {end}"
