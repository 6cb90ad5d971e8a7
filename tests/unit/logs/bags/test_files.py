"""Split, per-robot, renamed and damaged bags give everything that they contain, and report what is lost."""

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from mcap.writer import CompressionType, IndexType
from mcap.writer import Writer as McapWriter
from rosbags.rosbag1 import Writer

from dgorl.errors import LogError
from dgorl.logs import formats
from dgorl.logs.bags.options import BagOptions
from dgorl.logs.convert.mcap import write_mcap as export
from tests.support.bags import team
from tests.support.bags.recorder import Format, Recorded, store
from tests.support.bags.recorder import odometry as odometry_message
from tests.support.bags.team import COUNT, ROBOTS, assert_true_steps, assert_whole_team, odometry, ranges


def write_file(path: Path, messages: list[Recorded], bag_format: Format = "mcap") -> Path:
    """Write a bag file without its folder."""
    path.parent.mkdir(parents=True, exist_ok=True)
    folder = team.write(path.parent / "unfinished", messages, bag_format)
    next(folder.glob("unfinished*")).rename(path)
    shutil.rmtree(folder)
    return path


def without_namespace(robot: str) -> list[Recorded]:
    """Return one robot's messages without a namespace. Its frame name makes them differ from the other robots'."""
    return odometry([robot], topic="/odom", frames=("odom", "{robot}_base")) + ranges([robot], "/uwb")


@pytest.mark.long
@pytest.mark.parametrize(
    "names", [("hall_4", "hall_5"), ("x_2026-01-01-10-00-00", "x_2026-01-01-10-00-03"), ("b", "a")]
)
def test_consecutive_parts_form_one_recording(tmp_path: Path, names: tuple[str, str]) -> None:
    messages = odometry() + ranges()
    for part, name in enumerate(names):
        write_file(tmp_path / f"{name}.mcap", [m for m in messages if (m.log > team.stamp(30)) == part])
    assert_whole_team(formats.read(tmp_path))


@pytest.mark.long
@pytest.mark.parametrize("name", ["{}.mcap", "{}_2026-01-01-10-00-00.mcap", "{}/bags/rosbag2_0.db3"])
def test_bags_without_namespaces_are_named_after_their_paths(tmp_path: Path, name: str) -> None:
    for robot in ROBOTS:
        write_file(
            tmp_path / name.format(robot), without_namespace(robot), "sqlite3" if name.endswith("db3") else "mcap"
        )
    assert_whole_team(formats.read(tmp_path))


def test_numbered_files_that_overlap_in_time_are_robots(tmp_path: Path) -> None:
    for robot in ROBOTS:
        write_file(tmp_path / f"ugv_{robot[-1]}.mcap", without_namespace(robot))
    assert formats.read(tmp_path).robots == ("ugv_1", "ugv_2", "ugv_3")


def test_messages_that_several_robots_recorded_are_used_once(tmp_path: Path) -> None:
    messages = odometry() + ranges()
    first, *more = (
        write_file(tmp_path / f"{robot}.mcap", [m for k, m in enumerate(messages) if robot in m.topic or k % 9])
        for robot in ROBOTS
    )
    assert_whole_team(formats.read(first, bag=BagOptions(more=tuple(more))))


def test_recordings_far_apart_need_a_time_offset(tmp_path: Path) -> None:
    late = [m._replace(log=m.log + 1000 * 10**9) for m in without_namespace("ugv2")]
    for one in late:
        one.message.header.stamp.sec += 1000
    for robot, messages in (("ugv1", without_namespace("ugv1")), ("ugv2", late), ("ugv3", without_namespace("ugv3"))):
        write_file(tmp_path / f"{robot}.mcap", messages)
    with pytest.raises(LogError, match=r"separate experiments.*`time_offset`"):
        formats.read(tmp_path)
    robots = [
        f"  ugv{k}: {{odometry: /ugv{k}/odom, tags: [{k}], time_offset: {-1000 * (k == 2)}}}\n" for k in (1, 2, 3)
    ]
    (tmp_path / "map.yaml").write_text(
        f"robots:\n{''.join(robots)}ranges: {{'/{{from}}/uwb': {{value: range, to: to_id}}}}"
    )
    assert_whole_team(formats.read(tmp_path, bag=BagOptions(map=tmp_path / "map.yaml")))


