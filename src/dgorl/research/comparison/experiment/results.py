"""Caches finished trials as Parquet files.

A file's name is a hash of the trial's definition and of the program, so results of another definition or version are
never reused. Files are written atomically.
"""

import json
from collections.abc import Iterable
from dataclasses import asdict
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Any

import numpy as np

import dgorl
from dgorl.errors import MissingExtraError, pip_install
from dgorl.io.output_files import atomic_file, reporting_write_errors
from dgorl.research.comparison.experiment.trials import Columns, Outcome, Trial, stacked

_UNRELATED_PACKAGES = ("cli/", "live/", "tools/diagnostics/", "tools/fleet/", "tools/plotting/")
"""The packages of DGORL that cannot affect the result of a trial, so that editing them keeps the cache valid."""
ERRORS, TIMINGS = "errors", "timings"


@cache
def program() -> str:
    """Identify this build by the DGORL version, a hash of its sources and core, and the NumPy version."""
    package = Path(dgorl.__file__).parent
    core = Path(dgorl._core.__file__ or "")
    digest = sha256(core.read_bytes())
    for file in sorted(package.rglob("*.py")):
        name = file.relative_to(package).as_posix()
        if not name.startswith(_UNRELATED_PACKAGES):
            digest.update(name.encode() + file.read_bytes())
    return f"dgorl {dgorl.__version__} {digest.hexdigest()[:16]}, numpy {np.__version__}"


def definition(trial: Trial) -> str:
    """Return everything that the result of a trial depends on, as JSON."""
    return json.dumps({"program": program(), **asdict(trial)}, sort_keys=True)


def key(trial: Trial) -> str:
    """Return the base name of a trial's cache files."""
    return sha256(definition(trial).encode()).hexdigest()[:24]


class FinishedTrials:
    """A folder that caches finished trials."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        with reporting_write_errors(folder):
            folder.mkdir(parents=True, exist_ok=True)

    def holds(self, trial: Trial) -> bool:
        """Return whether the cache has a complete result of this trial, computed by this build of DGORL."""
        try:
            schema = parquet().read_schema(self._path(trial, ERRORS))
            parquet().read_schema(self._path(trial, TIMINGS))
        # pyarrow raises subclasses of ValueError.
        except OSError, ValueError:
            return False
        return bool(schema.metadata.get(b"trial") == definition(trial).encode())

    def keep(self, trial: Trial, outcome: Outcome) -> None:
        """Store the outcome of a trial. The error table is written last, because it marks the trial as complete."""
        about = {"trial": definition(trial)}
        write(outcome.timings, self._path(trial, TIMINGS), about)
        write(outcome.errors, self._path(trial, ERRORS), about)

    def read(self, trials: Iterable[Trial]) -> Outcome:
        """Return the concatenated outcomes of the given trials."""
        chosen = list(trials)
        errors, timings = ([read(self._path(trial, kind)) for trial in chosen] for kind in (ERRORS, TIMINGS))
        return Outcome(stacked(errors), stacked(timings))

    def path_of(self, name: str, **about: Any) -> Path:
        """Return the cache path for a result other than a trial, given its name and everything that it depends on."""
        text = json.dumps({"program": program(), "what": name, **about}, sort_keys=True)
        return self.folder / f"{sha256(text.encode()).hexdigest()[:24]}.{name}.json"

    def _path(self, trial: Trial, kind: str) -> Path:
        return self.folder / f"{key(trial)}.{kind}.parquet"


def write(columns: Columns, path: Path, about: dict[str, str] | None = None) -> None:
    """Write a Parquet file atomically. Arrays of shape (N, K) become list columns."""
    import pyarrow

    table = pyarrow.table({name: _arrow(values) for name, values in columns.items()})
    table = table.replace_schema_metadata(about or {})
    with atomic_file(path) as temporary:
        parquet().write_table(table, temporary)


def read(path: Path) -> Columns:
    """Read the columns of a Parquet file that :func:`write` created."""
    table = parquet().read_table(path)
    return {name: _numpy(table.column(name).combine_chunks()) for name in table.column_names}


def write_text(text: str, path: Path) -> None:
    """Write a text file atomically."""
    with atomic_file(path) as temporary:
        temporary.write_text(text, encoding="utf-8")


def parquet() -> Any:
    """Import and return ``pyarrow.parquet``. Raises MissingExtraError if it is not installed."""
    try:
        import pyarrow.parquet
    except ImportError as error:
        raise MissingExtraError(f"the experiment's tables need pyarrow: {pip_install('pyarrow')}") from error
    return pyarrow.parquet


def _arrow(values: Any) -> Any:
    import pyarrow

    if values.ndim == 1:
        return pyarrow.array(values)
    ends = np.arange(0, values.size + 1, values.shape[1], dtype=np.int32)
    return pyarrow.ListArray.from_arrays(ends, values.ravel())


def _numpy(column: Any) -> Any:
    import pyarrow

    if not pyarrow.types.is_list(column.type):
        return column.to_numpy(zero_copy_only=False)
    return column.flatten().to_numpy(zero_copy_only=False).reshape(len(column), -1)
