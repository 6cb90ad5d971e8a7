"""Coverage-guided fuzzing of the journal reader (needs `pip install atheris`).

Usage: python -m tests.fuzz.fuzz_journals -max_total_time=600 -max_len=25 -len_control=0 [CORPUS_FOLDER]

The first byte selects one file of a stopped or a killed agent's journal, and the rest damages it. The journal must be
read or refused with a DgorlError. Any other exception counts as a crash, and so does a negative count.
"""

import sys
import warnings
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import atheris

with atheris.instrument_imports(include=["dgorl.logs", "dgorl.protocol"]):
    from dgorl.logs import formats
    from dgorl.logs.journal import run_configuration

from dgorl.errors import DgorlError
from tests.fuzz.damage import apply_damage
from tests.support.live.bench import Bench

SUFFIXES = ("", "-wal", "-mark", "-pending")
TEAM = """robots: [r1, r2]
beacons: {a1: [0, 0]}
odometry: {badge: none}
corrections: [{robot: r2, sensors: [odometry], time_offset: 0.1}]
start: {r1: [1, 2, 0]}
start_stamp: 100"""

Seed = tuple[Mapping[str, bytes], str]
"""The content of a journal's files by suffix, and the suffix of the file to damage."""


def seeds(folder: Path) -> list[Seed]:
    """Return each file of a journal while its agent runs, and after the agent has stopped."""

    def copy() -> dict[str, bytes]:
        files = {suffix: folder / f"r1.journal{suffix}" for suffix in SUFFIXES}
        return {suffix: file.read_bytes() for suffix, file in files.items() if file.exists()}

    with Bench(folder, 100.0) as bench:
        for robot in ("r1", "r2"):
            bench.start(robot, bench.team(TEAM))
        bench.run(6.0, gyro=("r1",))
        killed = copy()
    return [(files, suffix) for files in (copy(), killed) for suffix, content in files.items() if content]


def fuzz_one_input(journals: Sequence[Seed], folder: Path, data: bytes) -> None:
    """Process one fuzzer input."""
    files, damaged = journals[data[0] % len(journals) if data else 0]
    for file in folder.glob("damaged.journal*"):
        file.unlink()
    for suffix, content in files.items():
        written = apply_damage(content, data[1:]) if suffix == damaged else content
        (folder / f"damaged.journal{suffix}").write_bytes(written)
    with suppress(DgorlError), warnings.catch_warnings():
        warnings.simplefilter("error")
        log = formats.read(folder / "damaged.journal")
        assert log.live is not None
        assert all(count > 0 for count in log.skipped.values())
        assert all(isinstance(step.now, float) for step in log.live.steps)
        run_configuration(log, log.live.steps[0], log.settings())


if __name__ == "__main__":
    with TemporaryDirectory() as name:
        atheris.Setup(sys.argv, partial(fuzz_one_input, seeds(Path(name)), Path(name)))
        atheris.Fuzz()
