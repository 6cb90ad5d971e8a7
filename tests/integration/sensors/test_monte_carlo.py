"""A robot without a pose drives along corridors. The fix of r1, which stands in a dock, gives the world frame."""

from dataclasses import replace
from functools import reduce
from itertools import pairwise
from math import atan2, dist, pi, remainder, tau
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import Bearing, Fix, Log, Odometry, Range, Witness, se2
from dgorl.estimator.events import collect_events
from dgorl.estimator.expansion.hypotheses import Hypothesis, HypothesisSet
from dgorl.estimator.integrity.life_cycle.robots import Evidence
from dgorl.estimator.integrity.record import PoseFinding, Stance
from dgorl.estimator.optimization.graph.component import WORLD_POSES, Component, PoseSequence
from dgorl.estimator.pipeline.steps.localize_on_map import localize_on_map
from dgorl.estimator.store.segments import WORLD_KEY
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.tracking.initiation.proposals import Refusal
from dgorl.estimator.world.frame_record import select_in_world
from dgorl.estimator.world.monte_carlo.placing import passes_map
from dgorl.logs.log import in_order
from dgorl.measurements import known_at
from dgorl.occupancy.grid import FREE, OCCUPIED, OccupancyMap
from dgorl.replay import replay

STEP_S = 0.5
CELL_M = 0.05
HALF_WIDTH_M = 0.5
ROUTE = ((2.0, 2.0), (12.0, 2.0), (12.0, 8.0), (15.0, 8.0), (15.0, 5.0))
TWIN = tuple((x + 20.0, y) for x, y in ROUTE)
PARKED = (2.0, 9.0, 0.0)


def corridors(*routes, origin=(0.0, 0.0, 0.0)):
    """Return a map of 40 by 10 m that is solid except along some routes, and around r1."""
    cells = np.full((200, 800), OCCUPIED, np.uint8)
    for ends in (*(pair for route in routes for pair in pairwise(route)), (PARKED[:2], PARKED[:2])):
        left, bottom = ((np.min(ends, axis=0) - HALF_WIDTH_M) / CELL_M).round().astype(int)
        right, top = ((np.max(ends, axis=0) + HALF_WIDTH_M) / CELL_M).round().astype(int)
        cells[bottom:top, left:right] = FREE
    return OccupancyMap.from_cells(cells, CELL_M, origin)


def drive(route, site_map, nlos_bias_m=None):
    """Return the log of r2 on a route in the grid's frame. It measures ranges to r1 only if they have an NLOS bias."""
    twists = []
    heading = 0.0
    for a, b in pairwise(route):
        turn = remainder(atan2(b[1] - a[1], b[0] - a[0]) - heading, tau)
        heading += turn
        twists += [(0.0, turn / 2.0)] * (4 if turn else 0)
        twists += [(0.5, 0.0)] * round(dist(a, b) / 0.25)
    poses = [se2.compose(site_map.origin, (*route[0], 0.0))]
    parked = se2.compose(site_map.origin, PARKED)
    measurements = [Fix("r1", STEP_S, *parked.tolist(), sigma=0.03, heading_sigma=0.02)]
    for k, (speed, rate) in enumerate([*twists, *[(0.0, 0.0)] * 24]):
        span = k * STEP_S, (k + 1) * STEP_S
        poses.append(se2.compose(poses[-1], se2.arc((speed, 0.0, rate), STEP_S)))
        measurements += [Odometry("r1", *span, 0.0, 0.0), Odometry("r2", *span, speed, rate)]
        if nlos_bias_m is not None:
            measurements.append(Range("r2", "r1", span[1], dist(poses[-1][:2], parked[:2]) + nlos_bias_m, 0.1))
    truth = {"r2": np.column_stack([STEP_S * np.arange(len(poses)), poses])}
    settings = {"site_map": site_map, "period": 1.0, "odometry": {"default": "gyro_aided"}}
    return Log(Path("corridors"), ("r1", "r2"), in_order(measurements), truth, {}, settings, {})


def is_r2_after(measurement, stamp):
    return isinstance(measurement, Odometry) and measurement.robot == "r2" and measurement.start >= stamp


def estimates_of(log, **settings):
    return [update.estimates["r2"] for update in dgorl.localize(log, settings, initial="unknown", egos=["r2"])]


def assert_is_found(log):
    """Every pose must be honest about its error, and the last one must be good."""
    estimates = [each for each in estimates_of(log) if each.team_pose is not None]
    errors = [se2.between(each.team_pose.pose, log.truth["r2"][round(each.stamp / STEP_S), 1:]) for each in estimates]
    for error, each in zip(errors, estimates, strict=True):
        assert error @ np.linalg.solve(each.team_pose.tangent_covariance, error) < 11.3
    assert np.hypot(*errors[-1][:2]) < 0.5
    assert abs(errors[-1][2]) < 0.1


