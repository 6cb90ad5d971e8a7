"""Decides which parts of an estimator's saved state still hold under the settings of the next run."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace

import msgspec

from dgorl.configuration import ANTENNA_MARK
from dgorl.estimator.saved.state import SavedState
from dgorl.protocol.journal.schema import Run
from dgorl.protocol.releases import Settings

_OF_SENSORS = ("motion", "radio", "ranging", "bearings", "priors", "calibration", "corrections")
_BY_ROBOT = ("antennas", "devices", "odometry")
_OF_SITE = ("beacons", "clock", "origin", "origin_yaw")


def carry_over(saved: Run | None, run: Run) -> SavedState | None:
    """Return the state with which a new ``run`` begins. ``saved`` is the run that saved last, with its newest state."""
    if saved is None or saved.state is None:
        return None
    old, new = (msgspec.json.decode(msgspec.json.encode(each.settings)) for each in (saved, run))
    replaced = set(saved.robots) ^ set(run.robots)
    names = {*run.robots, *(new.get("beacons") or ())}
    state = replace(
        saved.state.among(names),
        calibration={name: own for name, own in saved.state.calibration.items() if name not in replaced},
        jumps=tuple(each for each in saved.state.jumps if replaced.isdisjoint(each[:2])),
    )
    if _select_sensors(old, replaced) != _select_sensors(new, replaced):  # A calibration is relative to the settings.
        state = replace(state, calibration={}, noise={}, has_other_sensors=True)
    if any(old.get(name) != new.get(name) for name in _OF_SITE) or not set(run.starts) <= set(saved.starts):
        state = replace(state, components=())
    return state


def _select_sensors(settings: Settings, ignored: Collection[str]) -> list[object]:
    """Return the settings that describe the sensors, without the entries of some robots."""
    found = [settings.get(name) for name in _OF_SENSORS]
    for entries in (settings.get(name, {}) for name in _BY_ROBOT):
        if isinstance(entries, Mapping):
            entries = {key: value for key, value in entries.items() if key.partition(ANTENNA_MARK)[0] not in ignored}
        found.append(entries)
    return found
