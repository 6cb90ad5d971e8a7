"""How an agent handles gyro lines, invalid values, clock steps and a growing team."""

import logging
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import Odometry
from dgorl.estimate import LearnedParameter, TeamCalibration
from dgorl.live.agent.event_log import EventLog
from dgorl.live.agent.json_logs import log_faults
from dgorl.live.ros2 import messages
from tests.support.live.bench import Bench
from tests.support.outputs import altered, read_prediction, read_report


@pytest.fixture
def bench(tmp_path: Path) -> Iterator[Bench]:
    with Bench(tmp_path) as created:
        yield created


def odometry(bench: Bench, keeper: str, robot: str) -> list[dgorl.Odometry]:
    log = dgorl.open(bench.folder / f"{keeper}.journal")
    return [m for m in log.measurements if isinstance(m, dgorl.Odometry) and m.robot == robot]


def test_peers_receive_fused_odometry_and_no_gyro_samples(bench: Bench) -> None:
    team = bench.team("robots: [r1, r2]\nodometry: {r1: skid_steer}")
    first, _ = bench.start("r1", team), bench.start("r2", team)
    bench.run(20.0, gyro=("r1",))
    assert {(m.gyro_aided, round(m.omega, 9)) for m in odometry(bench, "r2", "r1")} == {(True, 0.3)}
    assert {(m.gyro_aided, m.omega) for m in odometry(bench, "r1", "r2")} == {(False, 0.1)}
    assert not first.warnings


def test_a_wide_range_offset_is_logged_once(bench: Bench, caplog: pytest.LogCaptureFixture) -> None:
    bench.start("r1", bench.team("robots: [r1, r2, r3]"))
    bench.run(1.0)
    offsets = {"r2": 3.0, "r3": 0.2}
    biases = tuple(LearnedParameter("range_bias", ("r1", peer), value, 0.1, True) for peer, value in offsets.items())
    report = altered(bench.reports["r1"], calibration=TeamCalibration(1.0, biases, ()))
    events = EventLog()
    with caplog.at_level(logging.WARNING, "dgorl.agent"):
        events.report(report)
        events.report(report)
    assert [each.fields["link"] for each in caplog.records if "link" in each.fields] == [["r1", "r2"]]


def test_own_odometry_that_falls_behind_is_a_fault_until_it_catches_up(
    bench: Bench, caplog: pytest.LogCaptureFixture
) -> None:
    bench.start("r1", bench.team("robots: [r1, r2]"))
    log, logged = logging.getLogger("test"), set[tuple[str, str, str]]()
    with caplog.at_level(logging.INFO, "test"):
        for seconds, driving, symptoms in ((2.0, True, []), (3.0, False, ["is 3.0 s behind"]), (1.0, True, [])):
            bench.run(seconds, driving=driving)
            assert [fault.symptom for fault in bench.reports["r1"].faults] == symptoms
            assert len(messages.status(bench.reports["r1"], {})["status"]) == 1 + len(bench.reports["r1"].peers) + len(
                symptoms
            )
            log_faults(log, bench.reports["r1"].faults, logged)
    assert caplog.messages == ["a sensor is faulty", "a sensor fault has ended"]


def test_odometry_that_is_behind_from_the_start_is_a_fault_only_after_the_startup(bench: Bench) -> None:
    agent = bench.start("r1", bench.team("robots: [r1, r2]"))
    agent.take(Odometry("r1", bench.now("r1") - 3.1, bench.now("r1") - 3.0, 0.0, 0.0))
    for seconds, count in ((2.0, 0), (9.0, 1)):
        bench.run(seconds, driving=False)
        assert len(bench.reports["r1"].faults) == count


def test_invalid_values_are_left_out_and_counted_by_reason(bench: Bench) -> None:
    agent = bench.start("r1", bench.team("robots: [r1, r2]"))
    for value in ("NaN", "null", "0", "0.0", "-1", "65.535"):
        assert agent.take_line(b'{"type":"range","stamp":0,"peer":"r2","range":%s}' % value.encode(), 0.0)
    assert agent.take_line(b'{"type":"rssi","stamp":0,"transmitter":"r2","dbm":127}', 0.0)
    bench.feed("r1", type="range", stamp=0, peer="r2", range=4.0, quality=float("nan"), raw={"id": [7]})
    bench.run(0.5, driving=False)
    rejected = bench.reports["r1"].rejected
    assert (sum(rejected.values()), rejected["zero range"], "bad line" in rejected) == (7, 2, False)
    assert dgorl.open(bench.folder / "r1.journal").measurements == (dgorl.Range("r1", "r2", 0.0, 4.0),)


@pytest.mark.parametrize(
    "line",
    [
        b'{"x":' + b"[" * 1500 + b"]" * 1500 + b',"type":"range"}',
        b'{"a":' * 100_000,
        b'{"type":"moved","stamp":' + b"9" * 5000 + b"}",
        b'{"type":"range","stamp":0,"peer":"\\ud800","range":1}',
        b'{"type":["range"],"range":NaN}',
        b'{"type":"position","stamp":0,"peer":"r2","x":1e-320,"y":0,"covariance":[1e308,0,1e308]}',
        b"\x00" * 3_000_000,
    ],
    ids=range(7),
)
def test_malformed_lines_do_not_stop_the_agent(bench: Bench, line: bytes) -> None:
    agent = bench.start("r1", bench.team("robots: [r1, r2]"))
    assert agent.take_line(line, 0.0).text()
    bench.run(0.5)
    assert bench.reports["r1"].rejected == {"bad line": 1}


