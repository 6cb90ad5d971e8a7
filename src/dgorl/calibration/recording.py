"""Fits every sensor of a log that has ground truth."""

from __future__ import annotations

from dataclasses import replace

from dgorl.calibration.comparison import compare
from dgorl.calibration.fit import Fit
from dgorl.calibration.motion import fit_motion
from dgorl.calibration.sensors import fit_bearings, fit_ranges, fit_rssi
from dgorl.calibration.statistics import FEWEST
from dgorl.errors import LogError
from dgorl.logs.log import Log
from dgorl.sensing.kinds import BY_NAME

FITTED_KINDS = ("rssi", "range", "bearing")


def fit_recording(log: Log) -> tuple[Fit, ...]:
    """Fit the odometry and each kind of measurement that has enough data, followed by the devices that differ.

    Raises LogError if nothing can be fitted.
    """
    fits = [*fit_motion(log)]
    rssi, ranges, bearings = (compare(log, BY_NAME[name]) for name in FITTED_KINDS)
    fits += [fit_rssi(rssi)] if len(rssi.stamp) >= FEWEST else []
    fits += fit_ranges(ranges) if len(ranges.stamp) >= FEWEST else []
    fits += [fit_bearings(bearings)] if len(bearings.stamp) >= FEWEST else []
    if not any(fit.values for fit in fits):
        what = f"too little data to fit; record at least {FEWEST} measurements with ground truth, or minutes of driving"
        raise LogError(log.path, None, what)
    devices: dict[str, Fit] = {}
    for fit in (fit for fit in fits if fit.of):
        other = devices.get(fit.of, replace(fit, rows=0))
        devices[fit.of] = replace(fit, rows=other.rows + fit.rows, values={**other.values, **fit.values})
    return (*(fit for fit in fits if not fit.of), *(devices[name] for name in sorted(devices)))
