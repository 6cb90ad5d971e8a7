"""Every documented setting changes the estimates of a small team.

Results are compared only for exact equality, so these tests do not depend on how accurate the estimator is.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cache
from typing import Any, NamedTuple

import pytest

from dgorl import Configuration, Fix, Scenario, localize, simulate
from dgorl.configuration import merge
from dgorl.io.text import as_dict
from dgorl.logs.log import Live, LiveStep, Log, Part, in_order
from dgorl.logs.odometry_timeline import as_displacement
from dgorl.measurements import Movement, Range, known_at
from dgorl.replay import known_starts
from dgorl.sensing.fixes import dock_fix, project_gnss
from tests.support.carts import cart_log
from tests.support.site_maps import map_of

TEAM: dict[str, Any] = {"robots": 3, "area": 8.0, "period": 0.2, "steps": 35, "seed": 1, "route": "warehouse"}


class Scene(NamedTuple):
    """A simulated team, the settings that others need in order to matter, the initial poses, and an edit of the log."""

    scenario: Mapping[str, Any] = {}
    settings: Mapping[str, Any] = {}
    initial: str = "known"
    edit: Callable[[Log], Log] = lambda log: log
    convert: Callable[[Configuration], list[Fix]] = lambda configuration: []
    """Gives further measurements, which the inputs convert with the settings."""


def dock_and_gnss(configuration: Configuration) -> list[Fix]:
    positions = (project_gnss(Fix("r1", stamp, 48.00001, 11.0), configuration) for stamp in (2.0, 3.0, 4.0))
    return [dock_fix("r1", 0.5, "left", configuration), *positions]


def with_jumping_map(log: Log) -> Log:
    return replace(
        log,
        measurements=tuple(
            replace(m, x=m.x + 8.0) if isinstance(m, Fix) and m.stamp > 5.0 else m for m in log.measurements
        ),
    )


def with_silent_robot(log: Log) -> Log:
    kept = (m for m in log.measurements if not (isinstance(m, Movement) and m.robot == "r2" and m.end > 4.3))
    return replace(log, measurements=tuple(kept))


def with_stated_covariances(log: Log) -> Log:
    stated = (1e-3, 0.0, 0.0, 1e-3, 0.0, 1e-3)
    rows = (replace(as_displacement(m), covariance=stated) if isinstance(m, Movement) else m for m in log.measurements)
    return replace(log, measurements=tuple(rows))


def with_late_ranges(log: Log) -> Log:
    """Return the log as a journal of r1, which receives the first ranges only at its end."""
    batches = {now: [] for now in range(1, 18)}
    for m in (*known_starts(log), *log.measurements):
        batches[17 if isinstance(m, Range) and m.stamp < 2.0 else int(known_at(m)) + 1].append(m)
    steps = (
        LiveStep(float(now), (Part(tuple(batch), ("r1", 0)),), ("r1", 0) if now == 1 else None)
        for now, batch in batches.items()
    )
    return replace(log, live=Live("r1", tuple(steps)))


RANGES = {"sensors": ("range",)}
SCENES = {
    "plain": Scene(),
    "gyro": Scene({"gyro": True, "gyro_rate": 10.0}),
    "graph": Scene({"steps": 15}, {"optimize": "every_update", "radio": {"kernel": "huber"}}),
    "search": Scene(RANGES | {"steps": 60}, initial="unknown"),
    "parked": Scene(RANGES | {"route": "none", "motion": "static"}, initial="unknown"),
    "straight": Scene(RANGES | {"route": "none", "motion": "straight", "steps": 110}, initial="unknown"),
    "sigma": Scene(settings={"ranging": {"sigma": 0.1}}),
    "nlos": Scene(RANGES | {"nlos": 0.4, "nlos_burst": 2.0}),
    "strict": Scene(settings={"status": {"accuracy": 1e-4, "accuracy_per_metre": 0.0}}),
    "beacon": Scene({"beacons": 2}),
    "four": Scene({"robots": 4}),
    "convoy": Scene(RANGES | {"route": "convoy", "steps": 60}, {"maneuvers": {"warning": 0.01}}),
    "late": Scene(RANGES | {"steps": 75}, edit=with_late_ranges),
    "silent": Scene(edit=with_silent_robot),
    "off": Scene(RANGES | {"route": "none", "motion": "static"}, edit=with_silent_robot),
    "stated": Scene(edit=with_stated_covariances),
    "fixes": Scene({}, {"docks": {"left": [0.0, 0.0, 0.0]}, "origin": [48.0, 11.0]}, "unknown", convert=dock_and_gnss),
    "jump": Scene(RANGES | {"fixes": ("map",), "steps": 80}, initial="unknown", edit=with_jumping_map),
    "angle": Scene(
        settings={"bearings": {"mirrored": True}},
        initial="unknown",
        edit=lambda _: cart_log(lambda _: (3.0, 1.0), 7.0, antennas={"radio": (0, 0, 0)}, angle=float, robot="r1"),
    ),
}

CHANGES: dict[str, dict[str, Any]] = {
    "plain": {
        **{"period": 0.7, "calibration": False, "optimize": "every_update"},
        **{"antennas": {"r2": [0.3, 0.0, 0.0]}, "odometry": "skid_steer", "devices": {"r2": {"linear_scale": 1.1}}},
        **{"priors.range_bias": 1.0, "priors.speed_scale": 0.2, "priors.turn_scale": 0.3, "priors.range_scale": 0.1},
        **{"priors.yaw_rate_bias": 0.05, "priors.lag": 0.5, "priors.path_loss_db": 2.0, "priors.bearing_offset": 0.3},
        **{"motion.linear_scale": 1.1, "motion.angular_scale": 1.1, "motion.lag": 0.1, "motion.learned_noise": False},
        **{"motion.heading_per_second": 0.02, "motion.heading_per_radian": 0.2, "motion.heading_per_metre": 0.1},
        **{"motion.forward_per_metre": 0.1, "motion.lateral_per_metre": 0.1, "motion.position_per_second": 0.01},
        **{"radio.rssi_at_1m_dbm": -45.0, "radio.path_loss_exponent": 2.0, "radio.sigma_db": 4.0},
        **{"radio.reciprocity": 0.9, "radio.kernel": "cauchy", "radio.thinning": 1.0},
        **{"ranging.scale": 1.02, "ranging.offset": 0.1, "ranging.sigma": 0.3, "ranging.thinning": 1.0},
        **{"bearings.offset": 0.1, "bearings.sigma": 0.2, "bearings.thinning": 1.0, "bearings.mirrored": True},
        **{"ranging.kernel": "none", "bearings.kernel": "none", "status.heading": 1e-3},
        "priors.height_offset": 1.5,
        "site_map": map_of((3.9, 0, 4.1, 8), (0, 3.9, 8, 4.1)),
        "corrections": [{"sensors": ["range"], "ignore": ["r3"]}],
    },
    "gyro": {"motion.gyro_per_second": 0.01, "motion.gyro_per_radian": 0.1},
    "graph": {
        **{"solver": "gtsam", "distribution": "gbp", "radio.width": 0.3, "ranging.width": 0.3, "bearings.width": 0.3},
        **{"radio.kernel": "cauchy", "ranging.kernel": "huber", "bearings.kernel": "huber"},
        **{"limits.diameter": 2.0, "limits.speed": 0.1, "limits.disc": [0, 0, 2], "limits.box": [0, 0, 2, 2]},
    },
    "straight": {"window": 5.0},
    "search": {"candidates": 1, "seed": 1, "reference": "r2"},
    "parked": {
        **{"maneuvers.enabled": False, "maneuvers.speed": 0.1, "maneuvers.turn_rate": 0.05},
        **{"maneuvers.clearance": 20.0, "maneuvers.turning_radius": 20.0, "maneuvers.radius": 0.2},
        "bodies": {"r2": {"speed": 0.1}},
    },
    "sigma": {"ranging.sigma_per_metre": 0.05},
    "nlos": {"ranging.link_model": False},
    "strict": {"status.accuracy": 10.0, "status.accuracy_per_metre": 10.0},
    "beacon": {"beacons": {"b1": [0.0, 0.0]}},
    "four": {"neighbourhood": 3},
    "convoy": {"maneuvers.warning": 1.0, "maneuvers.weave": 0.3, "maneuvers.leader": "r2"},
    "late": {"history": 10.0, "clock": "estimated"},
    "silent": {
        **{"motion.maximum_speed": 3.0, "motion.maximum_turn_rate": 0.5, "status.age": 0.5},
        **{"motion.predicted_speed_sigma": 0.9, "motion.predicted_turn_rate_sigma": 1.9},
    },
    "off": {"motion.stays_when_off": True},
    "stated": {"motion.stated_covariance": False},
    "fixes": {
        **{"docks": {"left": [1.0, 0.0, 0.0]}, "origin": [48.00001, 11.0]},
        **{"origin_yaw": 1.0, "gnss_antennas": {"r1": [0.3, 0.0]}},
    },
    "jump": {"fix_patience": 0.0},
    "angle": {"bearings.starts_in_front": True},
}


@cache
def log_of(scene: str) -> Log:
    log = simulate(Scenario(**TEAM | {"sensors": ("range", "bearing", "rssi")} | SCENES[scene].scenario))
    return SCENES[scene].edit(log)


def estimates(scene: str, changes: dict[str, Any]) -> list[dict[str, Any]]:
    log, (_, settings, initial, _, convert) = log_of(scene), SCENES[scene]
    configuration = merge(log.settings({"period": 1.0, **settings}), changes, "the test")
    if fixes := convert(configuration):
        log = replace(log, measurements=in_order([*log.measurements, *fixes]))
    return [tick.estimates["r1"].to_dict() for tick in localize(log, configuration, initial=initial, egos=["r1"])]


@cache
def unchanged(scene: str) -> list[dict[str, Any]]:
    found = estimates(scene, {})
    assert found == estimates(scene, {})
    return found


def test_every_setting_is_tried() -> None:
    """The reference of the configuration is generated from the same fields."""
    names = set()
    for name, value in as_dict(Configuration()).items():
        names |= {f"{name}.{key}" for key in value} if value and isinstance(value, dict) else {name}
    # These act while a log is read. See unit/live/ros2/test_lifts.py and unit/logs/test_odometry_heights.py.
    of_messages = {"detect_lifts", "heights_from_odometry"}
    assert {name for changes in CHANGES.values() for name in changes} == names - of_messages


@pytest.mark.long
@pytest.mark.parametrize(("scene", "setting"), [(scene, name) for scene in CHANGES for name in CHANGES[scene]])
def test_a_setting_changes_the_estimates(scene: str, setting: str) -> None:
    section, _, key = setting.partition(".")
    value = CHANGES[scene][setting]
    assert estimates(scene, {section: {key: value} if key else value}) != unchanged(scene)
