"""Finds out from the supplied values whether somebody has calibrated a team."""

from __future__ import annotations

from math import inf

from dgorl.estimator.calibration.parameters import Provenance
from dgorl.estimator.sensors.models import CALIBRATION_GROUPS, supplied_groups
from dgorl.estimator.store.store import MeasurementStore
from dgorl.sensing.kinds import DEFAULT_BEARING_SIGMA, DEFAULT_RANGE_SIGMA


def find_provenance(store: MeasurementStore, g: float) -> tuple[Provenance, bool]:
    """Return how well calibrated the sensors appear from the supplied values, and whether to estimate shadowing."""
    sigmas = {kind: table.between(store.horizon(g), g, ends=False).sigma for kind, table in store.tables.items()}
    is_rssi_noise_unknown = len(sigmas["rssi"]) > 0 and store.given.radio.reciprocity is None
    # A declared RSSI noise holds in line of sight. Next to ranges, RSSI matters only where obstacles shadow the link.
    has_shadowing = is_rssi_noise_unknown or (len(sigmas["rssi"]) > 0 and len(sigmas["range"]) > 0)
    if is_rssi_noise_unknown or DEFAULT_RANGE_SIGMA in sigmas["range"] or DEFAULT_BEARING_SIGMA in sigmas["bearing"]:
        return Provenance.UNKNOWN, has_shadowing
    robots = {s.key.robot for s in store.segments if not s.key.beacon and s.key.begin < g}
    is_declared = all(store.covariance_since.get(robot, inf) < g for robot in robots)
    # A stated noise says nothing about a bias, so the user must also have supplied each sensor's calibration.
    needed = {CALIBRATION_GROUPS.get(kind) for kind, sigma in sigmas.items() if len(sigma)}
    if needed - {"path_loss"}:  # RSSI cannot calibrate odometry, so a wide prior would only add uncertainty.
        needed |= {"speed_scale", "turn_scale"}
    is_declared &= bool(needed) and needed <= supplied_groups(store.given)
    return Provenance.DECLARED if is_declared else Provenance.UNKNOWN, has_shadowing
