"""Selects the calibration method that suits an input file."""

import dataclasses
from collections.abc import Iterable, Mapping
from pathlib import Path

from dgorl.configuration import supplied_settings
from dgorl.errors import LogError
from dgorl.logs import formats
from dgorl.logs.account import ReadReport
from dgorl.logs.bags.options import GUESSED, BagOptions
from dgorl.logs.corrections import apply_corrections
from dgorl.logs.log import Log
from dgorl.logs.truth import with_truth_from
from dgorl.tools.calibration.antennas import fit_antenna_offsets
from dgorl.tools.calibration.fit import Fit
from dgorl.tools.calibration.learned import fit_estimated
from dgorl.tools.calibration.path_loss import fit_table
from dgorl.tools.calibration.recording import fit_recording
from dgorl.tools.calibration.table import read_table


def calibrate(path: Path, truth: Path | None = None, bag: BagOptions = GUESSED) -> tuple[Fit, ...]:
    """Fit the sensors of a log, or the radios of a ``.csv`` survey table.

    ``truth`` is a ground truth file that replaces the log's own. ``bag`` says how to read a ROS bag. Raises LogError if
    the input cannot be read or has too little data.
    """
    return fit_input(path, truth, bag)[0]


def fit_input(path: Path, truth: Path | None, bag: BagOptions) -> tuple[tuple[Fit, ...], Log | None]:
    """Return the fits of :func:`calibrate`, and the log that they were made from, or None for a survey table."""
    report = ReadReport()
    if path.suffix.lower() in (".csv", ".tsv") and path.is_file():
        if truth is not None:
            raise LogError(path, None, "a survey table already contains the true distances; leave out --truth")
        return _with_input_notes(fit_table(read_table(path, report)), report.notes, report.skipped), None
    log = formats.read(path, bag=bag, config=bag.config)
    if bag.config is not None:
        log = dataclasses.replace(log, configuration=supplied_settings(log.settings(bag.config)))
    log = apply_corrections(log, log.settings())[0]
    if truth is not None:
        log = with_truth_from(log, truth, report)
    fits = _fit_log(log)
    return _with_input_notes(fits, (*log.notes, *report.notes), {**log.skipped, **report.skipped}), log


def _fit_log(log: Log) -> tuple[Fit, ...]:
    """Return the fits of a log, the team's first. The offsets of the antennas may be all that it determines."""
    antennas = tuple(fit_antenna_offsets(log, log.settings()))
    try:
        fits = fit_recording(log) if log.truth else fit_estimated(log)
    except LogError as error:
        if not any(fit.values for fit in antennas):
            hints = "".join(f". {note.removesuffix('.')}" for fit in antennas for note in fit.notes)
            raise LogError(log.path, None, error.what + hints) from error
        fits = (Fit("ranging", 0, {}, notes=("The log determines only the offsets of the antennas.",)),)
    return (*fits, *antennas)


def _with_input_notes(fits: tuple[Fit, ...], notes: Iterable[str], skipped: Mapping[str, int]) -> tuple[Fit, ...]:
    """Add the reader's assumptions and the rows that it left out to the notes of the first fit."""
    left_out = (f"Rows left out: {count} ({reason})." for reason, count in skipped.items())
    return (dataclasses.replace(fits[0], notes=(*fits[0].notes, *notes, *left_out)), *fits[1:])
