"""Reproduces a live estimate from journals and the ``data`` column, which lists the bundles that it used."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import groupby
from pathlib import Path

from dgorl.configuration import Configuration
from dgorl.estimate import Estimate
from dgorl.estimator.times import checkpoint_due
from dgorl.localizer import Localizer
from dgorl.measurements import WORLD, RelativePose, known_at
from dgorl.protocol.bundles.bundle import Bundle, Name, Ranges
from dgorl.protocol.journal.read import Contents, contents
from dgorl.protocol.journal.schema import Held, JournalError, data_column, read_data_column
from dgorl.sensing.corrections import split_corrections


def names_by_epoch(names: Iterable[Name]) -> dict[tuple[str, int], Ranges]:
    """Group the sequence numbers of bundles by robot and epoch."""
    found: dict[tuple[str, int], Ranges] = {}
    for robot, epoch, sequence in names:
        found.setdefault((robot, epoch), Ranges()).add(sequence)
    return found


def recompute(
    journals: Iterable[str | Path | Contents],
    data: str,
    now: float,
    robot: str,
    configuration: Configuration,
    starts: Sequence[RelativePose] = (),
) -> Estimate:
    """Return the estimate of ``robot`` at ``now`` seconds from the bundles that ``data`` lists.

    The bundles may come from any of the journals, and their order of arrival does not matter. ``starts`` are the known
    initial poses that the robot used.

    Raises JournalError if bundles are missing, or with ``clock: estimated``, where the result depends on arrival times.
    Raises LogError if a journal cannot be read.
    """
    if configuration.clock != "shared":
        raise JournalError("with `clock: estimated` replay the robot's own journal instead")
    robot = WORLD if robot in configuration.tags else robot
    localizer = Localizer(robot, split_corrections(configuration)[1])
    for start in starts:
        localizer.add(start)
    bundles = sorted(_choose(journals, read_data_column(data)), key=_known)
    for due, group in groupby(bundles, key=lambda bundle: checkpoint_due(_known(bundle))):
        together = list(group)
        for bundle in together:
            localizer.team.frame.add_bundle(bundle.frame_pose)
            for measurement in bundle.measurements:
                localizer.team.add(measurement)  # Its author has checked the NLOS flag.
        if due < checkpoint_due(now):  # Without an update in between, the data would be rejected as too old.
            localizer.update(_known(together[-1]))
    return Localizer(robot, team=localizer.team).update(now)  # The updates above must not hold its timestamp.


def _choose(journals: Iterable[str | Path | Contents], wanted: Held) -> list[Bundle]:
    found = {
        name: bundle
        for journal in journals
        for name, bundle in (journal if isinstance(journal, Contents) else contents(journal)).bundles.items()
        if name.sequence in wanted.get((name.robot, name.epoch), ())
    }
    there = names_by_epoch(found)
    missing = {origin: numbers.minus(there.get(origin, Ranges())) for origin, numbers in wanted.items()}
    if any(missing.values()):
        raise JournalError(f"the journals lack bundles: {data_column(missing)}")
    return [bundle for bundle in found.values() if bundle.measurements]


def _known(bundle: Bundle) -> float:
    return max(known_at(m) for m in bundle.measurements)
