"""The default settings of earlier releases.

Those releases wrote their defaults into journals and included them in the team hash. Reading their data therefore
needs the defaults as they were. These tables must never change.
"""

from collections.abc import Mapping
from typing import Any

from dgorl.configuration import INPUT_SETTINGS, overlay

Settings = Mapping[str, Any]

_SECTIONS = frozenset({"priors", "motion", "radio", "ranging", "bearings", "status", "limits"})


def difference(settings: Settings, base: Settings) -> dict[str, Any]:
    """Return the nested settings that are missing from ``base`` or have another value there."""
    changed = {name: value for name, value in settings.items() if name not in base or base[name] != value}
    for name in changed.keys() & base.keys():
        if isinstance(changed[name], Mapping) and isinstance(base[name], Mapping):
            changed[name] = difference(changed[name], base[name])
    return {name: value for name, value in changed.items() if name not in _SECTIONS or value != {}}


DEFAULTS_97BBDC4: Settings = {
    "window": 30.0,
    "history": 180.0,
    "period": 0.5,
    "candidates": 5,
    "seed": 0,
    "solver": "native",
    "clock": "shared",
    "motion": {
        "linear_scale": 1.0,
        "angular_scale": 1.0,
        "lag": 0.0,
        "heading_per_second": 0.007,
        "heading_per_radian": 0.10,
        "heading_per_metre": 0.04,
        "forward_per_metre": 0.06,
        "lateral_per_metre": 0.02,
        "position_per_second": 0.003,
        "maximum_speed": 1.0,
        "maximum_turn_rate": 2.0,
        "predicted_speed_sigma": 0.2,
        "predicted_turn_rate_sigma": 0.5,
        "stated_covariance": True,
    },
    "radio": {
        "rssi_at_1m_dbm": -40.0,
        "path_loss_exponent": 3.0,
        "sigma_db": 2.0,
        "reciprocity": 0.0,
        "kernel": "none",
        "width": 2.0,
        "thinning": 0.0,
    },
    "ranging": {
        "scale": 1.0,
        "offset": 0.0,
        "sigma": None,
        "sigma_per_metre": 0.0,
        "kernel": "huber",
        "width": 2.0,
        "thinning": 0.0,
    },
    "bearings": {"offset": 0.0, "sigma": None, "kernel": "huber", "width": 2.0, "thinning": 0.0},
    "status": {"accuracy": 1.0, "accuracy_per_metre": 0.15, "heading": 20.0, "age": 10.0},
    "limits": {"diameter": None, "speed": None, "disc": None, "box": None},
    "antennas": {},
}

DEFAULTS_1FB5A3D: Settings = overlay(
    DEFAULTS_97BBDC4,
    {
        "distribution": "gossip",
        "neighbourhood": "all",
        "calibration": True,
        "priors": {
            "range_bias": 0.25,
            "speed_scale": 0.05,
            "turn_scale": 0.15,
            "range_scale": 0.03,
            "yaw_rate_bias": 0.01,
            "lag": 0.2,
            "path_loss_db": 6.0,
            "bearing_offset": 0.1,
        },
        "motion": {"learned_noise": True},
        "radio": {"reciprocity": None},
        "ranging": {"kernel": "cauchy"},
        "bearings": {"kernel": "cauchy"},
        "beacons": {},
    },
)


def without_released_defaults(settings: Settings) -> dict[str, Any]:
    """Return the settings that a user chose, given the full configuration that version 0.1.0 stored.

    Values that equal that release's defaults are removed.
    """
    return difference(settings, DEFAULTS_1FB5A3D if "calibration" in settings else DEFAULTS_97BBDC4)


def without_input_settings(settings: Settings) -> dict[str, Any]:
    """Return nested settings without those that only decide how a robot reads its sensors.

    The measurements already show their effect. Neither a journal nor the team's hash has them, so the robots of a
    team may differ in them.
    """
    return {name: value for name, value in settings.items() if name not in INPUT_SETTINGS}
