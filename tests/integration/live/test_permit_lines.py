"""The lines of an agent without ROS carry the permit, and list every robot of the team file."""

import json
from pathlib import Path

import pytest

from dgorl.permit.settings import PermitSettings
from tests.support.live.bench import Bench
from tests.support.outputs import read_prediction, read_report


def stand(bench: Bench, seconds: float, range_m: float | None = None) -> dict:
    """Let r1 stand, and return its last line."""
    for _ in range(round(seconds / 0.25)):
        now = bench.air.now = bench.air.now + 0.25
        bench.feed("r1", type="odometry", start=now - 0.25, end=now, v=0.0, omega=0.0)
        if range_m is not None:
            bench.feed("r1", type="range", stamp=now, peer="r2", range=range_m, sigma=0.1)
        if report := bench.agents["r1"].step(now):
            bench.reports["r1"] = report
    assert read_report(bench.reports["r1"].line()).permit == bench.reports["r1"].permit
    return json.loads(bench.reports["r1"].line())


def test_a_robot_stops_and_creeps_at_a_peer_whose_agent_is_silent(tmp_path: Path) -> None:
    with Bench(tmp_path, 100.0) as bench:
        agent = bench.start("r1", bench.team("robots: [r1, r2, r3]"))
        line = stand(bench, 2.0)
        assert line["permit"]["stop_reason"] == "no_pose"
        assert {name: peer["status"] for name, peer in line["peers"].items()} == {"r2": "isolated", "r3": "isolated"}
        assert {peer["reason_code"] for peer in line["peers"].values()} == {"no_data"}
        bench.feed("r1", type="initial_pose", x=1.0, y=2.0, theta=0.0)
        permit = stand(bench, 3.0)["permit"]
        assert (permit["stop_reason"], permit["speed_limit"]) == ("none", None)

        line = stand(bench, 1.0, range_m=0.6)
        low, high = line["peers"]["r2"]["range_bounds"]
        assert low < 0.6 < high
        assert (line["permit"]["stop_reason"], line["permit"]["close_peers"]) == ("close_peer", ["r2"])
        predicted = read_prediction(agent.latest.predict(bench.air.now + 0.1).line())
        assert predicted.permit.stop_reason == "close_peer"
        assert predicted.peers.keys() >= {"r2", "r3"}
        assert predicted.peers["r2"].range_bounds is not None
        assert agent.latest.predict(bench.air.now + 10.0).permit.stop_reason == "late"

        permit = stand(bench, 5.0, range_m=0.6)["permit"]
        assert (permit["stop_reason"], permit["speed_limit"]) == ("none", 0.15)


def test_the_lines_follow_the_robots_own_limit(tmp_path: Path) -> None:
    with Bench(tmp_path, 100.0) as bench:
        bench.start("r1", bench.team("robots: [r1]")).set_permit_settings(PermitSettings(max_sigma=0.3))
        stand(bench, 2.0)
        bench.feed("r1", type="initial_pose", x=1.0, y=2.0, theta=0.0, sigma=0.5)
        assert stand(bench, 3.0)["permit"]["stop_reason"] == "uncertain"


def test_carrying_ends_the_permit_at_once_in_a_team_without_a_world_frame(tmp_path: Path) -> None:
    with Bench(tmp_path, 100.0) as bench:
        agent = bench.start("r1", bench.team("robots: [r1]"))
        stand(bench, 2.0)
        bench.feed("r1", type="carried", stamp=bench.air.now)
        assert agent.latest.predict(bench.air.now).permit.stop_reason == "carried"
        assert stand(bench, 2.0)["permit"]["stop_reason"] == "carried"
        bench.feed("r1", type="moved", stamp=bench.air.now)
        assert stand(bench, 1.0)["permit"]["stop_reason"] == "no_pose"


@pytest.mark.parametrize("waited_s", [None, 10.0, 3000.0])
def test_a_move_while_the_agent_was_down_ends_the_saved_pose(tmp_path: Path, waited_s: float | None) -> None:
    with Bench(tmp_path, 100.0) as bench:
        team = bench.team("robots: [r1]\nmotion: {stays_when_off: true}")
        agent = bench.start("r1", team)
        stand(bench, 2.0)
        bench.feed("r1", type="initial_pose", x=1.0, y=2.0, theta=0.0)
        stand(bench, 15.0)
        agent.publish(bench.air.now, bench.air.now, final=True)
        bench.agents.pop("r1").close()
        bench.air.now += 3600.0
        bench.start("r1", team)
        if waited_s is not None:
            bench.feed("r1", type="moved", stamp=bench.air.now - waited_s)
        reasons = {stand(bench, 0.5)["permit"]["stop_reason"] for _ in range(20)}
        assert ("none" in reasons) is (waited_s is None)
