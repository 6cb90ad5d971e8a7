"""Tags, anchors and DGORL's own topics in a bag are not taken for robots."""

from collections import Counter
from pathlib import Path

import pytest

import dgorl
from dgorl.cli.commands import inspect
from dgorl.errors import LogError
from dgorl.logs import formats
from dgorl.logs.bags.options import BagOptions
from dgorl.logs.log import Log
from tests.support.bags.recorder import Recorded, message
from tests.support.bags.team import NODE, NOOPLOOP, START, UWB, odometry, pose, record, spatial, types, write

RANGE, STEPS = "sensor_msgs/msg/Range", 5
NAMED, NUMBERED = "beacons: {a1: [0, 0], a2: [9, 0]}\n", "beacons: {'1': [0, 0], '2': [9, 0]}\n"
BOB = "odometry: {bob: none}\n"


def read(folder: Path, messages: list[Recorded], config: str = "") -> Log:
    (folder / "site.yaml").write_text(config)
    return formats.read(write(folder / "bag", messages), config=folder / "site.yaml")


def ranges(topic: str, numbers: tuple[int, ...] = (1, 2), frame: str = "uwb") -> list[Recorded]:
    """Return ranges whose whole meters are the anchor's number, which also replaces `#`."""
    return [
        record(
            topic.replace("#", str(n)), RANGE, k, {"range": n + k / 8, "header.frame_id": frame.replace("#", str(n))}
        )
        for n in numbers
        for k in range(STEPS)
    ]


def driving(*robots: str, topic: str = "/{robot}/odom") -> list[Recorded]:
    return odometry(robots, lambda k: spatial(pose(k)) if k < STEPS else None, topic)


def links(log: Log) -> dict[tuple[str, str, int], int]:
    return Counter((m.robot, m.peer, int(m.range)) for m in log.measurements if isinstance(m, dgorl.Range))


@pytest.mark.parametrize(
    ("topic", "frame", "config", "tag"),
    [
        ("/bob/uwb/range_a#", "uwb", NAMED, "bob"),
        ("/uwb/a#/tag_1/distance", "uwb", NAMED, "tag_1"),
        ("/uwb/carol/a#", "uwb", NAMED + BOB, "carol"),
        ("/uwb/a#", "uwb", NAMED + "antennas: {bob: [0, 0, 1]}", "bob"),
        ("/bob/range", "a#", NAMED, "bob"),
        ("/dwm1001/tag_1/anchor_#", "uwb", NUMBERED, "tag_1"),
    ],
)
def test_the_topics_of_a_tag_are_read(tmp_path: Path, topic: str, frame: str, config: str, tag: str) -> None:
    log, stem = read(tmp_path, ranges(topic, frame=frame), config), "a" * config.startswith(NAMED)
    assert (log.robots, log.tags) == ((), (tag,))
    assert links(log) == {(tag, f"{stem}{n}", n): STEPS for n in (1, 2)}


@pytest.mark.parametrize(("ids", "config", "tags"), [((9,), BOB, ("bob",)), ((8, 9), "", ("8", "9"))])
def test_the_ids_of_a_driver_are_tags(tmp_path: Path, ids: tuple[int, ...], config: str, tags: tuple[str, ...]) -> None:
    values = [{"range": n + 0.5, "from_id": radio, "to_id": n} for radio in ids for n in (1, 2)]
    log = read(tmp_path, [record("/uwb", UWB, k, each) for k, each in enumerate(values)], NUMBERED + config)
    assert links(log) == {(tag, str(n), n): 1 for tag in tags for n in (1, 2)}


def test_a_tag_may_have_the_number_of_an_anchor(tmp_path: Path) -> None:
    nodes = [message(types(), NODE, {"role": 1, "id": n, "dis": n + 0.5}) for n in (1, 2)]
    frame = Recorded("/nlink", START, message(types(), NOOPLOOP, {"role": 2, "id": 1, "nodes": nodes}))
    assert links(read(tmp_path, [frame], NUMBERED)) == {("tag_1", "1", 1): 1, ("tag_1", "2", 2): 1}


