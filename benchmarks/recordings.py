"""Recordings of real robots and radios, replayed with the default configuration."""

from dataclasses import dataclass, replace

import dgorl
from benchmarks.options import Options
from benchmarks.scoring import SCORE_COLUMNS, median_initialization_time, run, score
from benchmarks.tables import table
from dgorl import Bearing, Log, YawRate
from dgorl.logs.truth import read_truth
from dgorl.measurements import known_at


@dataclass(frozen=True)
class Recording:
    """A recording and the way it is replayed, for one row of the results table.

    Paths are relative to the data folder.
    """

    title: str
    path: str
    sensors: str
    initial: str = "unknown"
    truth: str | None = None
    omitted: tuple[type, ...] = ()
    """Measurement types that are removed from the log."""
    egos: tuple[str, ...] | None = None
    """The robots whose estimates are scored. The default is all robots."""
    peers: tuple[str, ...] | None = None
    """The peers that are scored. The default is all robots, without beacons."""


RECORDINGS = (
    *(Recording(f"MRCLAM {n}", f"mrclam{n}", "camera range and bearing") for n in (4, 6, 9)),
    *(Recording(f"MRCLAM {n}", f"mrclam{n}", "camera range", omitted=(Bearing,)) for n in (4, 6, 9)),
    Recording("TIERS", "tiers/tiers.pyfg", "UWB", truth="tiers/tiers_truth.csv", egos=(*"ABCD",), peers=(*"ABCD",)),
    Recording("TIERS, two robots", "tiers/two_robots", "UWB", "known"),
    *(Recording(f"UPF {n}", f"upf{n}", "UWB", initial) for n in (1, 4) for initial in ("unknown", "known")),
    Recording("MURP 16", "murp16", "UWB"),
    Recording("Plaza 2", "plaza2/plaza2.pyfg", "radio range", truth="plaza2/truth.csv", egos=("A",), peers=(*"BCDE",)),
    Recording("Warthog", "warthog", "UWB and gyro", "known"),
    Recording("Warthog", "warthog", "UWB and gyro"),
    Recording("Warthog", "warthog", "UWB", "known", omitted=(YawRate,)),
    Recording("Labyrinth", "labyrinth", "UWB to anchors"),
    Recording("BLE", "ble", "RSSI to anchors", "known"),
    Recording("BLE", "ble", "RSSI to anchors"),
    Recording("MILUV", "miluv", "UWB and heights"),
)


def measure(options: Options) -> str:
    """Return the table of all recordings that the data folder contains."""
    assert options.data is not None
    missing = sorted({row.path for row in RECORDINGS if not (options.data / row.path).exists()})
    rows = [_row(recording, options) for recording in RECORDINGS if recording.path not in missing]
    if not rows:
        raise dgorl.DgorlError(f"{options.data}: this folder contains none of {', '.join(missing)}")
    note = f"\n\nThese recordings were absent and are not measured: {', '.join(missing)}." if missing else ""
    return table(("Recording", "Sensors", "Initial poses", *SCORE_COLUMNS, "Initialization (s)"), rows) + note


def _row(recording: Recording, options: Options) -> list[str]:
    log = load(recording, options)
    records = run(log, recording.initial, egos=recording.egos)
    pairs = [pair for pair in records.between_robots() if pair.peer in (recording.peers or log.robots)]
    return [
        recording.title,
        recording.sensors,
        recording.initial,
        *score(pairs).cells(),
        median_initialization_time(pairs),
    ]


def load(recording: Recording, options: Options) -> Log:
    """Read a recording, with its ground truth and without the omitted measurements."""
    assert options.data is not None
    log = dgorl.open(options.data / recording.path)
    truth = read_truth(options.data / recording.truth, log.members) if recording.truth else log.truth
    end = known_at(log.measurements[0]) + options.seconds
    kept = tuple(m for m in log.measurements if known_at(m) <= end and not isinstance(m, recording.omitted))
    return replace(log, measurements=kept, truth=truth)
