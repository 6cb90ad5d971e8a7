"""All robots report their own pose in one frame, in a replay and in a live team."""

import csv
from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing
from dataclasses import replace
from functools import reduce
from itertools import pairwise
from math import inf, nan
from pathlib import Path

import msgspec
import numpy as np
import pytest

import dgorl
from dgorl import Configuration, Localizer, Odometry, Scenario, TeamPose, localize, se2, simulate
from dgorl.cli.main import main
from dgorl.errors import ConfigurationError
from dgorl.live.agent.continuity import JUMP_M, JUMP_RAD
from dgorl.live.agent.sensor_lines import line_of
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import Report
from dgorl.live.transport.faults import Faults
from dgorl.logs.log import Log
from dgorl.measurements import FramePose, Movement, known_at
from dgorl.protocol.bundles import wire
from dgorl.protocol.bundles.bundle import Bundle, segment_epoch
from dgorl.protocol.bundles.envelope import Rejected
from dgorl.protocol.bundles.keys import UNSIGNED, Roster
from dgorl.sensing.kinds import robots_of
from dgorl.tools.evaluation.records import truth_at
from tests.support.live.virtual_team import VirtualTeam

Poses = Mapping[str, Mapping[float, TeamPose]]
SHORT = {"history": 10.0, "window": 10.0}
"""With these settings, odometry is dropped after 40 s, and peers can catch up on 20 s."""


def team_log(seconds: int, seed: int = 0) -> Log:
    sensors = ("range", "bearing")
    return simulate(Scenario(3, 10.0, 2 * seconds, sensors=sensors, odometry_type="differential", seed=seed))


def without(log: Log, robot: str, since: float, until: float) -> Log:
    """Return the log of a robot that measures nothing in a span of seconds."""
    kept = (m for m in log.measurements if robots_of(m)[0] != robot or not since <= known_at(m) <= until)
    return replace(log, measurements=tuple(kept))


def replayed(log: Log, settings: Mapping[str, object], initial: str = "unknown") -> Poses:
    poses: dict[str, dict[float, TeamPose]] = {robot: {} for robot in log.robots}
    for tick in localize(log, settings, initial=initial):
        for robot, estimate in tick.estimates.items():
            if estimate.team_pose is not None:
                poses[robot][tick.stamp] = estimate.team_pose
    return poses


def reported(reports: Iterable[Report]) -> Poses:
    poses: dict[str, dict[float, TeamPose]] = {"r1": {}, "r2": {}, "r3": {}}
    for report in reports:
        if report.team_pose is not None:
            poses[report.robot][report.stamp] = report.team_pose
    return poses


def errors(log: Log, poses: Poses, robot: str, reference: str | None = "r1") -> tuple[float, float]:
    """Return a robot's position RMSE and mean NEES. The reference's reported pose defines the true frame."""
    t = np.array([t for t in poses[robot] if reference is None or t in poses[reference]])
    truth = truth_at(log.truth, robot, t)
    if reference is not None:
        relative = se2.between(truth_at(log.truth, reference, t), truth)
        truth = se2.compose([poses[reference][each].pose for each in t], relative)
    error = np.array([poses[robot][each].pose for each in t]) - truth
    error[:, 2] = se2.wrap(error[:, 2])
    nees = [e @ np.linalg.solve(poses[robot][each].covariance, e) for e, each in zip(error, t, strict=True)]
    return float(np.sqrt(np.mean(np.sum(error[:, :2] ** 2, axis=1)))), float(np.mean(nees))


def live(log: Log, folder: Path, *, has_starts: bool = False, **settings: object) -> closing[VirtualTeam]:
    return closing(
        VirtualTeam(log if has_starts else replace(log, starts={}), Configuration(**settings), folder, Faults())
    )


def with_downtime(
    team: VirtualTeam, folder: Path, robot: str, since: float, until: float, end: float
) -> Iterator[Report]:
    """Run a team in which one agent is down for a while, and then starts with the journal in ``folder``."""
    yield from team.run(since)
    team.agents.pop(robot).close()
    yield from team.run(until)
    folder.mkdir(exist_ok=True)
    team.agents[robot] = team._agent(robot, folder, 2**28)
    yield from team.run(end)


@pytest.mark.long
def test_the_frame_is_the_odometry_frame_of_the_reference_even_after_its_odometry_was_dropped() -> None:
    log = team_log(70)
    poses, driven = replayed(log, {**SHORT, "reference": "r2"}), np.zeros(3)
    for m in log.measurements:
        if isinstance(m, Odometry) and m.robot == "r2":
            driven = se2.compose(driven, se2.exp(np.array([m.v, 0.0, m.omega]) * (m.end - m.start)))
    assert poses["r2"][70.0].pose == pytest.approx(driven, abs=1e-6)
    assert {(each.frame, each.jumps) for own in poses.values() for each in own.values()} == {("r2/odom", 0)}
    for robot in ("r1", "r3"):
        rmse, nees = errors(log, poses, robot, "r2")
        assert len(poses[robot]) > 100
        assert rmse < 0.2
        assert 0.5 < nees < 6.0


