"""Decides which parts of an estimator's saved state still hold under the settings of the next run."""

from collections.abc import Collection, Mapping
from dataclasses import replace

import msgspec

from dgorl.configuration import ANTENNA_MARK
from dgorl.estimator.pipeline.saved.state import OutdatedFixes, SavedState
from dgorl.estimator.sensors.obstacles import OBSTACLE_BIAS
from dgorl.protocol.journal.schema import Run, with_hashed_map
from dgorl.protocol.releases import Settings

_OF_SENSORS = ("motion", "radio", "ranging", "bearings", "priors", "calibration", "corrections")
_BY_ROBOT = ("antennas", "devices", "odometry")
_OF_SITE = ("beacons", "clock", "origin", "origin_yaw")
_OF_GNSS = ("origin", "origin_yaw", "gnss_antennas")


def carry_over(saved: Run | None, run: Run) -> SavedState | None:
    """Return the state with which a new ``run`` begins. ``saved`` is the run that saved last, with its newest state."""
    if saved is None or saved.state is None:
        return None
    old, new = (msgspec.json.decode(msgspec.json.encode(with_hashed_map(each).settings)) for each in (saved, run))
    added_or_retired = set(saved.robots) ^ set(run.robots)
    with_new_key = {robot for robot, key in saved.keys.items() if run.keys.get(robot, key) != key}
    replaced = added_or_retired | with_new_key
    names = {*run.robots, *(new.get("beacons") or ())}
    state = replace(
        saved.state.among(names),
        calibration={name: own for name, own in saved.state.calibration.items() if name not in replaced},
        jumps=tuple(each for each in saved.state.jumps if added_or_retired.isdisjoint(each[:2])),
        distrusted=tuple(each for each in saved.state.distrusted if each[0] not in replaced),
    )
    if _select_sensors(old, replaced) != _select_sensors(new, replaced):  # A calibration is relative to the settings.
        state = replace(state, calibration={}, noise={}, has_other_sensors=True)
    if old.get("site_map") != new.get("site_map"):  # Another map counts the obstacles differently.
        state = _without_obstacle_bias(state)
    if any(old.get(name) != new.get(name) for name in _OF_SITE) or not set(run.starts) <= set(saved.starts):
        state = replace(state, components=())
    return _follow_survey(state, old, new)


def _without_obstacle_bias(state: SavedState) -> SavedState:
    calibration = {
        owner: {name: moments for name, moments in own.items() if name != OBSTACLE_BIAS.name}
        for owner, own in state.calibration.items()
    }
    return replace(state, calibration=calibration)


def _follow_survey(state: SavedState, old: Settings, new: Settings) -> SavedState:
    """Return the state without its world frame, if the settings that turn docks and GNSS into fixes have changed."""
    old_docks, new_docks = (dict(each.get("docks") or {}) for each in (old, new))
    has_moved = any(new_docks.get(name, pose) != pose for name, pose in old_docks.items())
    gone = [tuple(pose) for pose in old_docks.values() if pose not in new_docks.values()]
    has_new_pose = any(pose not in old_docks.values() for pose in new_docks.values())
    # Docks that were only added, removed or renamed leave the world frame as it is.
    if has_moved or (gone and has_new_pose) or any(old.get(name) != new.get(name) for name in _OF_GNSS):
        earlier = () if state.outdated is None else state.outdated.docks
        # Surveyed beacons tie their component to the world, so it cannot be kept without it.
        components = () if new.get("beacons") else tuple(each.without_world() for each in state.components)
        outdated = OutdatedFixes(docks=(*earlier, *gone))
        state = replace(state, components=components, has_fixes=False, distrusted=(), outdated=outdated)
    if state.outdated is None:
        return state
    unused = (pose for pose in state.outdated.docks if list(pose) not in new_docks.values())
    return replace(state, outdated=replace(state.outdated, docks=tuple(unused)))


def _select_sensors(settings: Settings, ignored: Collection[str]) -> list[object]:
    """Return the settings that describe the sensors, without the entries of some robots."""
    found = [settings.get(name) for name in _OF_SENSORS]
    for entries in (settings.get(name, {}) for name in _BY_ROBOT):
        if isinstance(entries, Mapping):
            entries = {key: value for key, value in entries.items() if key.partition(ANTENNA_MARK)[0] not in ignored}
        found.append(entries)
    return found
