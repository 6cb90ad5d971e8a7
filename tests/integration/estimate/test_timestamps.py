"""With odometry below 5 Hz, an estimate describes the newest step, and its timestamp never decreases."""

from pathlib import Path

import pytest

import dgorl
from dgorl import Localizer, Odometry
from tests.support.live.bench import Bench

STEPS = [Odometry("r1", k / 2, (k + 1) / 2, 0.2, 0.1) for k in range(12)]
TIMES = [k / 16 for k in range(1, 97)]
LATENCIES = {"punctual": [0.0] * 12, "jitter": [0.0, 0.25] * 6, "late": [0.25, 0.0, 0.0, 0.4375] * 3}


def due(latencies: list[float], now: float) -> list[Odometry]:
    return [step for step, latency in zip(STEPS, latencies, strict=True) if step.end + latency == now]


@pytest.mark.parametrize("name", LATENCIES)
def test_the_timestamps_of_a_localizer_never_decrease(name: str) -> None:
    localizer, stamps = Localizer("r1"), []
    for now in TIMES:
        for step in due(LATENCIES[name], now):
            localizer.add(step)
        stamps.append(localizer.update(now).stamp)
    assert stamps == sorted(stamps)
    assert all(0.0 <= now - stamp < 0.8 for now, stamp in zip(TIMES, stamps, strict=True))
    assert stamps[TIMES.index(5.375)] == 5.0


def test_punctual_steps_give_a_timestamp_that_does_not_depend_on_earlier_updates() -> None:
    localizer = Localizer("r1")
    for step in STEPS:
        localizer.add(step)
    assert [localizer.update(now).stamp for now in (4.0, 4.05, 4.1, 4.4, 4.55)] == [4.0, 4.0, 4.0, 4.0, 4.5]


def test_the_timestamps_of_an_agent_never_decrease_and_its_journal_reproduces_them(tmp_path: Path) -> None:
    stamps = []
    with Bench(tmp_path) as bench:
        agent = bench.start("r1", bench.team("robots: [r1, r2]\nperiod: 0.0625"))
        for now in TIMES:
            bench.air.now = now
            for step in due(LATENCIES["late"], now):
                agent.take(step)
            stamps.append(agent.step(now).stamp)
    assert stamps == sorted(stamps) != TIMES
    assert [tick.stamp for tick in dgorl.localize(dgorl.open(tmp_path / "r1.journal"))] == stamps