def test_the_frame_is_the_world_if_there_is_one() -> None:
    log = team_log(20)
    poses = replayed(log, {}, "known")
    assert {(each.frame, each.jumps) for own in poses.values() for each in own.values()} == {("world", 0)}
    assert all(errors(log, poses, robot, None)[0] < 0.3 for robot in log.robots)


@pytest.mark.long
def test_the_others_propagate_the_frame_without_the_reference_and_its_return_is_a_jump() -> None:
    poses = replayed(without(team_log(70), "r1", 25.0, 40.0), {})
    for robot in ("r2", "r3"):
        own = poses[robot]
        assert {(own[k / 2].propagated_by, own[k / 2].jumps) for k in range(53, 83)} == {("r2", 0)}
        assert own[40.0].covariance[2, 2] > own[27.0].covariance[2, 2]  # That of the position depends on the path.
        assert own[70.0].propagated_by is None
    for own in poses.values():
        assert own[24.0].jumps == 0 < min(each.jumps for t, each in own.items() if t > 40.0 and not each.propagated_by)


@pytest.mark.slow
def test_a_propagated_frame_stays_in_place_and_outlasts_the_data_of_its_reference() -> None:
    log = without(team_log(90), "r1", 20.0, inf)
    poses = replayed(log, SHORT)
    last = max(t for t, each in poses["r2"].items() if not each.propagated_by and t < 20.0)
    T_frame_world = se2.compose(poses["r1"][last].pose, se2.inverse(truth_at(log.truth, "r1", np.array([last]))[0]))
    truth = {
        robot: np.column_stack([rows[:, 0], se2.compose(T_frame_world, rows[:, 1:])])
        for robot, rows in log.truth.items()
    }
    later = {robot: {t: each for t, each in own.items() if t > 21.0} for robot, own in poses.items()}
    assert len(later["r2"]) == len(later["r3"]) == 138
    assert errors(replace(log, truth=truth), later, "r3", None)[1] < 6.0
    assert errors(log, later, "r3", "r2")[0] < 0.2
    seldom = Localizer("r3", log.settings(SHORT))
    for m in log.measurements:
        seldom.add(m)
    assert [seldom.update(t).team_pose for t in range(9, 91, 9)][-1] == poses["r3"][90.0]


def test_a_returned_reference_has_no_pose_while_the_others_may_propagate_the_frame() -> None:
    """The backlog of its peers has not arrived yet."""
    log, localizer = without(team_log(38), "r1", 20.0, 35.0), Localizer("r1")
    for m in without(without(log, "r2", 21.0, inf), "r3", 21.0, inf).measurements:
        localizer.add(m)
    assert [localizer.update(t).team_frame_status for t in (19.0, 37.0)] == ["valid", "not_located"]


def test_the_status_says_why_there_is_no_pose() -> None:
    localizer = Localizer("r2", robots=["r1", "r2", "r3"])
    for m in without(without(team_log(40), "r1", 0.0, 3.0), "r1", 30.0, inf).measurements:
        localizer.add(m)
    statuses = [localizer.update(t).team_frame_status for t in (2.0, 4.0, 29.0, 35.0)]
    assert statuses == ["no_reference", "not_located", "valid", "propagated"]
    assert localizer.predict(35.1).team_frame_status == "propagated"
    assert localizer.predict(60.0).team_frame_status == localizer.update(60.0).team_frame_status == "own_odometry_late"


@pytest.mark.slow
@pytest.mark.parametrize(("outage_s", "seed"), [(2.0, 0), (2.0, 1), (40.0, 0)])
def test_an_agent_counts_a_jump_if_the_backlog_of_the_reference_moves_the_frame(
    tmp_path: Path, outage_s: float, seed: int
) -> None:
    """Even after 2 s, the frame's σ is twice the limit of a jump, so only the correction shows whether one is due."""
    log = team_log(round(35 + outage_s), seed)
    with live(log, tmp_path) as team:
        reports, reference = list(team.run(20.0)), team.agents["r1"]
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(reference.transport, "send", lambda *_: None)
            reports += team.run(20.0 + outage_s)
        reports += team.run(35.0 + outage_s)
    own = [report for report in reports if report.robot == "r3" and report.stamp >= 20.0]
    assert {report.team_frame_status for report in own} == {"valid", "propagated"}
    last, first = next((a, b) for a, b in pairwise(own) if a.team_pose.propagated_by and not b.team_pose.propagated_by)
    expected = se2.compose(last.team_pose.pose, se2.between(last.dead_reckoning, first.dead_reckoning))
    x, y, theta = se2.between(expected, first.team_pose.pose)
    jumps = int(np.hypot(x, y) > JUMP_M or abs(theta) > JUMP_RAD)
    assert jumps or outage_s == 2.0
    assert (own[0].team_pose.jumps, own[-1].team_pose.jumps, own[-1].team_frame_status) == (0, jumps, "valid")
    driven = se2.between(*truth_at(log.truth, "r3", np.array([20.0, 30.0])))
    assert se2.between(own[0].dead_reckoning, own[20].dead_reckoning) == pytest.approx(driven, abs=0.4)