@pytest.mark.long
@pytest.mark.parametrize("metadata", [None, "", "not: [yaml"])
def test_metadata_and_backups_do_not_matter(tmp_path: Path, metadata: str | None) -> None:
    folder = team.write(tmp_path / "hall", odometry() + ranges(), "sqlite3-messages")
    file = next(folder.glob("*.db3")).rename(folder / "best run #1.db3")
    shutil.copy(file, folder / "best run #1.orig.db3")
    (folder / "._best run #1.db3").write_bytes(b"macOS")
    if metadata is not None:
        (folder / "metadata.yaml").write_text(metadata)
    log = formats.read(folder)
    assert_whole_team(log)
    assert not log.unread


def test_missing_and_unreadable_parts_are_reported(tmp_path: Path) -> None:
    for part in (0, 2):
        write_file(tmp_path / f"hall_{part}.mcap", odometry(["ugv1"])[20 * part : 20 * part + 20])
    (tmp_path / "hall_3.mcap").touch()
    reasons = " ".join(formats.read(tmp_path).unread.values())
    assert "it is missing" in reasons
    assert "the file is empty" in reasons


def test_a_folder_that_must_not_be_read_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def list_unless_locked(folder: Path) -> object:
        if folder.name == "ugv2":
            raise PermissionError(13, "Permission denied")
        return iterdir(folder)

    write_file(tmp_path / "hall.mcap", odometry(["ugv1"]))
    (tmp_path / "ugv2").mkdir()
    iterdir = Path.iterdir
    monkeypatch.setattr(Path, "iterdir", list_unless_locked)  # Modes do not restrain a test that runs as root.
    assert formats.read(tmp_path).unread[str(tmp_path / "ugv2")] == "this folder cannot be read: Permission denied"


def write_mcap(path: Path, **options: object) -> bytes:
    """Write odometry with the reference library, beside a camera and a JSON topic that must never be decoded."""
    with path.open("wb") as file:
        writer = McapWriter(file, chunk_size=4000, **options)
        writer.start("ros2")
        channels = {}
        for topic, kind, encoding in (
            ("/ugv1/odom", "nav_msgs/msg/Odometry", "cdr"),
            ("/ugv1/image", "sensor_msgs/msg/Image", "cdr"),
            ("/ugv1/set/_service_event", "std_srvs/srv/SetBool_Event", "cdr"),
            ("/notes", "foxglove.Log", "json"),
        ):
            channels[topic] = writer.register_channel(topic, encoding, writer.register_schema(kind, "ros2msg", b""))
        for one in odometry(["ugv1"]):
            for topic, channel in channels.items():
                data = team.types().serialize_cdr(one.message, one.message.__msgtype__) if topic == one.topic else b"?"
                writer.add_message(channel, one.log, bytes(data), one.log)
        writer.finish()
    return path.read_bytes()