@pytest.mark.parametrize("origin", [(0.0, 0.0, 0.0), (5e5, 4e6, pi / 5)])
def test_the_shape_of_a_path_finds_a_robot_without_any_range(origin):
    assert_is_found(drive(ROUTE, corridors(ROUTE, origin=origin)))


def test_the_initiation_names_only_the_robot_that_was_found():
    updates = dgorl.localize(drive(ROUTE, corridors(ROUTE)), initial="unknown", egos=["r2"])
    events = [event for update in updates for event in update.events]
    assert [each.robots for each in events if each.words == ("admission", "map", "admitted")] == [("r2", "world")]


def test_a_path_that_fits_twice_gives_two_candidates_and_no_pose():
    estimates = estimates_of(drive(ROUTE, corridors(ROUTE, TWIN)))
    assert all(each.team_pose is None for each in estimates)
    found = sorted(each.pose[0] for each in estimates[-1].world_verdict.candidates if each.probability > 0.02)
    assert found == pytest.approx([ROUTE[-1][0], TWIN[-1][0]], abs=0.5)


@pytest.mark.parametrize("route", [ROUTE, TWIN])
def test_a_range_through_a_heavy_wall_chooses_between_them(route):
    assert_is_found(drive(route, corridors(ROUTE, TWIN), nlos_bias_m=1.0))


def dispute(checkpoint, key):
    records = checkpoint.world.records
    disputed = records[key].adding(PoseFinding(Witness.OPERATOR, Stance.REFUTES, checkpoint.stamp))
    return replace(checkpoint, world=replace(checkpoint.world, records=records.updated({key: disputed})))


def suspect(checkpoint, key):
    return replace(checkpoint, robots=checkpoint.robots.after(Evidence.FAULT, [key], checkpoint.stamp))


@pytest.mark.parametrize("doubt", [dispute, suspect])
def test_a_range_to_a_doubted_peer_does_not_choose_between_them(doubt, monkeypatch):
    def locate(checkpoint, step, failures):
        """Only the particles see the doubt, so that r1 keeps its pose."""
        doubted = reduce(doubt, select_in_world(checkpoint.tracks), checkpoint)
        return replace(localize_on_map(doubted, step, failures), world=checkpoint.world, robots=checkpoint.robots)

    monkeypatch.setattr("dgorl.estimator.pipeline.algorithm_3.localize_on_map", locate)
    monkeypatch.setattr("dgorl.estimator.pipeline.algorithm_3.search_and_merge", lambda checkpoint, *_: checkpoint)
    estimates = estimates_of(drive(ROUTE, corridors(ROUTE, TWIN), nlos_bias_m=1.0), period=5.0)
    assert all(each.team_pose is None for each in estimates)
    found = sorted(each.pose[0] for each in estimates[-1].world_verdict.candidates if each.probability > 0.02)
    assert found == pytest.approx([ROUTE[-1][0], TWIN[-1][0]], abs=0.5)


def test_a_path_that_fits_nowhere_gives_no_pose():
    """The robot is on another floor, or outside the building."""
    loop = ((0.0, 0.0), (14.0, 0.0), (14.0, 14.0), (0.0, 14.0), (0.0, 0.0))
    assert all(each.team_pose is None for each in estimates_of(drive(loop, corridors(ROUTE))))


def test_a_robot_whose_wrong_pose_the_walls_have_withdrawn_is_found_again():
    log = drive((*ROUTE, *ROUTE[-2::-1]), corridors(ROUTE))
    wrong = Fix("r2", STEP_S, 22.0, 5.0, 0.0, 0.05, 0.01, by_operator=True)
    estimates = estimates_of(replace(log, measurements=in_order([*log.measurements, wrong])))
    assert estimates[5].team_pose.pose[0] > 20.0
    assert estimates[-1].team_pose.pose[:2] == pytest.approx(ROUTE[0], abs=0.5)


def test_a_robot_that_was_carried_is_found_again():
    log = drive((*ROUTE, *ROUTE[-2::-1]), corridors(ROUTE))
    dock = Fix("r2", STEP_S, 22.0, 5.0, 0.0, 0.05, 0.01, by_operator=True)
    # After the report of a kidnapping, the odometry has a new epoch.
    carried = (replace(each, epoch=1) if is_r2_after(each, 2.0) else each for each in log.measurements)
    estimates = estimates_of(replace(log, measurements=in_order([*carried, dock])))
    assert estimates[5].team_pose is None
    assert estimates[-1].team_pose.pose[:2] == pytest.approx(ROUTE[0], abs=0.5)


