"""Robots circle in rooms whose walls lengthen each range by a known amount."""

from cmath import rect
from dataclasses import replace
from functools import cache
from itertools import combinations
from math import pi
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import Log, Odometry, Range
from dgorl.estimator.events import EventKind
from dgorl.logs.log import in_order
from dgorl.measurements import Start
from dgorl.tools.evaluation.obstacles import describe_nlos_bias, find_mapped_links
from dgorl.tools.evaluation.outages import describe_misplaced_map
from dgorl.tools.evaluation.records import collect
from dgorl.tools.evaluation.sensors import as_rows
from tests.support.site_maps import map_of

WALLS = (6.9, 0, 7.1, 10), (13.9, 0, 14.1, 10)
MAP = map_of(*WALLS)
ANCHORS = {"a1": 1 + 1j, "a2": 1 + 9j, "a3": 10 + 1j, "a4": 19 + 9j, "a5": 19 + 1j}
RADIUS = 1.5


@cache
def rooms(robots, nlos_bias, seconds=40, has_anchors=False):
    """Return a log without noise. The robots take the three rooms in turn."""
    rates = {f"r{k + 1}": 0.3 + 0.07 * (k % 5) for k in range(robots)}
    stamps = np.arange(0.0, seconds + 0.1, 0.5).tolist()
    anchors = ANCHORS if has_anchors else {}
    paths = {name: [at] * len(stamps) for name, at in anchors.items()}
    truth = {}
    for k, (name, rate) in enumerate(rates.items()):
        center = complex(3.5 + 7 * (k % 3), 2 + 3.7 * k % 6)
        angles = k + rate * np.array(stamps)
        paths[name] = [center + rect(RADIUS, angle) for angle in angles]
        truth[name] = np.column_stack([stamps, np.real(paths[name]), np.imag(paths[name]), angles + pi / 2])
    measurements = [Odometry(name, t - 0.5, t, RADIUS * rate, rate) for name, rate in rates.items() for t in stamps[1:]]
    for a, b in (pair for pair in combinations(paths, 2) if pair[1] in rates):
        for t, p, q in list(zip(stamps, paths[a], paths[b], strict=True))[1:]:
            walls = abs(p.real // 7 - q.real // 7)
            measurements.append(Range(b, a, t, abs(p - q) + nlos_bias * walls, 0.05))
    starts = {name: Start(0.0, tuple(rows[0, 1:].tolist())) for name, rows in truth.items()}
    settings = {"site_map": MAP, "period": 5.0, "beacons": {name: [at.real, at.imag] for name, at in anchors.items()}}
    return Log(Path("rooms"), tuple(rates), in_order(measurements), truth, starts, settings, {})


def replay(log, method=dgorl.localize, **settings):
    return collect(method(log, settings, initial="known", egos=["r1"]), log.truth)


def last_team_pose(log, **settings):
    *_, last = dgorl.localize(log, settings, initial="known", egos=["r1"])
    return last.estimates["r1"].team_pose


def learned_nlos_bias(records):
    return next((each.value for each in records.calibrations[-1].parameters if each.name == "obstacle_excess"), None)


def distance_error(records):
    """Return the largest error of the last distances from r1."""
    return max(abs(np.hypot(*each.pose[-1, :2]) - np.hypot(*each.truth[-1, :2])) for each in records.between_robots())


@pytest.mark.parametrize("nlos_bias", [0.0, 0.3])
@pytest.mark.parametrize("robots", [4, *(pytest.param(each, marks=pytest.mark.long) for each in (10, 14, 26))])
def test_a_team_of_any_size_learns_the_nlos_bias_of_a_wall(robots, nlos_bias):
    records = replay(rooms(robots, nlos_bias))
    assert learned_nlos_bias(records) == pytest.approx(nlos_bias, abs=0.06)
    assert distance_error(records) < 0.15


def test_ranges_to_anchors_show_the_nlos_bias():
    assert learned_nlos_bias(replay(rooms(1, 0.3, 80, has_anchors=True))) == pytest.approx(0.3, abs=0.06)


def test_masonry_is_learned_as_an_nlos_bias_and_not_as_an_offset():
    records = replay(rooms(1, 0.9, 80, has_anchors=True))
    assert learned_nlos_bias(records) == pytest.approx(0.9, abs=0.15)
    assert max(abs(each.value) for each in records.calibrations[-1].parameters if each.name == "range_bias") < 0.15


@pytest.mark.long
def test_blocked_links_teach_an_offset_if_the_walls_add_nothing():
    """The radios are above the walls. Each robot has a room of its own, so the map shows their links blocked."""
    log = rooms(3, 0.0, 200)
    longer = (replace(each, range=each.range + 0.15) if isinstance(each, Range) else each for each in log.measurements)
    records = replay(replace(log, measurements=tuple(longer)))
    offsets = [each.value for each in records.calibrations[-1].parameters if each.name == "range_bias"]
    assert np.mean(offsets) == pytest.approx(0.15, abs=0.04)


@cache
def with_reflection(anchor):
    """Return the log of r1 in the first room. From 30 s on, its range to an anchor grows until it is 12 m too long."""
    log = rooms(1, 0.9, 80, has_anchors=True)

    def lengthen(each):
        is_reflected = isinstance(each, Range) and each.peer == anchor
        return replace(each, range=each.range + np.clip(0.6 * (each.stamp - 30.0), 0.0, 12.0)) if is_reflected else each

    return replace(log, measurements=tuple(map(lengthen, log.measurements)))


def find_blamed(log):
    return {name for each in replay(log).events if each.kind is EventKind.REMOVAL for name in each.robots}


def test_a_reflection_behind_mapped_walls_blames_nobody():
    assert find_blamed(with_reflection("a4")) == set()


def test_the_same_error_on_a_clear_link_blames_its_anchor():
    assert find_blamed(with_reflection("a2")) == {"a2"}


def test_a_wall_that_a_link_only_grazes_is_expected_to_add_little():
    """Two anchors hang in front of walls, so some of their rays begin behind these. Their links are clear."""
    log = rooms(1, 0.9, 80, has_anchors=True)
    with_walls = map_of(*WALLS, (0.0, 0.8, 2.0, 0.85), (0.0, 9.15, 2.0, 9.2))
    usual, grazed = (last_team_pose(log, site_map=each).pose for each in (MAP, with_walls))
    assert grazed[:2] == pytest.approx(usual[:2], abs=0.02)


def test_a_team_pose_among_anchors_does_not_depend_on_the_origin_of_the_map():
    """Seen from a distant origin, the error of the heading would pass for one of the position."""
    log = rooms(1, 0.3, 40, has_anchors=True)
    start = log.starts["r1"]
    far = replace(log, starts={"r1": replace(start, pose=(start.pose[0] + 500.0, *start.pose[1:]))})
    anchors = {name: [at.real + 500.0, at.imag] for name, at in ANCHORS.items()}
    found = last_team_pose(far, site_map=map_of(*WALLS, origin=(500.0, 0.0, 0.0)), beacons=anchors)
    assert found.pose == pytest.approx(np.add(last_team_pose(log).pose, (500.0, 0.0, 0.0)), abs=0.02)
    assert found.covariance == pytest.approx(last_team_pose(log).covariance, abs=2e-3)


def test_only_a_site_with_a_map_has_the_parameter():
    assert learned_nlos_bias(replay(rooms(4, 0.3), site_map=None)) is None


@pytest.mark.long
def test_a_team_without_a_world_pose_is_located_and_keeps_the_typical_nlos_bias():
    log = rooms(4, 0.2, 60)
    records = collect(dgorl.localize(log, initial="unknown", egos=["r1"]), log.truth)
    assert all(pair.located[-1] for pair in records.between_robots())
    assert learned_nlos_bias(records) == pytest.approx(0.2)


@pytest.mark.parametrize("settings", [{"optimize": "every_update"}, {"calibration": False}, {"calibration": "priors"}])
def test_every_mode_subtracts_the_typical_nlos_bias(settings):
    assert distance_error(replay(rooms(4, 0.2), **settings)) < 0.05


@pytest.mark.long
@pytest.mark.parametrize("nlos_bias", [0.0, 0.3])
def test_smoothing_uses_the_learned_nlos_bias(nlos_bias):
    records = replay(rooms(4, nlos_bias), dgorl.smooth)
    assert learned_nlos_bias(records) == pytest.approx(nlos_bias, abs=0.06)
    assert distance_error(records) < 0.15


def test_the_update_period_does_not_change_the_estimate():
    rare, frequent = (replay(rooms(4, 0.3), period=period).pairs["r1", "r3"] for period in (5.0, 1.0))
    np.testing.assert_array_equal(rare.pose[-1], frequent.pose[-1])


def test_results_name_the_blocked_links_and_the_nlos_bias():
    records = replay(rooms(4, 0.2))
    *_, blocked = find_mapped_links(records, MAP)
    assert set(combinations(("r1", "r2", "r3", "r4"), 2)) - blocked == {("r1", "r4")}
    (sentence,) = describe_nlos_bias(as_rows(records.calibrations[-1]))
    # The classes weigh the scatter too, so the estimate leaves its prior even if that is right.
    assert learned_nlos_bias(records) == pytest.approx(0.2, abs=0.06)
    assert f"lengthens a range by {learned_nlos_bias(records):.2f} ±" in sentence


def test_a_map_without_free_space_under_the_robots_is_reported():
    log = rooms(4, 0.2)
    assert not describe_misplaced_map(replay(log).outages)
    for wrong, words in ((map_of(origin=(100.0, 100.0, 0.0)), "not cover"), (map_of((0, 0, 20, 10)), "crosses")):
        entries = describe_misplaced_map(replay(log, site_map=wrong).outages)
        assert any(words in entry["what"] for entry in entries)
