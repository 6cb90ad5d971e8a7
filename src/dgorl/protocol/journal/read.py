"""Reads a journal without disturbing an agent that is writing it."""

import sqlite3
from collections.abc import Iterable, Mapping
from contextlib import closing
from dataclasses import dataclass, replace
from math import isfinite
from pathlib import Path

import msgspec

from dgorl.configuration import tags_in
from dgorl.errors import LogError
from dgorl.io.text import counted
from dgorl.measurements import valid_agent_name
from dgorl.protocol.bundles.bundle import Bundle, Name, Sealed
from dgorl.protocol.bundles.envelope import Rejected
from dgorl.protocol.bundles.keys import Roster
from dgorl.protocol.bundles.retiming import Retimer
from dgorl.protocol.bundles.thinning import Thinner
from dgorl.protocol.bundles.wire import content, peek, unwrap_bundle
from dgorl.protocol.journal.companions import MARK, PENDING, WAL, companion_size, find_companion
from dgorl.protocol.journal.failures import is_environmental
from dgorl.protocol.journal.file import MarkState, read_mark
from dgorl.protocol.journal.pending import Base, PendingBundle, PendingFile
from dgorl.protocol.journal.schema import (
    LARGEST_BUNDLE,
    THINNED,
    JournalError,
    Kind,
    Run,
    connect,
    facts_of,
    read_run,
    sensors_of,
)
from dgorl.sensing.faults import SensorFault

COPY_ADVICE = (
    f"copy the journal together with its {WAL}, {PENDING} and {MARK} files, preferably after stopping the agent"
)
DAMAGE_ADVICE = "copy the journal from the robot again, or use that of a peer"


@dataclass(frozen=True)
class RecordedUpdate:
    """An update at ``now`` seconds, and the bundles that the estimator received since the previous one.

    If the agent was overloaded, they lack the measurements that it left out.
    """

    now: float
    bundles: tuple[Bundle, ...]
    is_thinned: bool = False


@dataclass(frozen=True)
class RecordedRun:
    """The settings with which an agent was started, and the updates that it made until it stopped."""

    run: Run
    ticks: tuple[RecordedUpdate, ...]


@dataclass(frozen=True)
class Contents:
    """Everything in a journal.

    ``runs`` has one item per start of the agent. ``bundles`` holds all bundles, including those that the
    estimator never received. ``dropped`` is the number of old entries that were deleted to save space.
    ``faults`` are those that the agent found in its own sensors. ``missing_end`` explains that the files lack
    the newest entries, and ``has_mark`` says whether that could be checked. ``damage`` describes a damaged database
    whose remaining entries could be read.
    """

    path: Path
    team: str
    robot: str
    runs: tuple[RecordedRun, ...]
    bundles: Mapping[Name, Bundle]
    dropped: int
    faults: tuple[SensorFault, ...] = ()
    missing_end: str = ""
    has_mark: bool = True
    damage: str = ""


def contents(path: str | Path) -> Contents:
    """Read a journal. Signatures are not verified again. Raises LogError if the journal cannot be read."""
    path = Path(path)
    damage = ""
    try:
        with closing(connect_read_only(path)) as database:
            damage = _find_damage(path, database)
            found = replace(_contents(path, database), damage=damage)
    except MemoryError as error:  # A damaged entry can claim any size.
        if not damage:
            raise
        raise LogError(path, None, f"the journal is damaged: {damage}; {DAMAGE_ADVICE}") from error
    except JournalError as error:
        raise LogError(path, None, str(error)) from error
    except (sqlite3.Error, OSError, KeyError, ValueError) as error:
        raise LogError(path, None, f"cannot be read as a journal: {error}") from error
    named = {found.robot, *(name for recorded in found.runs for name in recorded.run.robots)}
    if strange := sorted(name for name in named if not valid_agent_name(name)):
        raise LogError(path, None, f"`{strange[0]}` cannot be a robot's name, so dgorl did not write this file")
    return found


def connect_read_only(path: Path) -> sqlite3.Connection:
    """Open the database read-only, also in a folder where SQLite cannot create its companion files."""
    database = connect(path, "ro")
    try:
        database.execute("SELECT count(*) FROM facts").fetchone()
    except sqlite3.OperationalError:
        database.close()
        if companion_size(path, WAL):
            raise
        return connect(path, "ro&immutable=1")
    except BaseException:
        database.close()
        raise
    return database


def _find_damage(path: Path, database: sqlite3.Connection) -> str:
    """Return what is wrong with the pages of the database, or an empty text."""
    (page_bytes,) = database.execute("PRAGMA page_size").fetchone()
    # SQLite reads zeros for the missing part of a page, and not all of them upset its own check.
    if missing := -path.stat().st_size % page_bytes:
        return f"its last page lacks {counted(missing, 'byte')}"
    try:
        said = [str(row[0]) for row in database.execute("PRAGMA quick_check(3)")]
    except sqlite3.DatabaseError as error:
        if is_environmental(error):
            raise
        return str(error)
    return "" if said == ["ok"] else "; ".join(" ".join(line.split()) for line in said)


