"""Obstacle sensors and anchors are not taken for other robots."""

from pathlib import Path

import pytest

from dgorl.measurements import Range
from tests.support.bags import team
from tests.support.bags.recorder import Recorded, message
from tests.support.bags.team import COUNT, ROBOTS, assert_whole_team, odometry, read, record

RANGE = "sensor_msgs/msg/Range"


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "values"),
    [("sonar_{}", {}), ("s{}", {"field_of_view": 0.3}), ("s{}", {"radiation_type": 1}), ("range_{}", {})],
)
def test_obstacle_sensors_are_not_ranges(tmp_path: Path, name: str, values: team.Values) -> None:
    sensors = [record(f"/{r}/{name.format(k)}", RANGE, k, {"range": 0.5, **values}) for r in ROBOTS for k in (1, 2, 3)]
    log = read(tmp_path, odometry() + team.ranges() + sensors)
    assert_whole_team(log)
    assert any("obstacle sensor" in note for note in log.notes)


@pytest.mark.long
@pytest.mark.parametrize(
    "topic", ["/ugv{0}/ugv{1}", "/ugv{0}/dwm1001/tag_{1}", "/lab2/uwb/tof/n_{0}/n_{1}", "/ugv{0}/uwb"]
)
def test_the_ends_of_a_range_are_found_in_its_topic_or_frame(tmp_path: Path, topic: str) -> None:
    messages = [
        record(
            topic.format(a, b), RANGE, k, {"range": 3 + k / 64, "header.frame_id": f"ugv{b}" * topic.endswith("uwb")}
        )
        for a, b in ((1, 2), (2, 3), (3, 1))
        for k in range(COUNT)
    ]
    assert_whole_team(read(tmp_path, odometry() + messages))


def test_nooploop_anchors_may_share_ids_with_tags(tmp_path: Path) -> None:
    messages = []
    for tag, robot in enumerate(ROBOTS, 1):
        for k in range(COUNT):
            ranges_of_tag = [(2, tag % 3 + 1, 3 + k / 64), (1, tag % 3 + 1, 9.0)]
            nodes = [message(team.types(), team.NODE, {"role": r, "id": i, "dis": d}) for r, i, d in ranges_of_tag]
            frame = message(team.types(), team.NOOPLOOP, {"role": 2, "id": tag, "nodes": nodes})
            messages.append(Recorded(f"/{robot}/nlink", team.stamp(k), frame))
    log = read(tmp_path, odometry() + messages)
    assert_whole_team(log)
    assert (
        log.skipped["ID anchor_2, which belongs to no robot, on /ugv1/nlink (list an anchor under `beacons`)"] == COUNT
    )


def test_anchors_in_topic_names_may_share_ids_with_tags(tmp_path: Path) -> None:
    anchors = [record(f"/uwb/tag_{a}/anchor_{b}", RANGE, b, {"range": 9.0}) for a in (1, 2, 3) for b in (1, 2)]
    assert_whole_team(read(tmp_path, odometry() + team.ranges() + anchors))


def test_stale_ranges_are_screened(tmp_path: Path) -> None:
    def distance(k: int) -> float:
        return 3.0 + 0.1 * (k * k * 7 % 31) / 31 if k < 40 else 3.0111

    messages = [record("/uwb/ugv1/ugv2", RANGE, k, {"range": distance(k) + 1e-3 * min(k, 40)}) for k in range(COUNT)]
    log = read(tmp_path, odometry() + messages)
    assert sum(isinstance(m, Range) for m in log.measurements) == 41
    assert sum(log.skipped.values()) == 20


def test_an_unrecognized_radio_is_reported(tmp_path: Path) -> None:
    radio = Recorded("/ugv1/uwb_raw", team.START, message(team.types(), "std_msgs/msg/Float32", {"data": 3.0}))
    assert "name its fields in a topic map" in read(tmp_path, [*odometry(), radio]).unread["/ugv1/uwb_raw"]


@pytest.mark.parametrize("topic", ["/beacon", "/site/anchors"])
def test_an_unknown_topic_that_is_named_after_beacons_is_listed(tmp_path: Path, topic: str) -> None:
    log = read(tmp_path, [*odometry(["ugv1"]), record(topic, "std_msgs/msg/String", 1, {"data": "a1 4.2"})])
    assert "name its fields in a topic map" in log.unread[topic]
