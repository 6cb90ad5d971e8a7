"""Fits every sensor of a log that has ground truth."""

from dataclasses import replace

import numpy as np

from dgorl.errors import LogError
from dgorl.io.text import brief, counted
from dgorl.logs.log import Log
from dgorl.logs.truth import fixed_truth
from dgorl.measurements import Range, Scalar
from dgorl.sensing.kinds import BY_NAME, robots_of
from dgorl.tools.calibration.clear_ranges import find_truly_blocked
from dgorl.tools.calibration.comparison import compare
from dgorl.tools.calibration.fit import Fit
from dgorl.tools.calibration.heights import fit_true_offsets
from dgorl.tools.calibration.motion import fit_motion
from dgorl.tools.calibration.sensors import fit_bearings, fit_ranges, fit_rssi
from dgorl.tools.calibration.statistics import FEWEST

FITTED_KINDS = ("rssi", "range", "bearing")
_LARGEST_OFFSET_M, _LARGEST_SCATTER_M = 2.0, 0.5
"""Ranges to a beacon with a larger median error, or more scatter about it, show that its position is not true."""


def fit_recording(log: Log) -> tuple[Fit, ...]:
    """Fit the odometry and each kind of measurement that has enough data, followed by the devices that differ.

    Raises LogError if nothing can be fitted.
    """
    fits = [*fit_motion(log)] if log.robots else []
    blocked = find_truly_blocked(log)
    if blocked:
        log = replace(
            log, measurements=tuple(m for m in log.measurements if not (isinstance(m, Range) and m in blocked))
        )
    log, notes = _with_surveyed_beacons(log)
    if blocked:
        notes.append(f"The site map shows {counted(len(blocked), 'range')} blocked, and only the others are fitted.")
    rssi, ranges, bearings = (compare(log, BY_NAME[name]) for name in FITTED_KINDS)
    fits += [fit_rssi(rssi)] if len(rssi.stamp) >= FEWEST else []
    fits += fit_ranges(ranges) if len(ranges.stamp) >= FEWEST else []
    fits += [fit_bearings(bearings)] if len(bearings.stamp) >= FEWEST else []
    if not any(fit.values for fit in fits):
        what = f"too little data to fit; record at least {FEWEST} measurements with ground truth, or minutes of driving"
        raise LogError(log.path, None, "".join([what, *(f". {note.removesuffix('.')}" for note in notes)]))
    fits += fit_true_offsets(log)
    fits[0] = replace(fits[0], notes=(*fits[0].notes, *notes))
    devices: dict[str, Fit] = {}
    for fit in (fit for fit in fits if fit.of):
        other = devices.get(fit.of, replace(fit, rows=0))
        devices[fit.of] = replace(fit, rows=other.rows + fit.rows, values={**other.values, **fit.values})
    return (*(fit for fit in fits if not fit.of), *(devices[name] for name in sorted(devices)))


def _with_surveyed_beacons(log: Log) -> tuple[Log, list[str]]:
    """Return the log with the beacons' positions as their ground truth, and notes on the radios that have none.

    A position that the ranges contradict is not used, because the ground truth may be in another frame.
    """
    measured = [m for m in log.measurements if isinstance(m, Scalar)]
    lacking = {name for m in measured for name in robots_of(m)} - log.truth.keys()
    places = {name: at for name, at in log.settings().beacons.items() if at is not None and name in lacking}
    surveyed = fixed_truth({name: (at[0], at[1]) for name, at in places.items()}, np.array([m.stamp for m in measured]))
    misplaced = list[str]()
    if surveyed:
        ranges = compare(replace(log, truth={**log.truth, **surveyed}), BY_NAME["range"])
        for name in sorted(surveyed):
            pairs = [k for k, pair in enumerate(ranges.names) if name in pair and not surveyed.keys() >= set(pair)]
            errors = (ranges.measured - ranges.distance)[np.isin(ranges.pair, pairs)]
            offset = float(np.median(errors)) if len(errors) else 0.0
            if (
                abs(offset) > _LARGEST_OFFSET_M
                or np.sum(np.abs(errors - offset) > _LARGEST_SCATTER_M) > len(errors) / 2
            ):
                misplaced.append(name)
                del surveyed[name]
    notes = []
    if misplaced:
        notes.append(
            f"The positions of {brief(', '.join(misplaced))} are not used, because the ranges contradict them. "
            "Check that `beacons` and the ground truth are in the same frame, and that all lengths are in meters."
        )
    if unknown := sorted(lacking - places.keys()):
        notes.append(f"There is neither ground truth nor a position under `beacons` for {brief(', '.join(unknown))}.")
    return replace(log, truth={**log.truth, **surveyed}), notes
