"""The variants of a team. Each function returns None if it does not apply to that team."""

from collections.abc import Callable, Mapping
from dataclasses import fields, replace
from functools import partial
from typing import Any

import numpy as np

from dgorl import Bearing, Fix, Range, RelativePose, Rssi, YawRate, se2
from dgorl.occupancy.grid import OccupancyMap
from dgorl.sensing.kinds import robots_of
from tests.support.relations.teams import Team

T_NEW_WORLD = np.array([-1800.0, 3100.0, 2.2])
UNIX_TIME_S = 1_800_000_002.0
"""This shift also moves the checkpoints relative to the data."""
LINKS = (Range, Rssi, Bearing, RelativePose)


def _with_log(team: Team, **changes: Any) -> Team:
    return team._replace(log=replace(team.log, **changes))


def in_another_frame(team: Team) -> Team:
    log = team.log

    def move(*pose: float) -> tuple[float, ...]:
        return tuple(se2.compose(T_NEW_WORLD, (*pose, 0.0)[:3]).tolist())

    def move_fix(fix: Fix) -> Fix:
        x, y, theta = move(fix.x, fix.y, fix.theta)
        return replace(fix, x=x, y=y, theta=theta)

    site_map = log.configuration["site_map"]
    settings = {"site_map": OccupancyMap.from_cells(site_map.cells(), site_map.resolution, move(*site_map.origin))}
    if beacons := log.configuration.get("beacons"):
        settings["beacons"] = {name: move(*position)[:2] for name, position in beacons.items()}
    return _with_log(
        team,
        configuration={**log.configuration, **settings},
        measurements=tuple(move_fix(m) if isinstance(m, Fix) else m for m in log.measurements),
        truth={name: np.array([(t, *move(*pose)) for t, *pose in rows]) for name, rows in log.truth.items()},
        starts={name: replace(start, pose=move(*start.pose)) for name, start in log.starts.items()},
    )


def with_other_names(team: Team) -> Team:
    """Give each robot the name of the next one, which changes their order."""
    log = team.log
    names = dict(zip(log.robots, (*log.robots[1:], log.robots[0]), strict=True))

    def rename(m: Any) -> Any:
        values = ((each.name, getattr(m, each.name)) for each in fields(m))
        return replace(m, **{key: names[value] for key, value in values if isinstance(value, str) and value in names})

    def rekey(by_name: Mapping[str, Any]) -> dict[str, Any]:
        return {names.get(name, name): value for name, value in by_name.items()}

    settings = {key: rekey(value) if isinstance(value, Mapping) else value for key, value in log.configuration.items()}
    measurements = tuple(map(rename, log.measurements))
    return _with_log(
        team, configuration=settings, measurements=measurements, truth=rekey(log.truth), starts=rekey(log.starts)
    )


def on_another_clock(team: Team) -> Team:
    log = team.log

    def shift(timed: Any) -> Any:
        names = {"stamp", "start", "end"}.intersection(each.name for each in fields(timed))
        return replace(timed, **{name: getattr(timed, name) + UNIX_TIME_S for name in names})

    return _with_log(
        team,
        measurements=tuple(map(shift, log.measurements)),
        truth={name: rows + np.array([UNIX_TIME_S, 0.0, 0.0, 0.0]) for name, rows in log.truth.items()},
        starts={name: shift(start) for name, start in log.starts.items()},
    )


def without_setting(name: str, team: Team) -> Team | None:
    settings = dict(team.log.configuration)
    return None if settings.pop(name, None) is None else _with_log(team, configuration=settings)


def without_measurements(is_removed: Callable[[Any], bool], team: Team) -> Team | None:
    """Remove some measurements, provided that there are any, and that some link remains."""
    kept = tuple(m for m in team.log.measurements if not is_removed(m))
    applies = len(kept) < len(team.log.measurements) and any(isinstance(m, LINKS) for m in kept)
    return _with_log(team, measurements=kept) if applies else None


def without_kind(kind: type, team: Team) -> Team | None:
    return without_measurements(lambda m: isinstance(m, kind), team)


def without_anchors(team: Team) -> Team | None:
    anchors = set(team.log.configuration.get("beacons", ()))
    rest = without_measurements(lambda m: not anchors.isdisjoint(robots_of(m)), team)
    return rest and without_setting("beacons", rest)


def without_initial_poses(team: Team) -> Team | None:
    return team._replace(initial="unknown") if team.initial == "known" else None


SYMMETRIES = {"Another frame": in_another_frame, "Other names": with_other_names, "Another clock": on_another_clock}
REMOVALS = {
    "No map": partial(without_setting, "site_map"),
    "No odometry type": partial(without_setting, "odometry"),
    "No initial poses": without_initial_poses,
    "No anchors": without_anchors,
    "No gyros": partial(without_kind, YawRate),
    "No fixes": partial(without_kind, Fix),
    "No ranges": partial(without_kind, Range),
    "No RSSI": partial(without_kind, Rssi),
    "No bearings": partial(without_kind, Bearing),
    "No relative poses": partial(without_kind, RelativePose),
}
