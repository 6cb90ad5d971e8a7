"""Agents correct the clocks of their peers without any setting."""

from collections.abc import Callable, Mapping
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import Scenario, Status, se2, simulate
from dgorl.findings import Code
from dgorl.live.agent.sensor_lines import line_of
from dgorl.live.clocks.peer_clocks import PeerClocks
from dgorl.live.clocks.shifting import Shifter
from dgorl.live.telemetry.report import Report
from dgorl.measurements import ClockReading, known_at
from tests.support.live.bench import Bench

BOOTED_AT = 10_000.0
LOG = simulate(Scenario(robots=3, steps=140, area=10, sensors=("range",), odometry_type="differential"))


def drive(folder: Path, ahead: Callable[[float], float], settings: str = "") -> Mapping[str, Report]:
    """Return the last reports of a team in which the clock of r2 is ahead, as a function of the log's time."""
    waiting = sorted(LOG.measurements, key=known_at, reverse=True)
    with Bench(folder, BOOTED_AT) as bench:
        bench.offsets["r2"] = ahead(0.0)
        team = bench.team(f"robots: [r1, r2, r3]\nodometry: differential\n{settings}")
        shifters = {robot: Shifter() for robot in LOG.robots}
        for robot in LOG.robots:
            bench.start(robot, team)
        while waiting:
            bench.offsets["r2"] = ahead(bench.air.now - BOOTED_AT)
            while waiting and BOOTED_AT + known_at(waiting[-1]) <= bench.air.now + 0.25:
                m = waiting.pop()
                line = line_of(shifters[m.robot].shift(m, BOOTED_AT + bench.offsets.get(m.robot, 0.0)))
                assert bench.agents[m.robot].take_line(line, bench.now(m.robot)) is None
            bench.run(0.25, driving=False)
        return bench.reports


@pytest.mark.long
@pytest.mark.parametrize(
    "ahead",
    [
        lambda _: 0.4,
        lambda _: -30.0,
        lambda _: 3600.0,
        lambda t: 0.19 + 1e-3 * t,
        lambda t: 5.0 * (t > 20),
        lambda t: -5.0 * (t < 20),
    ],
    ids=["ahead", "behind", "an hour", "drifting apart", "stepping apart", "set right"],
)
def test_every_robot_locates_its_peers_on_its_own_clock(tmp_path: Path, ahead: Callable[[float], float]) -> None:
    for robot, report in drive(tmp_path, ahead).items():
        stamp = report.stamp - BOOTED_AT - ahead(70.0) * (robot == "r2")
        truth = {name: rows[np.abs(rows[:, 0] - stamp).argmin(), 1:] for name, rows in LOG.truth.items()}
        for name, peer in report.peers.items():
            assert peer.status in (Status.TRACKED, Status.POSITION), (robot, name)
            assert np.hypot(*(peer.pose - se2.between(truth[robot], truth[name]))[:2]) < 1.0
        skewed = [fault.robot for fault in report.faults if fault.code is Code.CLOCK_SKEWED]
        assert skewed == ([] if not ahead(70.0) else ["r1", "r3"] if robot == "r2" else ["r2"])


@pytest.mark.long
def test_a_journal_replays_the_corrected_estimate(tmp_path: Path) -> None:
    report = drive(tmp_path, lambda t: 7.0 + 1e-4 * t)["r1"]
    *_, last = dgorl.localize(dgorl.open(tmp_path / "r1.journal"))
    assert last.estimates["r1"]["r2"].pose.tolist() == report.peers["r2"].pose.tolist()


def test_a_clock_that_is_declared_as_shared_is_trusted(tmp_path: Path) -> None:
    for clock, is_heard in (("shared", False), ("auto", True)):
        (tmp_path / clock).mkdir()
        with Bench(tmp_path / clock) as bench:
            bench.offsets["r2"] = 60.0
            team = bench.team(f"robots: [r1, r2]\nclock: {clock}")
            bench.start("r1", team)
            bench.start("r2", team)
            bench.run(4.0)
        assert ("r2:" in bench.reports["r1"].data) == is_heard


def test_an_offset_passes_along_links_and_slow_ones_have_none() -> None:
    clocks, ahead = PeerClocks(), {"r1": 0.0, "r2": 0.0, "r3": 9.0, "r4": 9.0}
    for second in range(5):
        for a, b, delay in (("r1", "r2", 2.0), ("r2", "r3", 0.01), ("r3", "r4", 0.01)):
            for sender, receiver in ((a, b), (b, a)):
                clocks.add(
                    ClockReading(receiver, 0, sender, 0, second + ahead[sender], second + delay + ahead[receiver])
                )
    offsets = [clocks.offset((name, 0), 12.0, ("r1", 0).__eq__) for name in ("r2", "r3", "r4", "r5")]
    assert offsets == [0.0, pytest.approx(-9.0, abs=0.01), pytest.approx(-9.0, abs=0.01), None]
