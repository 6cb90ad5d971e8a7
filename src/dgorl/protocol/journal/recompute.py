"""Reproduces a live estimate from journals and the ``data`` column, which lists the bundles that it used."""

from collections.abc import Iterable, Sequence
from itertools import groupby
from pathlib import Path

from dgorl.configuration import Configuration
from dgorl.estimate import Estimate
from dgorl.estimator.times import checkpoint_due
from dgorl.localizer import Localizer
from dgorl.measurements import WORLD, RelativePose, known_at
from dgorl.protocol.bundles.bundle import Bundle, Name, Ranges
from dgorl.protocol.journal.read import Contents, RecordedRun, contents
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
    initial poses that the robot used. An estimate that continues a saved state or follows an overload needs the robot's
    own journal.

    Raises JournalError if bundles are missing, or with ``clock: estimated``, where the result depends on arrival times.
    Raises LogError if a journal cannot be read.
    """
    if configuration.clock == "estimated":
        raise JournalError("with `clock: estimated` replay the robot's own journal instead")
    robot = WORLD if robot in configuration.tags else robot
    localizer = Localizer(robot, split_corrections(configuration)[1])
    for start in starts:
        localizer.add(start)
    read = [journal if isinstance(journal, Contents) else contents(journal) for journal in journals]
    bundles = sorted(_choose(read, read_data_column(data)), key=_known)
    if own := _find_run(read, robot, bundles, now):
        as_received = {bundle.name: bundle for update in own.ticks for bundle in update.bundles}
        bundles = sorted((each for bundle in bundles if (each := as_received[bundle.name]).measurements), key=_known)
        if own.run.state:
            localizer.team.restore(own.run.state, own.ticks[0].now)
    for due, group in groupby(bundles, key=lambda bundle: checkpoint_due(_known(bundle))):
        together = list(group)
        for bundle in together:
            localizer.team.add_bundle(bundle.frame_pose)
            localizer.team.add_stop(bundle.robot, bundle.moved_at)
            for measurement in bundle.measurements:
                localizer.team.add(measurement)  # Its author has checked it.
        if due < checkpoint_due(now):  # Without an update in between, the data would be rejected as too old.
            localizer.update(_known(together[-1]))
    return Localizer(robot, team=localizer.team).update(now)  # The updates above must not hold its timestamp.


def _find_run(journals: Iterable[Contents], robot: str, bundles: Sequence[Bundle], now: float) -> RecordedRun | None:
    """Return the robot's run at ``now`` seconds, provided that its estimator has received all the ``bundles``."""
    runs = [run for journal in journals if journal.robot == robot for run in journal.runs if run.ticks]
    run = next((each for each in reversed(runs) if each.ticks[0].now <= now), None)
    received = {bundle.name for update in run.ticks for bundle in update.bundles} if run else set()
    return run if received.issuperset(bundle.name for bundle in bundles) else None


def _choose(journals: Iterable[Contents], wanted: Held) -> list[Bundle]:
    found = {
        name: bundle
        for journal in journals
        for name, bundle in journal.bundles.items()
        if name.sequence in wanted.get((name.robot, name.epoch), ())
    }
    there = names_by_epoch(found)
    missing = {origin: numbers.minus(there.get(origin, Ranges())) for origin, numbers in wanted.items()}
    if any(missing.values()):
        raise JournalError(f"the journals lack bundles: {data_column(missing)}")
    return [bundle for bundle in found.values() if bundle.measurements]


def _known(bundle: Bundle) -> float:
    return max(known_at(m) for m in bundle.measurements)
