"""Fits the log-distance path-loss model to a table of distances and RSSI.

The rows are assumed to be independent, so the intervals are those of ordinary least squares.
"""

from collections.abc import Mapping, Set

import numpy as np

from dgorl.errors import LogError
from dgorl.se2 import Array
from dgorl.tools.calibration.fit import Fit, Panel
from dgorl.tools.calibration.radios import find_outlier_radios
from dgorl.tools.calibration.sensors import path_loss_design
from dgorl.tools.calibration.statistics import Value, interval, student
from dgorl.tools.calibration.table import FEWEST, Table
from dgorl.tools.evaluation.metrics import nees_band


def fit_table(table: Table) -> tuple[Fit, ...]:
    """Fit path-loss models to a table of distances and RSSI: one overall, and one per label in its ``set`` column.

    The overall model leaves out radios that disagree with the others. Raises LogError if the distances do not vary, or
    if RSSI does not fall with distance.
    """
    outliers = find_outlier_radios(table)
    is_inlier = ~np.isin(table.radios, list(outliers))
    model = least_squares(table.distance[is_inlier], table.rssi[is_inlier])
    if model is None or model["path_loss_exponent"].value <= 0:
        what = "RSSI does not fall with distance" if np.ptp(table.distance) else "all distances are the same"
        raise LogError(table.path, None, f"{what}, so no model can be fitted; measure from 1 m to the maximum range")
    notes = tuple(f"Radio {radio} is left out: {why}." for radio, why in outliers.items())
    fits = [Fit("radio", int(is_inlier.sum()), model, notes=notes, panels=_panels(table, model, set(outliers)))]
    sets = np.unique(table.sets)
    for name in sets if len(sets) > 1 else []:
        in_set = table.sets == name
        for rows, of in ((in_set, name), (in_set & is_inlier, f"{name}, without outliers")):
            model = least_squares(table.distance[rows], table.rssi[rows])
            if model is not None and (of == name or (in_set & ~is_inlier).any()):
                fits.append(Fit("radio", int(rows.sum()), model, of=str(of)))
    return tuple(fits)


def least_squares(distance: Array, rssi: Array) -> Mapping[str, Value] | None:
    """Fit the RSSI at 1 m, the path-loss exponent and σ, with confidence intervals. Return None for too little data."""
    dof = len(rssi) - 2
    if dof < FEWEST - 2 or np.ptp(np.log(distance)) < 1e-6:
        return None
    design = path_loss_design(distance)
    model = np.linalg.lstsq(design, rssi, rcond=None)[0]
    squares = float(((rssi - design @ model) ** 2).sum())
    half = student(dof) * np.sqrt(squares / dof * np.diag(np.linalg.inv(design.T @ design)))
    low, high = nees_band(1, dof)
    return {
        "rssi_at_1m_dbm": interval(model[0], half[0]),
        "path_loss_exponent": interval(model[1], half[1]),
        "sigma_db": Value(*(float(np.sqrt(squares / by)) for by in (dof, high, low))),
    }


def _panels(table: Table, model: Mapping[str, Value], outliers: Set[str]) -> tuple[Panel, ...]:
    """Return plots of RSSI and its residuals, grouped by radio or else by the table's ``set`` column."""
    x, y, x_label = table.distance, table.rssi, "distance [m]"
    expected = path_loss_design(x) @ [model[name].value for name in ("rssi_at_1m_dbm", "path_loss_exponent")]
    sigma = np.full(len(x), model["sigma_db"].value)
    names = table.radios if (table.radios != "").any() else table.sets
    groups = [f"{name} (left out)" if name in outliers else str(name) for name in names]
    return (
        Panel("RSSI", x_label, "measured [dBm]", x, y, expected, sigma, groups),
        Panel("RSSI residuals", x_label, "error [dB]", x, y - expected, 0 * sigma, sigma, groups),
    )
