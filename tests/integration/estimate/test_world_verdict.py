"""One verdict says whether a world pose may be driven on. The walls, the anchors and the sources are its witnesses."""

from dataclasses import replace
from functools import cache
from math import pi

import numpy as np
import pytest

from dgorl import Fix, Localizer, Odometry, Range, TeamFrameStatus, Witness, WorldStatus, localize, se2
from dgorl.cli.main import main
from dgorl.errors import Undetermined
from dgorl.estimator.events import EventKind
from dgorl.estimator.pipeline.trace import Trace, collect_trace
from dgorl.estimator.tracking.initiation.proposals import Origin
from dgorl.estimator.tracking.track import Track
from dgorl.logs.writer import write_folder
from dgorl.sensing.faults import OPERATOR_POSE, SITE_MAP
from dgorl.tools.evaluation.records import collect
from tests.docs.pages import ROOT
from tests.support.driven import PERIOD
from tests.support.errands import circles, errand_log, follow, rest
from tests.support.fixes import adding, circling, fixes_of, world_error
from tests.support.lone_robot import lone_robot
from tests.support.site_maps import map_of

ORIGIN = (-2.0, -5.0, 0.0)
"""On a map with this origin, r1 starts at (2, 5)."""
WRONG = (2.0, 1.5, 0.0)


def click(log, robot, stamp, error=(0.0, 0.0, 0.0)):
    pose = se2.compose(log.truth[robot][round(stamp / PERIOD), 1:], error)
    return [Fix(robot, stamp, *pose.tolist(), 0.5, 0.26, by_operator=True)]


def statuses(estimates, robot, since=0.0):
    """Return the statuses of a robot's verdicts, without repetitions."""
    found = [each[robot].world_verdict.status for t, each in estimates.items() if t >= since]
    return [status for k, status in enumerate(found) if found[k - 1 : k] != [status]]


def map_faults(estimate):
    return [fault for fault in estimate.faults if fault.sensor == SITE_MAP]


@cache
def with_two_sources(*last_legs):
    """Return a team in which the fixes of r1 and r2 confirm each other. It parks from 15 to 25 s."""
    log = errand_log([[circles(k, 15), rest(10), *last_legs] for k in range(3)])
    return adding(log, fixes_of(log, "r1"), fixes_of(log, "r2"))


def straight_drive(meters=15):
    return errand_log([[(2 * meters, 0.5, 0.0)]])


def test_a_team_without_a_world_frame_has_no_verdict():
    estimates, _ = follow(circling(5), "unknown")
    assert estimates[5.0]["r1"].world_verdict is None


def test_a_usable_pose_names_its_witnesses():
    team = follow(with_two_sources())[0][15.0]
    verdict = team["r1"].world_verdict
    assert (verdict.status, verdict.objections, verdict.reason) == (WorldStatus.USABLE, (), "")
    assert verdict.pose.pose == pytest.approx(team["r1"].team_pose.pose)
    assert verdict.support == {Witness.FIXES: pytest.approx(15, abs=1), Witness.PEERS: pytest.approx(15, abs=1)}
    assert team["r3"].world_verdict.support.keys() == {Witness.PEERS}


def test_a_pose_against_a_validated_one_is_held_back():
    log = with_two_sources()
    estimates, _ = follow(adding(log, click(log, "r3", 17.0, WRONG)), period=1.0)
    assert statuses(estimates, "r3", 10) == [WorldStatus.USABLE, WorldStatus.POSE_DISPUTED]
    assert statuses(estimates, "r1", 10) == [WorldStatus.USABLE]
    last = estimates[25.0]["r3"]
    assert (last.team_pose, last.team_frame_status) == (None, TeamFrameStatus.POSE_DISPUTED)
    assert last.world_verdict.objections == (Witness.OPERATOR,)
    assert last.world_verdict.pose.pose[:2] == pytest.approx(log.truth["r3"][-1, 1:3], abs=0.2)
    assert [(fault.robot, fault.sensor) for fault in last.faults] == [("r3", OPERATOR_POSE)]