def test_odometry_across_a_clock_step_excludes_the_skipped_time(bench: Bench) -> None:
    bench.air.now = 31.0
    bench.start("r1", bench.team("robots: [r1, r2]")).note_clock_step(1.0, 30.0)
    bench.feed("r1", type="odometry", start=0.75, end=31.0, v=1.0, omega=0.0)
    bench.run(0.5, driving=False)
    assert [(m.start, m.end) for m in odometry(bench, "r1", "r1")] == [(30.75, 31.0)]


def test_a_robot_added_to_the_team_file_joins_without_a_restart(bench: Bench) -> None:
    small = bench.team("robots: [r1, r2]")
    first, second = bench.start("r1", small), bench.start("r2", small)
    bench.run(3.0)
    large = bench.team("robots: [r1, r2, r3]")
    assert large.only_adds_robots_to(small)
    assert not small.only_adds_robots_to(large)
    assert not bench.team("robots: [r1, r2, r3]\nwindow: 20").only_adds_robots_to(small)
    first.extend_team(large)
    bench.start("r3", large)
    bench.run(3.0)
    second.extend_team(large)
    bench.run(8.0)
    for keeper in ("r1", "r2", "r3"):
        for robot in ("r1", "r2", "r3"):
            rows = odometry(bench, keeper, robot)
            assert sum(m.end <= 12.0 for m in rows) == (36 if robot == "r3" else 48)
    assert sum(step.started is not None for step in dgorl.open(bench.folder / "r1.journal").live.steps) == 1


def test_the_journal_knows_whether_its_agent_is_alone(bench: Bench) -> None:
    team = bench.team("robots: [r1, r2]")
    journal = bench.start("r1", team).journal
    bench.run(7.0)
    assert journal._is_alone
    assert len(odometry(bench, "r1", "r1")) == 28
    bench.start("r2", team)
    bench.run(1.0)
    assert not journal._is_alone


def test_lines_carry_the_velocity_and_predictions_follow_it(bench: Bench) -> None:
    team = bench.team("robots: [r1, r2]\nstart: {r1: [0, 0, 0], r2: [3, 0, 1.5]}\nstart_stamp: 0")
    first, _ = bench.start("r1", team), bench.start("r2", team)
    bench.run(3.0)
    peer = read_report(bench.reports["r1"].line()).peers["r2"]
    assert (peer.reason_code, peer.jumps) == (first.latest.estimate["r2"].reason_code, 0)
    assert tuple(peer.velocity) == tuple(first.latest.estimate["r2"].velocity)
    prediction = read_prediction(first.latest.predict(3.1).line())
    assert (prediction.stamp, prediction.estimated) == (3.1, 3.0)
    expected = [value + 0.1 * rate for value, rate in zip(peer.pose, peer.velocity, strict=True)]
    assert prediction.peers["r2"].pose == pytest.approx(expected, abs=2e-3)
    assert prediction.peers["r2"].pose != pytest.approx(peer.pose, abs=1e-2)


@pytest.mark.long
@pytest.mark.parametrize("offset", [0.0, 100.0])
def test_predictions_use_the_odometry_that_arrives_between_updates(bench: Bench, offset: float) -> None:
    clock = "estimated" if offset else "shared"
    starts = "robots: [r1, r2]\nstart: {r1: [0, 0, 0], r2: [3, 0, 1.5]}\nstart_stamp: 0"
    team = bench.team(f"{starts}\nclock: {clock}")
    first = bench.start("r1", team)
    bench.run(0.5)
    bench.offsets["r2"] = offset
    second = bench.start("r2", team)
    bench.run(20.0)
    bench.air.now += 0.25
    now, steady = bench.now("r1"), first.latest.predict(bench.now("r1")).peers["r2"]
    bench.feed("r1", type="odometry", start=now - 0.25, end=now, v=0.2, omega=0.9)
    turned = first.latest.predict(now).peers["r2"]
    assert turned.pose[2] - steady.pose[2] == pytest.approx(-0.2, abs=0.01)
    bench.feed("r2", type="odometry", start=now + offset - 0.25, end=now + offset, v=0.2, omega=0.5)
    second.publish(now + offset, now + offset)
    before = first.latest.predict(now + 0.05).peers["r2"]
    first.poll(now)
    assert first.latest.predict(now + 0.05).peers["r2"].pose[2] - before.pose[2] == pytest.approx(0.12, abs=0.02)
    bench.feed("r1", type="moved", stamp=now)
    bench.feed("r1", type="odometry", start=now, end=now + 0.1, v=0.0, omega=0.0)
    assert first.latest.predict(now + 0.1).peers["r2"].pose is None


def test_a_journal_can_be_smoothed(bench: Bench) -> None:
    team = bench.team("robots: [r1, r2]")
    first, _ = bench.start("r1", team), bench.start("r2", team)
    for _ in range(12):
        bench.run(1.0)
        first.take(dgorl.RelativePose("r1", "r2", bench.now("r1"), 0.0, 4.0, np.pi, (0.01, 0.0, 0.0, 0.01, 0.0, 0.01)))
    bench.agents.pop("r1").close()
    smoothed = dgorl.smooth(dgorl.open(bench.folder / "r1.journal"))
    assert smoothed.frame == "r1"
    assert smoothed.trajectories["r2"][0, 1:3] == pytest.approx([0.0, 4.0], abs=0.15)  # They share one circle.