def _is_well_formed(kind: object, now: object, body: object) -> bool:
    """Return whether the columns of an entry have their types. SQLite does not check that when it reads."""
    has_time = kind != Kind.TICK or (isinstance(now, float) and isfinite(now))
    return kind in tuple(Kind) and has_time and isinstance(body, bytes)


class _Arrivals:
    """Collects a journal's ``bundles`` in their order of arrival, and retimes them as its agent did."""

    def __init__(self, robot: str) -> None:
        self.bundles: dict[Name, Bundle] = {}
        self._retimer = Retimer((robot, 0))
        self._retimes = False

    def begin(self, run: Run) -> None:
        """Continue with the next run of the agent."""
        self._retimer.home = self._retimer.home[0], run.epoch
        self._retimes = run.settings.get("clock", "auto") == "auto"

    def add(self, data: bytes, roster: Roster) -> Name:
        """Decode the next bundle, and return its name. Raises Rejected if it is damaged."""
        bundle = content(peek(unwrap_bundle(data, LARGEST_BUNDLE)[1], roster), roster)
        self.bundles[bundle.name] = bundle
        if self._retimes:
            self.bundles |= {each.name: each.bundle for each in self._retimer.take(Sealed(data, bundle))}
        return bundle.name


def _contents(path: Path, database: sqlite3.Connection) -> Contents:
    # The files are read in the reverse order of writing, so that a running agent causes no gap between them.
    mark = read_mark(path)
    base, pending = PendingFile(path).read()
    facts = facts_of(database)
    team, robot = facts["team"], facts["robot"]
    names: dict[int, Name] = {}
    arrivals = _Arrivals(robot)
    by_name = arrivals.bundles
    runs: list[tuple[Run, list[RecordedUpdate]]] = []
    roster = Roster(team, {}, insecure=True)
    dropped, previous = 0, 0
    thinner = Thinner()
    for number, kind, now, body in database.execute("SELECT number, kind, now, body FROM entries ORDER BY number"):
        if not (isinstance(number, int) and number > previous and _is_well_formed(kind, now, body)):
            raise LogError(path, None, f"the entry after {previous} is damaged; {DAMAGE_ADVICE}")
        dropped, previous = dropped + number - previous - 1, number
        try:
            match kind:
                case Kind.RUN:
                    run = read_run(body)
                    beacons = run.settings.get("beacons")
                    beacons = (*(beacons if isinstance(beacons, dict) else ()), *tags_in(run.settings))
                    roster = Roster(team, dict.fromkeys(run.robots), insecure=True, beacons=beacons)
                    runs.append((run, []))
                    arrivals.begin(run)
                    thinner = Thinner()
                case Kind.BUNDLE:
                    names[number] = arrivals.add(body, roster)
                case Kind.TICK:
                    numbers = msgspec.msgpack.decode(body, type=list[int])
                    accepted = [by_name[names[n]] for n in numbers if n in names]
                    runs[-1][1].append(_update(now, accepted, thinner if THINNED in numbers else None))
        except (Rejected, msgspec.MsgspecError, IndexError) as error:
            raise LogError(path, None, f"entry {number} cannot be read: {error}") from error
    end = Base(int(facts["epoch"], 16), previous)
    for record in pending if runs and base == end else ():
        if not isinstance(record, PendingBundle):
            accepted = [by_name[name] for name in record.accepted if name in by_name]
            runs[-1][1].append(_update(record.now, accepted, thinner if record.is_thinned else None))
            continue
        try:
            if record.entry.name not in by_name:
                arrivals.add(record.entry.data, roster)
        except Rejected as error:
            raise LogError(path, None, f"a pending entry cannot be read: {error}") from error
    recorded = tuple(RecordedRun(run, tuple(ticks)) for run, ticks in runs)
    found = Contents(path, team, robot, recorded, by_name, dropped, sensors_of(facts).faults, has_mark=mark is not None)
    if evidence := _find_missing_end(found, end, mark, base):
        return replace(found, missing_end=f"the journal lacks its end: {evidence}, and {_name_lost_files(path)}")
    return found


def _find_missing_end(found: Contents, end: Base, mark: MarkState | None, base: Base | None) -> str:
    """Return how the mark, or the ``base`` of the pending file, shows that more was written than was ``found``."""
    if base is not None and base.newest > end.newest:
        return f"at least {base.newest - end.newest} entries are missing from the database"
    if mark is None:
        return ""
    own = [name.sequence for name in found.bundles if (name.robot, name.epoch) == (found.robot, mark.epoch)]
    if not own and found.dropped and mark.epoch == end.epoch:  # Rotation may have deleted them all.
        return ""
    lost = mark.next - max(own, default=-1) - 1
    return f"its agent sent {counted(lost, 'more bundle')}" if lost > 0 else ""


def _name_lost_files(path: Path) -> str:
    absent = [find_companion(path, suffix).name for suffix in (WAL, PENDING) if not companion_size(path, suffix)]
    if not absent:
        return f"its {WAL} or {PENDING} file is truncated or was copied at another time"
    return f"{' or '.join(absent)} is missing"


def _update(now: float, accepted: Iterable[Bundle], thinner: Thinner | None) -> RecordedUpdate:
    return RecordedUpdate(now, tuple(accepted if thinner is None else map(thinner.thin, accepted)), thinner is not None)