def rescued_behind_obstacles(sources):
    """Return a team in which r3 is carried, gets a right pose at 24 s, and drives behind obstacles from 28 s on."""
    legs = [[circles(k, 15), rest(10) if k == 2 else circles(k, 10), circles(k, 15)] for k in range(3)]
    log = errand_log(legs, moved={"r3": (18.0, np.array([2.0, -2.0, 1.0]))}, off={"r3": (17.0, 20.0)})

    def disturb(m):
        if isinstance(m, Odometry):
            return replace(m, epoch=1) if m.robot == "r3" and m.start >= 20.0 else m
        return replace(m, range=m.range + 0.8) if m.peer == "r3" and m.stamp > 28.0 else m

    log = replace(log, measurements=tuple(map(disturb, log.measurements)))
    return adding(log, *(fixes_of(log, name) for name in sources), click(log, "r3", 24.0))


@pytest.mark.parametrize("sources", [["r1"], ["r1", "r2"]])
def test_a_wrong_pose_soon_after_a_right_one_stops_a_robot_whose_ranges_are_blocked(sources):
    log = rescued_behind_obstacles(sources)
    estimates, _ = follow(adding(log, click(log, "r3", 30.0, (0.0, 0.0, 1.5))), period=1.0)
    assert estimates[29.0]["r3"].world_verdict.status is WorldStatus.USABLE
    assert statuses(estimates, "r3", 31)[0] is WorldStatus.POSE_DISPUTED
    heading = estimates[32.0]["r3"].world_verdict.pose.pose[2]
    assert abs(se2.wrap(heading - log.truth["r3"][round(32.0 / PERIOD), 3])) < 0.3


def test_a_localizer_that_follows_a_wrong_pose_does_not_confirm_it():
    log = errand_log([[(20, 0.5, 0.0), rest(10)]])
    aisle = map_of((0, 0, 20, 4.2), (0, 5.8, 20, 10), origin=ORIGIN)
    shifted = (3.0, 0.0, 0.0)
    fixes = fixes_of(log, "r1", until=22.0), fixes_of(log, "r1", 22.0, frame=shifted)
    estimates, _ = follow(adding(log, *fixes, click(log, "r1", 22.0, shifted)), "unknown", site_map=aisle, period=1.0)
    verdicts = [each["r1"].world_verdict for t, each in estimates.items() if t > 22]
    assert all(each.status is not WorldStatus.USABLE and Witness.OPERATOR in each.objections for each in verdicts)


def test_a_disputed_pose_does_not_take_effect_when_the_witnesses_fail():
    log = errand_log([[circles(k, 15), rest(10), rest(15)] for k in range(3)])
    fixes = fixes_of(log, "r1"), fixes_of(log, "r2", until=20.0), fixes_of(log, "r2", 20.0, frame=(4.0, 0.0, 0.0))
    estimates, _ = follow(adding(log, *fixes, click(log, "r3", 17.0, WRONG)), period=1.0)
    verdict = estimates[35.0]["r3"].world_verdict
    assert Witness.OPERATOR in verdict.objections
    assert verdict.pose.pose[:2] == pytest.approx(log.truth["r3"][-1, 1:3], abs=0.2)


def test_the_right_pose_ends_a_dispute():
    log = with_two_sources()
    estimates, _ = follow(adding(log, click(log, "r3", 17.0, WRONG), click(log, "r3", 21.0)), period=1.0)
    assert statuses(estimates, "r3", 18) == [WorldStatus.POSE_DISPUTED, WorldStatus.USABLE]
    assert world_error(log, estimates[25.0]["r3"]) < 0.2
    assert not estimates[25.0]["r3"].faults


def test_an_operator_who_insists_moves_only_that_robot():
    log = with_two_sources()
    turned = (0.0, 0.0, 2.0)
    estimates, _ = follow(adding(log, click(log, "r3", 17.0, turned), click(log, "r3", 21.0, turned)), period=1.0)
    team = estimates[25.0]
    assert se2.between(log.truth["r3"][-1, 1:], team["r3"].team_pose.pose) == pytest.approx(turned, abs=0.3)
    assert max(world_error(log, team[robot]) for robot in ("r1", "r2")) < 0.2


