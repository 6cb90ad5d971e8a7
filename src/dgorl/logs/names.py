"""Turns the robot names in tables into the names of a log's robots and beacons."""

import difflib
import re
import unicodedata
from collections.abc import Iterable
from dataclasses import replace

import numpy as np

from dgorl.errors import LogError
from dgorl.io.size_limits import ROBOTS
from dgorl.io.text import LONGEST_WORD, brief, nearest, quoted
from dgorl.logs.account import ReadReport
from dgorl.logs.cells import is_missing
from dgorl.logs.table import Table, Texts
from dgorl.logs.text import Row
from dgorl.measurements import WORLD, valid_name

_UNSUPPORTED_FRAME = re.compile(r"(^|[/_])(ned|frd|optical)($|[/_])", re.IGNORECASE)


class Roster:
    """The robots and beacons of a log. If ``is_open``, every new name in a table adds a robot."""

    def __init__(self, robots: Iterable[str], beacons: Iterable[str], report: ReadReport, *, is_open: bool) -> None:
        self.robots, self.beacons = list(robots), list(beacons)
        self._report, self._is_open = report, is_open
        self._members = {*self.robots, *self.beacons}

    def find(self, text: str) -> str | None:
        """Return the robot or beacon that a text names, allowing for another letter case or spelling, or None."""
        if text in self._members:
            return text
        name = _as_name(text)
        if name in self._members:
            return name
        similar = [member for member in self._members if _comparable(member) == _comparable(name)]
        return similar[0] if len(similar) == 1 else None

    def resolve(self, table: Table, column: str, *, allow_beacons: bool = False) -> Table:
        """Return the table with each text in a column replaced by the name of its robot or beacon.

        Raises LogError for an unknown name.
        """
        texts = table.texts[column]
        names = {text: self._member(text, table.row(row), allow_beacons) for text, row in texts.first_rows().items()}
        return replace(table, texts={**table.texts, column: texts.changed(lambda text: names.get(text, text))})

    def _member(self, text: str, row: Row, allow_beacons: bool) -> str:
        name = self.find(text)
        if name is None and is_missing(text):
            return ""
        if name is None and _as_name(text) == WORLD:
            raise row.error(
                "unknown robot `world`: that name is reserved for the world frame, and a table cannot hold fixes in "
                "it; rename the robot, or give known poses under `start` or `beacons` in team.yaml"
            )
        if name is None and self._is_open:
            name = self._add(text, row)
        if name is None:
            hint = nearest(text, self._members) or "; correct it, or add it to `robots` or `beacons` in team.yaml"
            raise row.error(f"unknown robot {quoted(text)}; the robots are {brief(', '.join(self.robots))}{hint}")
        if name in self.beacons and not allow_beacons:
            raise row.error(f"{name} is a beacon, but this column must name a robot; remove the row or the beacon")
        if name != text:
            self._report.note(f"The name {quoted(text)} is read as `{name}`.")
        return name

    def _add(self, text: str, row: Row) -> str:
        name = _as_name(text)
        if not valid_name(name):
            raise row.error(f"{quoted(text)} cannot be a robot's name; use letters, digits, `_`, `-` and dots")
        if problem := ROBOTS.problem(len(self.robots) + 1):
            raise row.error(f"{problem}; check that this column holds the names of robots")
        self.robots.append(name)
        self._members.add(name)
        return name


def with_robot_column(table: Table, column: str, qualifier: str) -> Table:
    """Return the table with a column of robot names. If it has none, the file's name or a ROS frame gives the robot.

    Raises LogError if nothing names the robot, or if a frame's name shows that its axes do not follow REP 103.
    """
    texts = dict(table.texts)
    frames = texts.pop("frame", None)
    for frame in () if frames is None else frames.first_rows():
        if _UNSUPPORTED_FRAME.search(frame):
            what = f"the frame {quoted(frame)} has NED, FRD or optical axes"
            raise LogError(table.path, None, f"{what}; convert the data to x forward, y left and z up")
    if column in texts:
        pass
    elif frames is not None and all("/" in frame.strip("/") for frame in frames.first_rows()):
        texts[column] = frames.changed(lambda frame: frame.strip("/").partition("/")[0])
    elif qualifier or not len(table):
        texts[column] = Texts([qualifier], np.zeros(len(table), dtype=np.intp))
    else:
        raise LogError(
            table.path,
            None,
            f"the header has no column `{column}`, so the robot is unknown; "
            f"add that column, or save one file for each robot with a name such as {table.path.stem}_r1.csv",
        )
    return replace(table, texts=texts)


def similar_name(name: str, known: Iterable[str]) -> str | None:
    """Return the known robot or beacon name of which ``name`` may be another spelling, or None.

    Letter case, separators and leading zeros are ignored, and a word may be abbreviated, so ``R3``, ``r_03`` and
    ``robot3`` all resemble ``r3``. Names with different numbers denote different robots and are never similar.
    """
    word, numbers = _word_and_numbers(name[:LONGEST_WORD])
    by_word = {parts[0]: other for other in known if (parts := _word_and_numbers(other))[1] == numbers}
    matches = difflib.get_close_matches(word, by_word, n=1)
    if not matches and numbers:
        matches = [other for other in by_word if other.startswith(word) or word.startswith(other)]
    return by_word[matches[0]] if matches else None


def _word_and_numbers(name: str) -> tuple[str, list[int]]:
    """Split a name into its letters in lower case and its numbers: ``Robot_03`` gives ``("robot", [3])``."""
    return "".join(filter(str.isalpha, name.casefold())), [int(digits) for digits in re.findall(r"\d+", name)]


def _as_name(text: str) -> str:
    """Return a text without the slashes of a ROS namespace or the ``.0`` of a float, and with valid characters."""
    text = unicodedata.normalize("NFKC", text).strip("/ '\ufeff\u200b")
    return re.sub(r"[^\w.-]+", "_", re.sub(r"^(\d+)\.0+$", r"\1", text))


def _comparable(name: str) -> str:
    return name.casefold().lstrip("0") if name.isdigit() else name.casefold()
