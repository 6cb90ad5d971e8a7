"""Header timestamps are kept where they agree, shifted where a clock is offset, and replaced only if they jump."""

from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest

from dgorl.errors import LogError
from tests.support.bags import team
from tests.support.bags.recorder import Recorded
from tests.support.bags.team import START, assert_whole_team, odometry, ranges, read


def restamped(messages: list[Recorded], header: Callable[[Recorded], float]) -> list[Recorded]:
    """Change the header timestamps, in nanoseconds."""
    for one in messages:
        one.message.header.stamp.sec, one.message.header.stamp.nanosec = divmod(int(header(one)), 10**9)
    return messages


@pytest.mark.long
@pytest.mark.parametrize("delays", [(0.06, 0.06, 0.06), (0.0, 0.0, 0.3), (5000.0, 5000.0, 5000.0)])
def test_late_recording_keeps_the_headers(tmp_path: Path, delays: tuple[float, ...]) -> None:
    random = np.random.default_rng(0)
    late = [
        m._replace(log=m.log + int(1e9 * (delays[int(m.topic[4]) - 1] + random.uniform(0, 0.05))))
        for m in odometry() + ranges()
    ]
    assert_whole_team(read(tmp_path, late))


@pytest.mark.long
@pytest.mark.parametrize("offset", [0.4, -2.0, -1.6e9])
def test_an_offset_clock_is_shifted_and_keeps_its_spacing(tmp_path: Path, offset: float) -> None:
    random = np.random.default_rng(0)
    messages = restamped(odometry() + ranges(), lambda m: m.log + round(offset * 1e9) * ("ugv2" in m.topic))
    log = read(tmp_path, [m._replace(log=m.log + int(random.uniform(0, 1e7))) for m in messages])
    assert_whole_team(log)
    assert any("/ugv2/odom" in note and "shifted" in note for note in log.notes)


def test_recording_times_are_used_if_a_clock_steps_during_the_recording(tmp_path: Path) -> None:
    messages = restamped(
        odometry() + ranges(), lambda m: m.log - 7 * 10**9 * ("ugv2" in m.topic and m.log < team.stamp(25))
    )
    assert_whole_team(read(tmp_path, messages))


@pytest.mark.parametrize("speed", [0.5, 4.0])
@pytest.mark.parametrize("range_stamps", ["simulated", "empty", "wall"])
def test_simulated_time_is_kept(tmp_path: Path, speed: float, range_stamps: str) -> None:
    def simulated(m: Recorded) -> int:
        return m.log - START + 100 * 10**9

    def wall(m: Recorded) -> int:
        return START + round((m.log - START) / speed)

    header = {"simulated": simulated, "empty": lambda _: 0, "wall": wall}[range_stamps]
    messages = restamped(odometry(), simulated) + restamped(ranges(), header)
    assert_whole_team(read(tmp_path, [m._replace(log=wall(m)) for m in messages]), start=100.0)


def test_simulated_time_survives_a_stalled_link(tmp_path: Path) -> None:
    def recorded(m: Recorded) -> int:
        is_stalled = "ugv1" in m.topic and team.stamp(20) < m.log < team.stamp(35)
        return START + ((team.stamp(35) if is_stalled else m.log) - START) // 3

    assert_whole_team(read(tmp_path, [m._replace(log=recorded(m)) for m in odometry() + ranges()]))


def test_recording_times_are_used_if_header_timestamps_are_constant(tmp_path: Path) -> None:
    assert_whole_team(read(tmp_path, restamped(odometry() + ranges(), lambda _: START)))


def set_back(messages: list[Recorded], step: float) -> list[Recorded]:
    return [m._replace(log=m.log - round(step * 1e9) * (m.log >= team.stamp(25))) for m in messages]


@pytest.mark.parametrize("step", [0.63, 2.03, 3600.0])
def test_the_headers_are_kept_if_the_clock_of_the_recorder_is_set_back(tmp_path: Path, step: float) -> None:
    log = read(tmp_path, set_back(odometry() + ranges(), step))
    assert_whole_team(log)
    assert any(f"set back by {step:.2f} s" in note for note in log.notes)


def test_a_recorder_that_is_set_back_cannot_stamp_a_topic(tmp_path: Path) -> None:
    with pytest.raises(LogError, match=r"set back by 2\.03 s .* `stamps: header`"):
        read(tmp_path, set_back(odometry() + restamped(ranges(), lambda _: 0), 2.03))


@pytest.mark.parametrize("step", [1.23, 2.0, 3.03])
def test_a_clock_that_sets_back_the_headers_too_is_named(tmp_path: Path, step: float) -> None:
    with pytest.raises(LogError, match="the clock was set back"):
        read(tmp_path, restamped(set_back(odometry() + ranges(), step), lambda m: m.log))


@pytest.mark.parametrize("speed", [0.0, 0.5])
def test_a_second_publisher_that_starts_late_is_no_step_of_the_clock(tmp_path: Path, speed: float) -> None:
    other = odometry(team.ROBOTS[:1], lambda k: team.spatial((9 + speed * k / 10, 9, 0)))[20:]
    other = restamped([m._replace(log=m.log + 3 * 10**7) for m in other], lambda m: m.log)
    with pytest.raises(LogError, match="several publishers"):
        read(tmp_path, odometry() + ranges() + other)