def test_the_ranges_dismiss_a_disputed_pose_after_a_drive_by_hand():
    log = with_two_sources((10, 0.4, 0.2))
    estimates, _ = follow(adding(log, click(log, "r3", 17.0, WRONG)), period=1.0)
    assert statuses(estimates, "r3", 18) == [WorldStatus.POSE_DISPUTED, WorldStatus.USABLE]
    assert estimates[28.0]["r3"].world_verdict.status is WorldStatus.POSE_DISPUTED
    assert world_error(log, estimates[35.0]["r3"]) < 0.3


@pytest.mark.parametrize(("sigma", "result"), [(0.05, "replaces"), (0.9, "fused")])
def test_whether_a_pose_agrees_depends_on_the_covariance_of_the_estimate(sigma, result):
    log = errand_log([[rest(1), (2, 0.2, 0.0), rest(3)]])
    first = Fix("r1", 0.5, 0.0, 0.0, 0.0, sigma, 0.02, by_operator=True)
    second = Fix("r1", 4.5, 0.4, 1.5, 0.0, 0.1, 0.02, by_operator=True)
    events = collect(
        localize(
            adding(
                log,
                [first, second],
            ),
            {"period": 1.0},
        ),
        log.truth,
    ).events
    assert next(each.words[2] for each in events if each.cause is Origin.OPERATOR and each.stamp == 5.0) == result


def test_a_pose_that_only_gives_a_heading_keeps_a_good_position():
    log = errand_log([[rest(20)]])
    anchors = {"a1": [-4.0, -3.0], "a2": [5.0, -2.0], "a3": [0.0, 6.0]}
    stamps = np.arange(0.5, 20, 0.5).tolist()
    ranges = (
        Range("r1", a, t, np.hypot(*at) + 0.02 * np.sin(4.8 * t), 0.05) for a, at in anchors.items() for t in stamps
    )
    estimates, _ = follow(adding(log, ranges, click(log, "r1", 17.0, (0.5, 0.4, 0.0))), "unknown", beacons=anchors)
    assert estimates[15.0]["r1"].world_verdict.status is WorldStatus.NO_HEADING
    assert estimates[20.0]["r1"].world_verdict.status is WorldStatus.USABLE
    assert world_error(log, estimates[20.0]["r1"]) < 0.15


@pytest.mark.parametrize("stamp", [16.1, 17.3, 18.1])
def test_a_set_heading_does_not_follow_the_tracker_s_corrections_of_an_unknown_one(stamp):
    log = errand_log([[rest(20)], [circles(1, 20)], [circles(2, 20)]])
    fixes = fixes_of(log, "r2"), fixes_of(log, "r3")
    estimates, _ = follow(adding(log, *fixes, click(log, "r1", stamp, (0.0, 0.0, 1.0))), "unknown")
    assert estimates[15.0]["r1"].world_verdict.status is WorldStatus.NO_HEADING
    assert estimates[20.0]["r1"].world_verdict.pose.pose[2] == pytest.approx(1.0, abs=0.01)


def test_a_pose_through_wall_after_wall_is_withdrawn():
    walls = map_of(*((x, 0, x + 0.2, 10) for x in (2.5, 4.5, 6.5)), origin=ORIGIN)
    motion = {"heading_per_metre": 0.005, "heading_per_second": 0.001, "linear_scale": 1.0, "angular_scale": 1.0}
    estimates, _ = follow(straight_drive(10), site_map=walls, motion=motion, calibration=False)
    assert statuses(estimates, "r1", 2.5) == [WorldStatus.USABLE, WorldStatus.NO_POSE]
    assert [fault.action for fault in map_faults(estimates[20.0]["r1"])] == ["the pose is withdrawn"]


