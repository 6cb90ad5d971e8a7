"""Detects the format of a recording and calls its reader."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from enum import Enum, auto
from os import PathLike
from pathlib import Path

from dgorl.configuration import load_members
from dgorl.errors import LogError
from dgorl.io.size_limits import ROBOTS
from dgorl.logs import ulog
from dgorl.logs.bags.files import is_bag
from dgorl.logs.bags.options import GUESSED, BagOptions
from dgorl.logs.checks import with_checked_sensors
from dgorl.logs.convert.g2o import read_g2o
from dgorl.logs.convert.tum import read_tum
from dgorl.logs.folder import read_folder
from dgorl.logs.folder_files import has_odometry_tables
from dgorl.logs.log import Log, select
from dgorl.logs.mrclam import read_mrclam
from dgorl.logs.pyfg import read_pyfg


def read(
    path: str | Path | Sequence[str | Path],
    kinds: Collection[str] | None = None,
    bag: BagOptions = GUESSED,
    landmarks: bool = False,
    config: Path | None = None,
    needs_links: bool = True,
    checks_sensors: bool = True,
) -> Log:
    """Read a recording in any supported format.

    Args:
        path: A log folder, an MRCLAM folder, a ``.pyfg``, ``.g2o`` or ``.tum`` file, a folder of ``.tum`` files, a
            journal, a ROS bag or a folder of bags. Several paths must all be bags, and are read as one recording.
        kinds: The kinds of measurements to keep, as in :func:`select`. None keeps all.
        bag: The options for reading a bag.
        landmarks: Whether to read the landmarks of an MRCLAM recording as beacons.
        config: The file of settings with which the log will be used. It may declare the anchors of a folder or a bag,
            and the checks of the sensors take it into account.
        needs_links: Whether to refuse a folder that has neither measurements between robots nor fixes.
        checks_sensors: Whether to correct or leave out what the faulty sensors of a folder have measured.

    Raises:
        LogError: The recording cannot be read. The message gives the file and, where possible, the line.
    """
    first, *more = [Path(path)] if isinstance(path, str | PathLike) else map(Path, path)
    if more:
        for each in (first, *more):
            if detect(each) is not Format.BAG:
                raise LogError(each, None, "this is not a ROS bag, and only bags can be combined; give a single log")
        bag = replace(bag, more=(*bag.more, *more))
    found = detect(first)
    if landmarks and found is not Format.MRCLAM:
        raise LogError(first, None, "this is not an MRCLAM recording, so --landmarks does not apply")
    log = _read(first, found, replace(bag, config=config or bag.config), landmarks, needs_links)
    if found is Format.FOLDER:  # No other format has raw gyro samples, except bags, whose reader checks them.
        configuration = log.settings(config)
        log = with_checked_sensors(log, configuration)[0] if checks_sensors else log
    if found is not Format.JOURNAL and (problem := ROBOTS.problem(len(log.robots))):  # Live teams may be larger.
        raise LogError(first, None, f"{problem}; split the recording")
    return log if kinds is None else select(log, kinds)


def open_log(
    path: str | Path,
    bag_map: str | Path | None = None,
    msgs: str | Path | None = None,
    config: str | Path | None = None,
) -> Log:
    """Read a recording, with an optional topic map and folder of .msg files for a bag. See :func:`dgorl.open`."""
    return read(path, bag=options_for(Path(path), bag_map, msgs), config=Path(config) if config else None)


def options_for(path: Path, bag_map: str | Path | None, msgs: str | Path | None) -> BagOptions:
    """Return the options for reading a bag. Raises LogError if any are given and the path is not a bag."""
    if (bag_map or msgs) and detect(path) is not Format.BAG:
        raise LogError(path, None, "this is not a ROS bag, so --topic-map and --msgs do not apply")
    return BagOptions(Path(bag_map) if bag_map else None, Path(msgs) if msgs else None)


class Format(Enum):
    """The formats in which a recording can be read."""

    FOLDER = auto()
    MRCLAM = auto()
    PYFG = auto()
    G2O = auto()
    TUM = auto()
    BAG = auto()
    JOURNAL = auto()


_BY_SUFFIX = {".pyfg": Format.PYFG, ".g2o": Format.G2O, ".tum": Format.TUM}


def detect(path: Path) -> Format:
    """Return the format of a file or a folder. Raises LogError if it is missing or is not a recording."""
    try:
        if path.is_dir():
            return _detect_folder(path)
        if not path.exists():
            raise LogError(path, None, "no such file or folder")
    except OSError as error:
        raise LogError(path, None, f"cannot be read: {error.strerror}") from error
    if path.suffix.lower() in _BY_SUFFIX:
        return _BY_SUFFIX[path.suffix.lower()]
    if is_bag(path):
        return Format.BAG
    from dgorl.protocol.journal.schema import is_journal  # Other formats do not need the packages of a live team.

    if is_journal(path):
        return Format.JOURNAL
    if path.suffix.lower() in (".csv", ".tsv") or path.name.lower() == "team.yaml":
        raise LogError(path, None, f"not a log by itself; give the folder that holds the CSV files: {path.parent}")
    if path.suffix.lower() == ulog.SUFFIX:
        what = "a ULog file holds only one vehicle's motion; give a folder with ranges.csv and files such as uav1.ulg"
        raise LogError(path, None, what)
    known = "a folder of CSV files, an MRCLAM folder, a .pyfg, .g2o or .tum file, a ROS bag or a journal"
    raise LogError(path, None, f"not a log; give {known}")


def _detect_folder(path: Path) -> Format:
    names = {entry.name for entry in path.iterdir() if not entry.name.startswith(".")}
    if "Barcodes.dat" in names and "team.yaml" not in names:
        return Format.MRCLAM
    if has_odometry_tables(path):
        return Format.FOLDER
    if is_bag(path):
        return Format.BAG
    if any(name.endswith(".tum") for name in names) and not any(name.lower().endswith(".csv") for name in names):
        return Format.TUM
    if any(name.lower().endswith((".csv", ".tsv", ulog.SUFFIX, "team.yaml")) for name in names):
        return Format.FOLDER  # Its reader says which file is missing.
    what = "not a log" if names else "an empty folder"
    raise LogError(path, None, f"{what}; a log folder holds odometry.csv and a file such as ranges.csv, or ROS bags")


def _read(path: Path, found: Format, bag: BagOptions, landmarks: bool, needs_links: bool) -> Log:
    if found is Format.BAG:
        from dgorl.logs.bags.read import read_bag  # Only bags need the extra `ros` and its readers.

        return read_bag(path, bag)
    if found is Format.MRCLAM:
        return read_mrclam(path, landmarks)
    if found is Format.JOURNAL:
        from dgorl.logs.journal import read_journal

        return read_journal(path)
    if found is Format.FOLDER:
        return read_folder(path, load_members(bag.config), bag.config, needs_links, for_survey=bag.for_survey)
    readers = {Format.PYFG: read_pyfg, Format.G2O: read_g2o, Format.TUM: read_tum}
    return readers[found](path)
