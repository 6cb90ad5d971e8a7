"""A monitor learns the robots' world poses, and whose fixes are wrong."""

from pathlib import Path

import pytest

from dgorl.cli.watch_table import remarks
from dgorl.live.telemetry.observer import Observer
from dgorl.live.telemetry.snapshot import snapshot
from tests.support.live.bench import Bench


@pytest.mark.long
def test_the_monitor_shows_a_world_pose_and_then_a_wrong_fix(tmp_path: Path) -> None:
    with Bench(tmp_path) as bench:
        team = bench.team("robots: [r1, r2]")
        network = bench.air.transport("monitor")
        observer = Observer(team.roster)
        bench.start("r1", team).transport.is_watched = lambda: True

        def stand(x: float) -> dict:
            for k in range(40):
                now = bench.now("r1")
                # The robot drives a little and back, because a correction before any motion is followed at once.
                speed = {10: 0.1, 11: -0.1}.get(k, 0)
                bench.feed("r1", type="odometry", start=now, end=now + 0.5, v=speed, omega=0)
                bench.feed("r1", type="fix", stamp=now, x=x, y=2, theta=0.5)
                bench.run(0.5, driving=False)
                observer.take(network.poll())
            return snapshot(team, observer, ["r1"], bench.air.now)

        assert stand(1)["robots"]["r1"]["says"]["world_pose"] == pytest.approx([1, 2, 0.5], abs=0.02)
        state = stand(9)
        assert state["wrong_fixes"] == {"r1": pytest.approx(20, abs=1)}
        assert "the fix contradicts" in remarks(state)[0]
        assert state["stopped"] == {"r1": "fix_disputed"}
        assert any("r1 must not drive on its world pose" in line for line in remarks(state))