def test_one_obstacle_that_is_gone_stops_nobody():
    log = straight_drive()
    estimates, _ = follow(adding(log, fixes_of(log, "r1")), site_map=map_of((7, 4, 8, 6), origin=ORIGIN))
    assert statuses(estimates, "r1", 2.5) == [WorldStatus.USABLE]
    (fault,) = map_faults(estimates[30.0]["r1"])
    assert "crosses an obstacle at (5." in fault.symptom


def test_fixes_that_lead_through_the_racks_are_reported_with_the_shift_that_fits():
    log = straight_drive()
    racks = map_of((0, 0, 20, 4.2), (0, 5.8, 20, 10), origin=ORIGIN)
    right, _ = follow(adding(log, fixes_of(log, "r1")), "unknown", site_map=racks)
    assert not any(each["r1"].faults for each in right.values())
    assert Witness.WALLS in right[30.0]["r1"].world_verdict.support
    wrong, _ = follow(adding(log, fixes_of(log, "r1", frame=(0.0, 2.5, 0.0))), "unknown", site_map=racks)
    last = wrong[30.0]["r1"]
    assert (last.world_verdict.status, last.world_verdict.objections) == (WorldStatus.MAP_DISPUTED, (Witness.WALLS,))
    assert "shifted by (0.0, -2.2) m" in map_faults(last)[0].symptom  # That leaves 0.5 m to the rack.


def test_the_wall_crossings_of_the_peers_count_against_a_frame_that_is_in_doubt():
    """The fixes of r1 cross two walls. r2 starts at (9, 6) on the map, and crosses a third."""
    log = errand_log([[(12, 0.5, 0.0), rest(9)], [rest(12), (6, 0.5, 0.0), rest(3)]])
    walls = map_of((3.5, 0, 3.7, 10), (6, 0, 6.2, 7), (6.5, 7.3, 20, 7.5), origin=ORIGIN)
    estimates, _ = follow(adding(log, fixes_of(log, "r1"), fixes_of(log, "r2", until=1.0)), site_map=walls, period=1.0)
    doubted = estimates[13.0]["r1"].world_verdict
    assert (doubted.status, doubted.objections) == (WorldStatus.USABLE, (Witness.WALLS,))
    assert {each.world_verdict.status for each in estimates[21.0].values()} == {WorldStatus.MAP_DISPUTED}


def test_a_robot_outside_the_map_is_reported_and_drives_on():
    last = follow(straight_drive(5), site_map=map_of(origin=(50.0, 50.0, 0.0)))[0][10.0]["r1"]
    assert last.world_verdict.status is WorldStatus.USABLE
    assert [fault.symptom for fault in map_faults(last)] == ["does not cover the robot's world position"]


def test_a_large_correction_by_the_map_is_a_jump_and_is_traced():
    """A match after each meter splits this correction into steps of up to 0.6 m, so the limit lies below those."""
    log = straight_drive()
    corridor = map_of((0, 0, 20, 4.6), (0, 5.4, 20, 10), origin=ORIGIN)
    vague = Fix("r1", 0.0, 0.0, 1.2, 0.0, 1.0, 0.02, by_operator=True)
    settings = {"site_map": corridor, "period": 1.0, "status": {"accuracy": 0.2}}
    with collect_trace(trace := Trace()):
        verdicts = [tick.estimates["r1"].world_verdict for tick in localize(adding(log, [vague]), settings)]
    first, *_, last = (each for each in verdicts if each and each.pose)
    assert first.pose.pose[1] > 1.0 > 0.4 > abs(last.pose.pose[1])
    assert last.jumps > first.jumps
    assert max(row.innovation for row in trace.innovations if row.kind == "map_match") > 0.4


def test_the_trace_has_the_fixes():
    with collect_trace(trace := Trace()):
        follow(with_two_sources())
    rows = [row for row in trace.innovations if row.kind == "fix"]
    assert {(row.robot, row.peer) for row in rows} == {("r1", "world"), ("r2", "world")}