def test_nobody_is_found_on_a_map_whose_walls_the_robot_with_fixes_crosses():
    """Then the map is wrong, and a path that fits it does so by chance."""
    log = drive(ROUTE, corridors(ROUTE))
    astray = [each for each in log.measurements if each.robot == "r2"]
    for end in STEP_S * np.arange(1, len(log.truth["r2"])):
        astray.append(Odometry("r1", end - STEP_S, end, 0.5, 0.0))
        astray.append(Fix("r1", end, 2.0 + 0.5 * end, 6.5, 0.0, sigma=0.03, heading_sigma=0.02))
    assert all(each.team_pose is None for each in estimates_of(replace(log, measurements=in_order(astray))))


def test_the_update_period_does_not_change_the_pose():
    log = drive(ROUTE, corridors(ROUTE))
    rare, frequent = ({each.stamp: each for each in estimates_of(log, period=period)} for period in (5.0, 1.0))
    np.testing.assert_array_equal(rare[max(rare)].team_pose.pose, frequent[max(rare)].team_pose.pose)


def test_the_particles_wait_for_one_checkpoint_when_stage_2_first_agrees(monkeypatch):
    def find_time_of_placing():
        return next(each.stamp for each in estimates_of(log) if each.team_pose is not None)

    def agree(checkpoint, *arguments):
        """Stage 2 agrees on r2 from the moment at which the particles would place it, but never merges it."""
        if checkpoint.stamp < usual - CHECKPOINT_INTERVAL or not checkpoint.particle_filters:
            return checkpoint
        pair = (*select_in_world(checkpoint.tracks), *checkpoint.particle_filters)
        paths = {key: PoseSequence(0, np.zeros((1, 3))) for key in pair}
        hypothesis = Hypothesis(Component(paths), 0.0, 1.0, Component(paths), 0.0)
        return replace(checkpoint, hypothesis_sets=(HypothesisSet(0, (pair,), (hypothesis,), {pair: 1}, is_idle=True),))

    log = drive(ROUTE, corridors(ROUTE))
    usual = find_time_of_placing()
    monkeypatch.setattr("dgorl.estimator.pipeline.algorithm_3.search_and_merge", agree)
    assert find_time_of_placing() == usual + CHECKPOINT_INTERVAL


def judge(log, now, pose, *, waited_s=0.0):
    """Return the reasons for which a world pose that stage 2 proposes for r2 is refused at a checkpoint."""
    found = {}

    def locate(checkpoint, step, failures):
        checkpoint = localize_on_map(checkpoint, step, failures)
        if checkpoint.stamp != now:
            return checkpoint
        ((key, particle_filter),) = checkpoint.particle_filters.items()
        (parked,) = select_in_world(checkpoint.tracks)
        poses = {parked: PARKED, key: pose}
        paths = {each: PoseSequence(particle_filter.keyframe, np.array([at])) for each, at in poses.items()}
        filters = {key: particle_filter._replace(began=particle_filter.began - waited_s)}
        with collect_events(now) as events:
            passes = passes_map(filters, Component({**paths, WORLD_KEY: WORLD_POSES}), step)
        assert passes == (not events)
        found[now] = [each.result for each in events]
        return checkpoint

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("dgorl.estimator.pipeline.algorithm_3.localize_on_map", locate)
        estimates_of(replace(log, measurements=tuple(m for m in log.measurements if known_at(m) <= now + 2.0)))
    return found[now]


def test_even_the_true_pose_behind_walls_waits_for_the_particles():
    assert judge(drive(ROUTE, corridors(ROUTE, TWIN), nlos_bias_m=1.0), 5.0, (4.5, 2.0, 0.0)) == [
        Refusal.UNLIKELY_ON_MAP
    ]


def test_the_wait_for_the_particles_ends():
    assert judge(drive(ROUTE, corridors(ROUTE, TWIN), nlos_bias_m=1.0), 5.0, (4.5, 2.0, 0.0), waited_s=31.0) == []


def test_a_pose_does_not_wait_in_an_empty_hall():
    hall = OccupancyMap.from_cells(np.full((200, 800), FREE, np.uint8), CELL_M, (0.0, 0.0, 0.0))
    assert judge(drive(ROUTE, hall, nlos_bias_m=0.0), 5.0, (4.5, 2.0, 0.0)) == []


def test_a_pose_does_not_wait_if_bearings_locate_the_robot():
    log = drive(ROUTE, corridors(ROUTE, TWIN), nlos_bias_m=1.0)
    bearings = [Bearing("r1", "r2", t, atan2(-7.0, 0.5 * t), 0.03) for t in (1.0, 2.0, 3.0, 4.0)]
    assert judge(replace(log, measurements=in_order([*log.measurements, *bearings])), 5.0, (4.5, 2.0, 0.0)) == []


def test_a_robot_that_the_particles_place_joins_the_one_track_of_the_world():
    log = drive(ROUTE, corridors(ROUTE))
    updates = replay(log, log.settings({"period": 5.0}), initial="unknown")
    tracks = next(updates.checkpoint.tracks for each in updates if each.estimates["r2"].team_pose is not None)
    assert [[key.robot for key in track.members] for track in tracks] == [["r1", "r2", "world"]]