def test_the_map_of_a_tag_can_be_written_with_its_ground_truth(tmp_path: Path) -> None:
    log = read(tmp_path, ranges("/uwb/bob/a#") + driving("bob", topic="/vicon/{robot}/odom"), NAMED)
    inspect.main(inspect.Options(tmp_path / "bag", write=tmp_path / "map.yaml", config=tmp_path / "site.yaml"))
    assert dgorl.open(tmp_path / "bag", map=tmp_path / "map.yaml") == log
    assert log.truth["bob"][-1, 1:] == pytest.approx(pose(STEPS - 1), abs=1e-5)


@pytest.mark.parametrize(
    ("config", "message"),
    [("", "tags among anchors need none, if --config"), ("beacons: {p: [0, 0], q: [1, 0]}", "to the `beacons` p, q")],
)
def test_a_bag_of_a_tag_asks_for_its_anchors(tmp_path: Path, config: str, message: str) -> None:
    with pytest.raises(LogError, match=message):
        read(tmp_path, ranges("/uwb/bob/a#"), config)


def test_a_survey_reads_a_tag_among_anchors_of_unknown_position(tmp_path: Path) -> None:
    (tmp_path / "site.yaml").write_text("beacons: {a1: null, a2: null}")
    bag = write(tmp_path / "bag", ranges("/uwb/bob/a#"))
    log = formats.read(bag, bag=BagOptions(for_survey=True), config=tmp_path / "site.yaml")
    assert links(log) == {("bob", "a1", 1): STEPS, ("bob", "a2", 2): STEPS}


def test_a_robot_ranges_to_a_declared_tag(tmp_path: Path) -> None:
    log = read(tmp_path, driving("r1") + ranges("/r1/uwb/bob", (3,)), BOB)
    assert (log.robots, log.tags, links(log)) == (("r1",), ("bob",), {("r1", "bob", 3): STEPS})


@pytest.mark.parametrize(
    ("topic", "numbers"),
    [
        *((f"/{{}}/uwb/{stem}#", (1, 2, 3)) for stem in ("a", "b")),
        ("/uwb/a#/{}", (1, 2, 3)),
        ("/{}/uwb/bs_#", (1, 2)),
    ],
)
def test_an_anchor_is_not_the_robot_with_its_number(tmp_path: Path, topic: str, numbers: tuple[int, ...]) -> None:
    log = read(tmp_path, driving("r1", "r2") + [m for r in ("r1", "r2") for m in ranges(topic.format(r), numbers)])
    assert not links(log)
    assert sum(count for why, count in log.skipped.items() if "under `beacons`" in why) == 2 * STEPS * len(numbers)


@pytest.mark.parametrize("topic", ["/r1/uwb/a#", "/uwb/a#/r1"])
def test_anchors_that_could_be_a_silent_robot_are_asked_about(tmp_path: Path, topic: str) -> None:
    with pytest.raises(LogError, match="under `beacons` if they are anchors"):
        read(tmp_path, driving("r1", "r2") + ranges(topic, (2, 3) if topic.endswith("#") else (1, 2)))


def test_an_undeclared_anchor_beside_declared_ones_is_no_robot(tmp_path: Path) -> None:
    messages = driving("r1", "r2") + ranges("/r1/uwb/a#") + ranges("/r2/uwb/a#", (1,))
    log = read(tmp_path, messages, "beacons: {a1: [0, 0]}")
    assert links(log) == {("r1", "a1", 1): STEPS, ("r2", "a1", 1): STEPS}
    assert "/r1/uwb/a2" in log.unread


def test_an_empty_topic_for_the_own_radio_makes_no_anchors(tmp_path: Path) -> None:
    empty = [record("/r1/uwb/n1", RANGE, k, {"range": 0.0}) for k in range(STEPS)]
    assert links(read(tmp_path, driving("r1", "r2") + empty + ranges("/r1/uwb/n#", (2,)))) == {("r1", "r2", 2): STEPS}


@pytest.mark.parametrize("prefix", ["", "/{robot}"])
def test_the_estimates_of_dgorl_are_no_odometry(tmp_path: Path, prefix: str) -> None:
    own = driving("r1", "r2", topic=prefix + "/dgorl/{robot}/team_odometry")
    twists = [
        record(f"/dgorl/r1/{name}", "geometry_msgs/msg/TwistStamped", 0, {}) for name in ("maneuver", "r2/velocity")
    ]
    assert read(tmp_path, driving("r1", "r2") + own + twists).robots == ("r1", "r2")