@pytest.mark.long
def test_peers_do_not_outvote_the_source_that_the_walls_confirm():
    """The peers have mirrored poses, which fit the ranges until r1 turns at the end of its aisle."""
    log = errand_log([[rest(2), (24, 0.5, 0.0), (4, 0.5, pi / 8), (15, 0.2, 0.0)], [rest(45)], [rest(45)]])
    aisle = map_of((0, 0, 13, 4.2), (0, 5.8, 13, 10), origin=ORIGIN)
    mirrored = {robot: log.truth[robot][0, 1:] * (1, -1, -1) for robot in ("r2", "r3")}
    poses = [Fix(robot, 1.0, *pose.tolist(), 0.05, 0.02, by_operator=True) for robot, pose in mirrored.items()]
    estimates, checkpoints = follow(adding(log, fixes_of(log, "r1"), poses), "unknown", site_map=aisle)
    assert estimates[25.0]["r3"].world_verdict.pose.pose[1] < -6.0
    assert world_error(log, estimates[45.0]["r1"]) < 0.3
    assert ("source", "outvoted", "distrusted") not in {each.words for at in checkpoints.values() for each in at.events}


def test_each_change_of_a_verdict_is_an_event():
    log = with_two_sources()
    clicked = adding(log, click(log, "r3", 17.0, WRONG))
    events = collect(localize(clicked, {"period": 1.0}, initial="known"), log.truth).events
    changes = [each for each in events if each.kind is EventKind.VERDICT and each.robots == ("r3",)]
    assert changes[-1].words == ("verdict", "pose_disputed", "operator")
    assert changes[-1].stamp == pytest.approx(17.0, abs=1.0)
    assert len(changes) <= 3


@pytest.mark.long
def test_the_world_returns_among_surveyed_anchors_after_a_numerical_failure(monkeypatch):
    log = lone_robot(surveyed=True, seconds=100)
    run = Track.run
    failures = []

    def fail_once(self, view, links, now):
        if 50.0 < now <= 55.0 and self.component.has_world:
            failures.append(now)
            raise Undetermined("the covariance is not positive")
        return run(self, view, links, now)

    monkeypatch.setattr(Track, "run", fail_once)
    estimates, _ = follow(log, period=5.0)
    assert failures
    assert estimates[55.0]["r1"].team_pose is None
    pose = estimates[100.0]["r1"].team_pose.pose
    assert pose[:2] == pytest.approx(log.truth["r1"][-1, 1:3], abs=0.5)


def test_the_manual_lists_every_status_and_witness():
    page = (ROOT / "docs/reference/world-verdict.md").read_text("utf-8")
    assert [each for each in (*WorldStatus, *Witness) if f"`{each}`" not in page] == []


def test_a_verdict_names_the_odometry_if_its_absence_stops_the_robot():
    localizer = Localizer("r1")
    for k in range(20):
        localizer.add(Odometry("r1", k / 2, (k + 1) / 2, 0.4, 0.0))
        localizer.add(Fix("r1", k / 2, 0.2 * k, 0.0, 0.0, 0.1, 0.05))
    assert localizer.update(10.0).world_verdict.status is WorldStatus.USABLE
    for now in (13.0, 40.0):
        verdict = localizer.update(now).world_verdict
        assert verdict.status is not WorldStatus.USABLE
        assert verdict.reason == "the odometry of r1 does not reach the estimator"


def test_a_run_warns_of_the_walls_even_if_the_robot_is_alone(tmp_path, capsys):
    log = straight_drive()
    racks = map_of((0, 0, 20, 4.2), (0, 5.8, 20, 10), origin=ORIGIN)
    shifted = adding(log, fixes_of(log, "r1", frame=(0.0, 2.5, 0.0)))
    write_folder(replace(shifted, configuration={"site_map": racks}), tmp_path / "log")
    assert main(["run", str(tmp_path / "log"), "--initial", "unknown", "--no-report", "-o", str(tmp_path / "out")]) == 0
    assert "the site map and the fixes disagree" in " ".join(capsys.readouterr().out.split())
