"""Finds the radios in a table of distances and RSSI that do not follow the same path-loss model as the others."""

import numpy as np

from dgorl.se2 import Array
from dgorl.tools.calibration.sensors import path_loss_design
from dgorl.tools.calibration.statistics import Mask, student
from dgorl.tools.calibration.table import FEWEST, Table

MIN_EXPONENT = 1.0
"""A radio is an outlier if its path-loss exponent is significantly below this. Free space has 2, and a corridor 1.3."""
MAX_RESIDUAL_RATIO = 2.5
"""A radio is an outlier if its residuals are this many times as large as those of the other radios."""
MAX_OFFSET_DB = 10.0
"""A radio is an outlier if it differs from the median radio by this many dB. At an exponent of 3, that doubles a range.
"""


def find_outlier_radios(table: Table) -> dict[str, str]:
    """Return the name of each radio whose RSSI disagrees with the other radios or with distance, and the reason.

    The model has one RSSI offset per location, which accounts for walls, and one per radio, which accounts for
    antennas. Identifying a radio that disagrees with the others needs at least three radios.
    """
    radios = [str(radio) for radio in np.unique(table.radios)] if (table.radios != "").all() else []
    outliers = {radio: reason for radio in radios if (reason := _flat_response(table, table.radios == radio))}
    while len(remaining := [radio for radio in radios if radio not in outliers]) > 2:
        score, reason, radio = max(
            (*_outlier_score(table, radio, [r for r in remaining if r != radio]), radio) for radio in remaining
        )
        if score <= 1.0:
            break
        outliers[radio] = reason
    return outliers


def _design(table: Table, radios: list[str]) -> Array:
    """Return the design matrix for regressing RSSI on log distance, with one offset per location and one per radio.

    The first of ``radios`` is the reference, and has no column.
    """
    sets, names = np.unique(table.sets), np.array(radios[1:], dtype=str)
    columns = path_loss_design(table.distance)[:, 1:], table.sets[:, None] == sets, table.radios[:, None] == names
    return np.column_stack(columns).astype(float)


def _flat_response(table: Table, selected: Mask) -> str:
    """Return a reason if the RSSI of the selected rows barely falls with distance, and otherwise an empty string."""
    design, rssi = _design(table, [])[selected], table.rssi[selected]
    design = design[:, design.any(axis=0)]
    dof = len(rssi) - design.shape[1]
    if dof < FEWEST - 2 or np.linalg.matrix_rank(design) < design.shape[1]:
        return ""
    model = np.linalg.lstsq(design, rssi, rcond=None)[0]
    variance = ((rssi - design @ model) ** 2).sum() / dof * np.linalg.inv(design.T @ design)[0, 0]
    if model[0] + student(dof) * np.sqrt(variance) > MIN_EXPONENT:
        return ""
    return f"its RSSI barely falls with distance (exponent {model[0]:.1f})"


def _outlier_score(table: Table, radio: str, others: list[str]) -> tuple[float, str]:
    """Return an outlier score for one radio, where values above 1 mark an outlier, and the reason."""
    reference = np.isin(table.radios, others)
    selected = (table.radios == radio) & np.isin(table.sets, table.sets[reference])
    design = _design(table, others)
    design = design[:, design[reference].any(axis=0)]
    if selected.sum() < FEWEST or np.linalg.matrix_rank(design[reference]) < design.shape[1]:
        # Locations that have no radio in common cannot be compared.
        return 0.0, ""
    model = np.linalg.lstsq(design[reference], table.rssi[reference], rcond=None)[0]
    error = table.rssi - design @ model
    sigma = float(np.sqrt((error[reference] ** 2).sum() / max(reference.sum() - len(model), 1)))
    levels = np.append(model[-len(others) + 1 :], 0.0)
    level, scatter = float(error[selected].mean() - np.median(levels)), float(error[selected].std())
    if scatter / (MAX_RESIDUAL_RATIO * sigma) >= abs(level) / MAX_OFFSET_DB:
        steps = {
            str(name): float(error[selected & (table.sets == name)].mean()) for name in np.unique(table.sets[selected])
        }
        low, high = min(steps, key=steps.__getitem__), max(steps, key=steps.__getitem__)
        reason = f"its residuals are {scatter:.1f} dB, compared with {sigma:.1f} dB for the other radios"
        if steps[high] - steps[low] > 2.0 * scatter:
            reason += f", and relative to them it is {steps[high] - steps[low]:.0f} dB stronger in {high} than in {low}"
        return scatter / (MAX_RESIDUAL_RATIO * sigma), reason
    return abs(
        level
    ) / MAX_OFFSET_DB, f"it is {abs(level):.0f} dB {'stronger' if level > 0 else 'weaker'} than the others"