@pytest.mark.long
@pytest.mark.parametrize(
    "options", [{}, {"use_chunking": False}, {"compression": CompressionType.LZ4, "index_types": IndexType.NONE}]
)
def test_truncated_mcap_files_are_read_up_to_the_last_complete_chunk(
    tmp_path: Path, options: dict[str, object]
) -> None:
    complete = write_mcap(tmp_path / "whole.mcap", **options)
    assert_true_steps(formats.read(tmp_path / "whole.mcap"))
    counts = []
    for size in range(len(complete) // 3, len(complete) - 50, len(complete) // 9):
        (tmp_path / "cut.mcap").write_bytes(complete[:size])
        log = formats.read(tmp_path / "cut.mcap")
        assert_true_steps(log, count=len(log.measurements))
        assert "all complete chunks were read" in " ".join(log.unread.values())
        counts.append(len(log.measurements))
    assert counts == sorted(counts)
    assert counts[-1] > COUNT * 0.8


def test_a_ros1_bag_is_read_up_to_its_last_complete_chunk(tmp_path: Path) -> None:
    types, kind = store(1), "nav_msgs/msg/Odometry"
    with Writer(tmp_path / "whole.bag") as writer:
        writer.chunk_threshold = 7000
        connection = writer.add_connection("/ugv1/odom", kind, typestore=types)
        for k in range(COUNT):
            data = types.serialize_ros1(odometry_message(types, team.stamp(k), *team.pose(k)), kind)
            writer.write(connection, team.stamp(k), data)
    complete = (tmp_path / "whole.bag").read_bytes()
    (tmp_path / "cut.bag.active").write_bytes(complete[: len(complete) * 2 // 3])
    log = formats.read(tmp_path / "cut.bag.active")
    assert COUNT / 2 < len(log.measurements) < COUNT - 1
    assert_true_steps(log, count=len(log.measurements))
    assert "cut off" in " ".join(log.unread.values())


def test_the_write_ahead_log_of_a_killed_recorder_is_read_and_left_unchanged(tmp_path: Path) -> None:
    file = write_file(tmp_path / "open" / "hall.db3", odometry(["ugv1"]), "sqlite3")
    with closing(sqlite3.connect(file, isolation_level=None)) as database:
        rows = database.execute("SELECT * FROM messages WHERE id > 10").fetchall()
        database.executescript("DELETE FROM messages WHERE id > 10; PRAGMA journal_mode = WAL")
        database.executemany("INSERT INTO messages VALUES (?, ?, ?, ?)", rows)
        killed = shutil.copytree(file.parent, tmp_path / "killed")
    before = {path: path.read_bytes() for path in killed.iterdir()}
    assert_true_steps(formats.read(killed))
    assert {path: path.read_bytes() for path in killed.iterdir()} == before


def test_a_truncated_database_gives_its_first_messages(tmp_path: Path) -> None:
    file = write_file(tmp_path / "hall.db3", odometry(["ugv1"]), "sqlite3")
    file.write_bytes(file.read_bytes()[:-12288])
    log = formats.read(file)
    assert COUNT / 2 < len(log.measurements) < COUNT - 1
    assert "cut off" in " ".join(log.unread.values())


def test_an_export_beside_a_bag_is_not_mixed_into_it(tmp_path: Path) -> None:
    export(formats.read(write_file(tmp_path / "hall.mcap", odometry() + ranges())), tmp_path / "export.mcap")
    log = formats.read(tmp_path)
    assert_whole_team(log)
    assert list(log.unread) == [str(tmp_path / "export.mcap")]


def write_lyrical_parts(folder: Path, messages: list[Recorded], name: str, kept: tuple[int, ...] = (0, 1, 2)) -> None:
    for k in kept:
        part = [m for m in messages if min((m.log - team.START) // (2 * 10**9), 2) == k]
        write_file(folder / f"{k}_{name}_2026_06_01-10_00_0{2 * k}.mcap", part)


@pytest.mark.long
@pytest.mark.parametrize(
    ("folder", "name"), [("{}/run_2", "run_2"), ("{}/rosbag2_2026_06_01-10_00_00", "rosbag2"), ("{}", "a"), (".", "{}")]
)
def test_parts_with_their_number_first_form_one_recording(tmp_path: Path, folder: str, name: str) -> None:
    for robot in ROBOTS:
        write_lyrical_parts(tmp_path / folder.format(robot), without_namespace(robot), name.format(robot))
    assert_whole_team(formats.read(tmp_path))


def test_a_missing_part_with_its_number_first_is_reported(tmp_path: Path) -> None:
    write_lyrical_parts(tmp_path, odometry() + ranges(), "run_7", kept=(0, 2))
    (reason,) = formats.read(tmp_path).unread.values()
    assert reason.startswith("it is missing; the next file is 2_run_7")


@pytest.mark.parametrize("bag_format", ["ros1", "mcap"])
@pytest.mark.parametrize(
    ("old", "new"),
    [(b"Vector3 angular", b"Vector3 angumar"), (b"float64 w", b"float32 w"), (b"Point pos", b"Point qos")],
)
def test_a_damaged_definition_of_a_standard_type_is_replaced(
    tmp_path: Path, bag_format: Format, old: bytes, new: bytes
) -> None:
    bag = team.write(tmp_path / "run", odometry() + ranges(), bag_format)
    file = next(bag.glob("*.mcap")) if bag.is_dir() else bag
    assert old in file.read_bytes()
    file.write_bytes(file.read_bytes().replace(old, new))
    assert_whole_team(formats.read(bag))


@pytest.mark.parametrize(("old", "new"), [(b"] position", b"] positioo"), (b"[4] q", b"[4] p")])
def test_px4_odometry_without_a_pose_is_refused(tmp_path: Path, old: bytes, new: bytes) -> None:
    messages = [team.record("/fmu/out/vehicle_odometry", team.PX4, k, {}) for k in range(COUNT)]
    file = write_file(tmp_path / "run.mcap", messages)
    file.write_bytes(file.read_bytes().replace(old, new))
    with pytest.raises(LogError, match="is not a valid px4_msgs/msg/VehicleOdometry"):
        formats.read(file)


def test_an_export_with_a_damaged_definition_is_refused(tmp_path: Path) -> None:
    export(team.read(tmp_path, odometry() + ranges()), file := tmp_path / "export.mcap")
    before, found, after = file.read_bytes().rpartition(b" part\n")
    assert found
    file.write_bytes(before + b" paru\n" + after)
    with pytest.raises(LogError, match="message is invalid"):
        formats.read(file)
