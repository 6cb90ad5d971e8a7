"""Coverage-guided fuzzing of the bag readers (needs `pip install atheris`).

Usage: python -m tests.fuzz.fuzz_bags -max_total_time=600 -max_len=25 -len_control=0 [CORPUS_FOLDER]

The first byte selects a small bag in one of the containers, and the rest damages it. The bag must be read or refused
with a DgorlError. Any other exception counts as a crash, and so does a warning.
"""

import sys
import warnings
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import atheris

with atheris.instrument_imports(include=["dgorl.logs", "dgorl.sensing"]):
    from dgorl.logs import formats

from rosbags.rosbag2 import Reader
from rosbags.typesys import get_types_from_msg

from dgorl.errors import DgorlError
from dgorl.logs.convert.mcap import write_mcap
from tests.fuzz.damage import apply_damage
from tests.support.bags import team
from tests.support.bags.recorder import Recorded, store, write_bag

STEPS = 8
"""Few messages make a run fast, and leave much of the file to the definitions and the indexes."""


def example_messages() -> list[Recorded]:
    """Return odometry from a topic, from TF and from PX4, with ranges, an IMU and its mounting."""
    messages = team.odometry(["ugv1"]) + team.ranges()
    messages.append(team.transform("/tf_static", 0, "base_link", "imu", team.spatial((0, 0, 0), names="transform")))
    for k in range(STEPS):
        imu = {"header.frame_id": "imu", "angular_velocity.z": team.TURN_RATE, "linear_acceleration.z": 9.8}
        messages.append(team.record("/ugv1/imu", "sensor_msgs/msg/Imu", k, imu))
        link = team.spatial(team.pose(k), names="transform")
        messages.append(team.transform("/tf", k, "ugv2/odom", "ugv2/base_link", link))
        px4 = team.record("/ugv3/fmu/out/vehicle_odometry", team.PX4, k, {"timestamp": team.stamp(k) // 1000})
        px4.message.position[0] = 0.05 * k
        px4.message.q[0] = 1.0
        messages.append(px4)
    return [each for each in messages if each.log < team.stamp(STEPS)]


def seeds(folder: Path) -> list[bytes]:
    """Return the example in each container, and as `dgorl convert` writes it, with and without compression."""
    bags = [team.write(folder / name, example_messages(), name) for name in ("ros1", "mcap", "sqlite3", "mcap-chunks")]
    export = folder / "export.mcap"
    write_mcap(formats.read(bags[0]), export)
    bags += [export, _uncompress(export, folder / "plain")]
    return [(next(bag.glob(f"{bag.name}*")) if bag.is_dir() else bag).read_bytes() for bag in bags]


def _uncompress(bag: Path, path: Path) -> Path:
    """Copy a bag, so that damage reaches its messages instead of the decompressor."""
    types = store(2)
    with Reader(bag) as reader:
        for connection in reader.connections:
            types.register(get_types_from_msg(connection.msgdef.data, connection.msgtype))
        messages = [Recorded(c.topic, at, types.deserialize_cdr(raw, c.msgtype)) for c, at, raw in reader.messages()]
    return write_bag(path, types, messages, "mcap")


def fuzz_one_input(bags: Sequence[bytes], path: Path, data: bytes) -> None:
    """Process one fuzzer input."""
    path.write_bytes(apply_damage(bags[data[0] % len(bags) if data else 0], data[1:]))
    with suppress(DgorlError), warnings.catch_warnings():
        warnings.simplefilter("error")
        formats.read(path).settings()


if __name__ == "__main__":
    with TemporaryDirectory() as name:
        atheris.Setup(sys.argv, partial(fuzz_one_input, seeds(Path(name)), Path(name, "damaged.bag")))
        atheris.Fuzz()