@pytest.mark.long
def test_a_change_of_the_default_reference_is_a_jump() -> None:
    localizer = Localizer("r2")
    for m in without(team_log(40), "r1", 0.0, 10.0).measurements:
        localizer.add(m)
    found = {t: localizer.update(t).team_pose for t in (5.0, 40.0)}
    assert (found[5.0].frame, found[5.0].jumps, found[40.0].frame) == ("r2/odom", 0, "r1/odom")
    assert found[40.0].jumps > 0


@pytest.mark.long
def test_the_pose_is_predicted_and_does_not_depend_on_earlier_updates() -> None:
    often, once = Localizer("r2"), Localizer("r2")
    for m in team_log(22).measurements:
        often.add(m)
        once.add(m)
    *_, estimate = (often.update(k / 2) for k in range(1, 41))
    assert estimate.team_pose == once.update(20.0).team_pose
    assert estimate.to_dict()["team_pose"]["pose"] == estimate.team_pose.pose.tolist()
    predicted, updated = often.predict(21.0).team_pose, once.update(21.0).team_pose
    change = np.append((predicted.pose - updated.pose)[:2], se2.wrap(predicted.pose[2] - updated.pose[2]))
    assert (abs(change) < 2 * np.sqrt(np.diag(predicted.covariance))).all()
    # New ranges can make the replicas disagree, so the next update may be wider than the prediction.
    assert predicted.covariance[2, 2] > estimate.team_pose.covariance[2, 2]
    assert often.predict(40.0).team_pose is None


@pytest.mark.slow
@pytest.mark.parametrize("clock", ["shared", pytest.param("estimated", marks=pytest.mark.long)])
def test_a_robot_that_joins_late_gets_the_same_frame(tmp_path: Path, clock: str) -> None:
    log = without(team_log(75), "r3", 0.0, 45.5)
    with live(log, tmp_path, **SHORT, clock=clock) as team:
        reports = list(with_downtime(team, tmp_path / "later", "r3", 0.0, 45.0, 75.0))
    poses = reported(reports)
    assert {each.jumps for each in poses["r2"].values()} == {0}
    for robot in ("r2", "r3"):
        rmse, nees = errors(log, poses, robot)
        assert len(poses[robot]) > 25
        assert rmse < 0.25
        assert 0.3 < nees < 6.0
    if clock == "shared":
        *_, last = localize(dgorl.open(tmp_path / "later" / "r3.journal"))
        assert last.estimates["r3"].team_pose == next(r for r in reversed(reports) if r.robot == "r3").team_pose


@pytest.mark.slow
def test_a_robot_that_missed_the_initial_poses_gets_the_world_from_a_peer(tmp_path: Path) -> None:
    log = without(team_log(75), "r3", 0.0, 45.5)
    # The world drifts to the default limits by then, at which chance would decide how many poses are published.
    with live(log, tmp_path, has_starts=True, status={"accuracy": 2.0}, **SHORT) as team:
        reports = list(with_downtime(team, tmp_path / "later", "r3", 0.0, 45.0, 75.0))
    assert not any("world" in report.peers for report in reports if report.robot == "r3")
    poses = reported(reports)
    assert len(poses["r3"]) > 30
    assert {each.frame for each in poses["r3"].values()} == {"world"}
    assert errors(log, poses, "r3", None)[1] < 8.0
    assert errors(log, poses, "r3")[0] < 0.3


@pytest.mark.slow
def test_a_restarted_reference_continues_its_frame_and_counts_a_jump(tmp_path: Path) -> None:
    log = without(team_log(50), "r1", 20.0, 22.5)
    with live(log, tmp_path) as team:
        poses = reported(with_downtime(team, tmp_path, "r1", 19.9, 22.0, 50.0))
    back = min(t for t in poses["r1"] if t > 22.5)
    driven = [m for m in log.measurements if isinstance(m, Odometry) and m.robot == "r1" and 19.5 < m.end <= back]
    steps = (se2.exp(np.array([m.v, 0.0, m.omega]) * (m.end - m.start)) for m in driven)
    assert poses["r1"][back].pose == pytest.approx(reduce(se2.compose, steps, poses["r1"][19.5].pose), abs=1e-3)
    assert all(own[19.5].jumps == 0 < own[50.0].jumps for own in poses.values())
    assert poses["r2"][23.0].propagated_by == "r2"
    assert errors(log, poses, "r2")[0] < 0.25


