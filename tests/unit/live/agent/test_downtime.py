"""An agent that reads JSON lines turns the poses around its downtime into odometry."""

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from dgorl.configuration import Configuration
from dgorl.estimator.store.store import MeasurementStore
from dgorl.measurements import Movement
from dgorl.protocol.bundles.bundle import Moved
from dgorl.protocol.journal import file
from dgorl.sensing.rest import motion_of
from tests.support.live.bench import Bench

SPEED = 0.4


@pytest.fixture
def bench(tmp_path: Path) -> Iterator[Bench]:
    with Bench(tmp_path, 100.0) as bench:
        yield bench


def drive(bench: Bench, seconds: float, x: float | None, pose_speed: float = SPEED) -> None:
    """Send each twist before the pose at its end. The poses begin at ``x`` meters."""
    for step in range(1, round(4 * seconds) + 1):
        bench.air.now += 0.25
        now = bench.air.now
        bench.feed("r1", type="odometry", start=now - 0.25, end=now, v=SPEED, omega=0.0)
        if x is not None:
            bench.feed("r1", type="odometry_pose", stamp=now, x=x + 0.25 * step * pose_speed, y=0.0, theta=0.0)


def work(bench: Bench, settings: str = "", pose_speed: float = SPEED) -> None:
    agent = bench.start("r1", bench.team(f"robots: [r1]\n{settings}"))
    drive(bench, 2.5, 49.0, pose_speed)
    agent.publish(bench.air.now, bench.air.now, final=True)


def restart(bench: Bench, x: float | None, down_s: float = 10.0) -> Movement | Moved | None:
    """Restart the agent, and return what it adds to the odometry."""
    old = bench.agents.pop("r1")
    old.close()
    bench.air.now += down_s
    agent = bench.start("r1", old.team)
    drive(bench, 4.0, x)
    added = [each for each in agent.waiting() if getattr(each, "v", 0.0) != SPEED]
    assert len(agent.waiting()) - len(added) == 16
    assert len(added) <= 1
    return added[0] if added else None


@pytest.mark.parametrize("distance", [0.0, 2.0])
@pytest.mark.parametrize("offset", [0.0, -0.5])
def test_one_step_fills_the_gap_exactly(bench: Bench, distance: float, offset: float) -> None:
    work(bench, f"corrections: [{{sensors: [odometry], time_offset: {offset}}}]" if offset else "")
    step = restart(bench, 50.0 + distance)
    assert (step.start - offset, step.end - offset, *motion_of(step)) == pytest.approx((102.5, 112.5, distance, 0, 0))


@pytest.mark.parametrize("down_s", [2.0, 10.0])
def test_the_noise_of_the_wheels_is_still_learned_afterward(bench: Bench, down_s: float) -> None:
    work(bench)
    store = MeasurementStore(Configuration())
    store._take_odometry({"r1": [restart(bench, 51.0, down_s)]}, {})
    assert "r1" in store.driven
    assert not store.covariance_since


@pytest.mark.parametrize(("method", "start", "distance"), [("_buffer", 102.5, 2.0), ("_write_mark", 103.5, 1.6)])
def test_a_crash_during_a_commit_is_bridged(
    bench: Bench, monkeypatch: pytest.MonkeyPatch, method: str, start: float, distance: float
) -> None:
    work(bench)
    drive(bench, 1.0, 50.0)
    agent = bench.agents["r1"]
    monkeypatch.setattr(agent.journal, method, sys.exit)
    with pytest.raises(SystemExit):
        agent.publish(bench.air.now, bench.air.now)
    step = restart(bench, 52.0)
    assert (step.start, step.dx) == pytest.approx((start, distance))


def test_a_step_beyond_the_top_speed_is_a_kidnapping(bench: Bench) -> None:
    work(bench)
    assert restart(bench, 65.0) == Moved(112.5)


@pytest.mark.parametrize("x", [0.0, None])
def test_reset_or_missing_poses_add_nothing(bench: Bench, x: float | None) -> None:
    work(bench)
    assert restart(bench, x) is None


def test_frozen_poses_prove_no_standstill(bench: Bench) -> None:
    work(bench, pose_speed=0.0)
    assert restart(bench, 49.0) is None


@pytest.mark.parametrize("notice", ["carried", "moved"])
def test_a_kidnapping_is_never_bridged(bench: Bench, notice: str) -> None:
    work(bench)
    bench.feed("r1", type=notice, stamp=bench.air.now)
    assert restart(bench, 50.0) is None


def test_poses_from_before_a_reboot_are_not_compared(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    work(bench)
    monkeypatch.setattr(file, "boot", lambda: "another")
    assert restart(bench, 52.0) is None


@pytest.mark.parametrize("damage", [b"1", b"\xff", b" "])
def test_a_damaged_pose_is_not_used(bench: Bench, damage: bytes) -> None:
    work(bench)
    with (bench.folder / "r1.journal-mark").open("r+b") as mark:
        mark.seek(file.MARK_BYTES)
        mark.write(damage)
    assert restart(bench, 52.0) is None
