"""Compressed ROS 1 chunks and compressed rosbag2 files without their folder are read."""

import shutil
import sys
from pathlib import Path

import pytest
from rosbags.rosbag1 import Writer

from dgorl.errors import MissingExtraError
from dgorl.logs import formats
from tests.support.bags import team
from tests.support.bags.recorder import Format, Recorded, odometry, store, write_bag
from tests.support.bags.team import write

START = 1_700_000_000_000_000_000


@pytest.mark.parametrize("compression", ["BZ2", "LZ4"])
def test_ros1_chunks(tmp_path: Path, compression: str) -> None:
    types = store(1)
    writer = Writer(tmp_path / "a.bag")
    writer.set_compression(Writer.CompressionFormat[compression])
    with writer:
        connection = writer.add_connection("/a/odom", "nav_msgs/msg/Odometry", typestore=types)
        for k in range(11):
            at = START + k * 10**8
            raw = types.serialize_ros1(odometry(types, at, 0.1 * k, 0.0, 0.0), "nav_msgs/msg/Odometry")
            writer.write(connection, at, raw)
    assert len(formats.read(tmp_path / "a.bag").measurements) == 10


def test_a_compressed_file_is_read_without_its_folder(tmp_path: Path) -> None:
    types = store()
    messages = [
        Recorded("/a/odom", at, odometry(types, at, 0.0, 0.0, 0.0)) for at in range(START, START + 10**9, 10**8)
    ]
    packed = next(write_bag(tmp_path / "bag", types, messages, "sqlite3-file").glob("*.db3.zstd"))
    alone = shutil.copy(packed, tmp_path / "alone.db3.zstd")
    assert formats.read(alone).measurements == formats.read(packed).measurements
    assert len(formats.read(alone).measurements) == 9


@pytest.mark.parametrize("bag_format", ["sqlite3-messages", "sqlite3-file", "mcap-chunks"])
def test_a_missing_module_is_not_called_damage(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, bag_format: Format
) -> None:
    bag = write(tmp_path / "bag", team.odometry(["a"]), bag_format)
    assert len(formats.read(bag).measurements) == team.COUNT - 1
    monkeypatch.setitem(sys.modules, "compression.zstd", None)
    with pytest.raises(MissingExtraError, match=r"needs the module .*zstd.*a build of Python that has it"):
        formats.read(bag)


@pytest.mark.slow
@pytest.mark.parametrize("bag_format", ["ros1", "mcap", "sqlite3"])
def test_zeros_after_a_power_cut_are_like_a_cut(tmp_path: Path, bag_format: Format) -> None:
    types = store(1 if bag_format == "ros1" else 2)
    stamps = range(START, START + 2000 * 10**8, 10**8)
    messages = [Recorded("/a/odom", at, odometry(types, at, 1.0, 0.0, 0.0)) for at in stamps]
    bag = write_bag(tmp_path / "bag", types, messages, bag_format)
    file = bag if bag.is_file() else next(path for path in bag.iterdir() if path.suffix != ".yaml")
    data = file.read_bytes()
    kept = data[: len(data) * 7 // 8 // 4096 * 4096]
    file.write_bytes(kept)
    when_cut = formats.read(file).measurements
    file.write_bytes(kept.ljust(len(data), b"\0"))
    log = formats.read(file)
    assert log.measurements == when_cut != ()
    assert log.unread
