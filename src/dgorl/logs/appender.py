"""Writes a log folder that grows while a program runs, and that can be read at any time."""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from dgorl.errors import OutputError
from dgorl.io.output_files import atomic_file, check_new
from dgorl.logs.team_yaml import TeamYaml, team_text
from dgorl.logs.writer import csv_line, measurement_tables
from dgorl.measurements import Measurement
from dgorl.occupancy.files import MAP_FILES, write_map
from dgorl.occupancy.setting import to_map

_REMEDY = "choose another path for the log"


class FolderAppender:
    """Creates a log folder and adds rows to its tables. Nothing is written until ``flush``.

    Raises OutputError if the path is taken, even by another appender that has not written anything yet.
    """

    def __init__(self, path: Path, team: TeamYaml) -> None:
        self.team = team
        """The content of team.yaml, which the next ``flush`` writes if it has changed."""
        self._path, self._written_team = path, team_text(team)
        self._unwritten: dict[str, bytearray] = {}
        self._replaced: set[str] = set()
        check_new(path, remedy=_REMEDY)
        self._created = [folder for folder in (path, *path.parents) if not folder.exists()]
        with self._reporting_errors():
            path.mkdir(parents=True, exist_ok=True)
            with (path / "team.yaml").open("x", encoding="utf-8") as file:
                file.write(self._written_team)
            if (site_map := to_map(team.configuration.get("site_map"))) is not None:
                write_map(site_map, path)

    def add(self, measurements: Sequence[Measurement], *, replace: bool = False) -> None:
        """Add measurements to their tables. With ``replace``, the earlier rows of these tables are dropped.

        All odometry in a folder must be of one class.
        """
        for name, (header, rows) in measurement_tables(measurements, all_columns=True):
            lines = "".join(map(csv_line, rows))
            # A log needs ranges.csv, or another table of measurements between robots, even if it is empty.
            if (name not in self._unwritten and (lines or name == "ranges.csv")) or (replace and lines):
                self._unwritten[name] = bytearray(f"{header}\n".encode())
                self._replaced.add(name)
            if lines:
                self._unwritten[name] += lines.encode()

    def flush(self) -> None:
        """Write to the disk. Raises OutputError if that fails, and a later call then writes what is missing."""
        with self._reporting_errors():
            # The reader refuses rows of robots that team.yaml does not list, so that file goes first.
            if (text := team_text(self.team)) != self._written_team:
                with atomic_file(self._path / "team.yaml") as staged:
                    staged.write_text(text, encoding="utf-8")
                self._written_team = text
            for name, data in self._unwritten.items():
                if name in self._replaced:
                    with atomic_file(self._path / name) as staged:
                        staged.write_bytes(data)
                    self._replaced.remove(name)
                    data.clear()
                elif data:
                    with (self._path / name).open("ab", buffering=0) as file:
                        while data:  # A full disk may take only a part.
                            del data[: file.write(bytes(data))]
                        os.fsync(file.fileno())

    def remove_empty_log(self) -> None:
        """Remove what the constructor has created. Call this only if no measurement was added."""
        with suppress(OSError):
            (self._path / "team.yaml").unlink()
            for name in MAP_FILES if self.team.configuration.get("site_map") else ():
                (self._path / name).unlink()
            for folder in self._created:
                folder.rmdir()

    @contextmanager
    def _reporting_errors(self) -> Iterator[None]:
        try:
            yield
        except FileExistsError as error:
            raise OutputError(f"{self._path}: another program is writing a log here; {_REMEDY}") from error
        except OSError as error:
            remedy = "Check the free space and the permissions of that folder."
            raise OutputError(f"{self._path}: cannot write the log: {error.strerror}. {remedy}") from error