@pytest.mark.slow
def test_the_driver_states_the_odometry_frame(tmp_path: Path) -> None:
    """This driver's frame has its own origin, and turns against the odometry that the estimator is given."""
    log, reports = team_log(30), []
    with live(log, tmp_path) as team:
        for t in np.arange(1, 61) / 2:
            stated = se2.compose(truth_at(log.truth, "r1", np.array([t]))[0] + [100.0, 0.0, 0.0], [0.0, 0.0, 0.05 * t])
            assert team.agents["r1"].take_line(line_of(FramePose("r1", float(t), *stated.tolist())), t) is None
            reports += team.run(t)
    poses = reported(reports)
    assert poses["r1"][30.0].pose == pytest.approx(stated)
    assert errors(log, poses, "r2")[1] < 6.0


@pytest.mark.long
def test_a_reference_of_an_earlier_release_gives_no_frame(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with live(team_log(20), tmp_path) as team:
        monkeypatch.setattr(team.agents["r1"]._announcer, "announce", lambda bundle, *_: bundle)
        reports = list(team.run(20.0))
    assert reports[-1].peers["r1"].pose is not None
    assert all(report.team_pose is None for report in reports)


@pytest.mark.parametrize("covariance", [None, (0.1, 0.0, 0.0, 0.1, 0.0, 0.01)])
def test_an_announced_pose_changes_only_the_unused_end_of_the_timestamps(covariance: tuple[float, ...] | None) -> None:
    roster, epoch = Roster("lab", {"r1": None}, insecure=True), segment_epoch(7, 0)
    rows: tuple[Movement, ...] = (Odometry("r1", 1.0, 1.5, 0.5, 0.0, epoch),)
    plain = Bundle("lab", "r1", 7, 0, 0, 2.0, rows)
    bundle = replace(plain, frame_pose=FramePose("r1", 1.5, 2.0, -3.5, 0.25, covariance, epoch))
    assert wire.open_sealed(wire.seal(bundle, UNSIGNED).data, roster).bundle == bundle
    fields = msgspec.msgpack.decode(wire.encode(bundle))
    assert [*fields[:6], fields[6][:2], *fields[7:]] == msgspec.msgpack.decode(wire.encode(plain))
    fields[6][2:] = [inf, 1.5, nan, 0.0, 0.0]
    with pytest.raises(Rejected, match="x must be finite"):
        wire.content(wire.peek(msgspec.msgpack.encode(fields), roster), roster)


def test_an_unknown_reference_is_an_error(tmp_path: Path) -> None:
    (tmp_path / "team.yaml").write_text("team: lab\nrobots: [r1, r2]\ninsecure: true\nreference: r3\n")
    with pytest.raises(ConfigurationError, match=r"team\.yaml:4: `reference` names an unknown robot `r3`"):
        TeamFile.read(tmp_path / "team.yaml")
    with pytest.raises(ConfigurationError, match=r"`reference` is .r9., but the team's robots are r1, r2, r3"):
        localize(team_log(2), {"reference": "r9"})


def test_run_writes_the_team_frame(tmp_path: Path) -> None:
    assert (
        main(["simulate", "--out", str(tmp_path / "log"), "--robots", "2", "--steps", "8", "--sensors", "range"]) == 0
    )
    assert (
        main(["run", str(tmp_path / "log"), "--initial", "known", "--no-report", "--out", str(tmp_path / "out")]) == 0
    )
    with (tmp_path / "out" / "team_frame.csv").open() as file:
        rows = list(csv.DictReader(file))
    truth = dgorl.open(tmp_path / "log").truth
    assert [(row["robot"], row["frame"]) for row in rows[-2:]] == [("r1", "world"), ("r2", "world")]
    assert [float(rows[-1][key]) for key in ("t", "x", "y")] == pytest.approx(truth["r2"][-1, :3], abs=0.5)


@pytest.mark.long
@pytest.mark.parametrize("initial", ["known", "unknown"])
def test_the_status_names_the_robots_own_missing_odometry(initial) -> None:
    ticks = localize(without(team_log(30), "r2", 25.0, inf), initial=initial, egos=["r2"])
    assert {tick.estimates["r2"].team_frame_status for tick in ticks if tick.stamp >= 28.0} == {"own_odometry_late"}
