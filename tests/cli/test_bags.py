"""`inspect` and `run` infer, write and apply bag maps, and report bad bags and maps in one line."""

import json
import sqlite3
import subprocess
import sys
from math import hypot
from pathlib import Path

import pytest

from tests.support.bags.recorder import Recorded, message, odometry, store, write_bag
from tests.support.commandline import ENVIRONMENT, Dgorl, error_line

START = 1_700_000_000_000_000_000
MAP = """robots:
  a: {odometry: /a/odom, tags: [1]}
  b: {odometry: /b/odom, tags: [2]}
ranges:
  /uwb/n_{from}/n_{to}: {value: range}
"""


@pytest.fixture(scope="module")
def bag(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Two robots drive side by side for 5 s. The name of one topic is a terminal escape sequence."""
    types = store()
    messages = []
    for k in range(51):
        stamp = START + k * 100_000_000
        for name, x in (("a", 0.1 * k), ("b", 0.05 * k)):
            messages.append(Recorded(f"/{name}/odom", stamp, odometry(types, stamp, x, 0.0, 0.0)))
        values = {"header.stamp": stamp, "range": hypot(2.0, 0.05 * k)}
        messages.append(Recorded("/uwb/n_1/n_2", stamp, message(types, "sensor_msgs/msg/Range", values)))
    messages.append(Recorded("/\x1b[2J", START, message(types, "std_msgs/msg/String", {"data": "boo"})))
    return write_bag(tmp_path_factory.mktemp("bags") / "drive", types, messages)


@pytest.mark.long
def test_inspect_lists_topics(dgorl: Dgorl, bag: Path) -> None:
    done = dgorl("inspect", bag)
    assert done.returncode == 0, done.stderr
    row = next(line for line in done.stdout.splitlines() if "/a/odom" in line)
    assert row.split()[1:] == ["nav_msgs/Odometry", "51", "10.0", "0.10", "odometry", "of", "a"]
    assert "\x1b" not in done.stdout
    assert "\\u001b[2J" in done.stdout
    listing = json.loads(dgorl("inspect", bag, "--json").stdout)
    assert {one["name"]: one["count"] for one in listing["series"]}["/uwb/n_1/n_2"] == 51


def test_a_written_map_gives_the_same_result_as_the_inferred_one(dgorl: Dgorl, bag: Path, tmp_path: Path) -> None:
    """The IDs 1 and 2 could belong to either robot, which does not matter in a team of two."""
    done = dgorl("run", bag, "--out", tmp_path / "guessed", "--no-report")
    assert done.returncode == 0, done.stderr
    assert "guessed: odometry of a from /a/odom" in done.stderr
    written = dgorl("inspect", bag, "--write", tmp_path / "map.yaml")
    assert written.returncode == 0, written.stderr
    mapped = dgorl("run", bag, "--map", tmp_path / "map.yaml", "--out", tmp_path / "mapped", "--no-report")
    assert mapped.returncode == 0, mapped.stderr
    assert "guessed" not in mapped.stderr
    one, other = ((tmp_path / name / "relative/a/b.csv").read_text() for name in ("guessed", "mapped"))
    assert one == other
    assert "already exists" in error_line(dgorl("inspect", bag, "--write", tmp_path / "map.yaml"))


def test_a_map_is_not_recommended_for_a_bag_that_dgorl_wrote(dgorl, small, tmp_path):
    assert dgorl("convert", small, tmp_path / "log.mcap", "--drop", "estimates").returncode == 0
    done = dgorl("inspect", tmp_path / "log.mcap", "--write", tmp_path / "map.yaml")
    assert "run it without a topic map" in done.stdout
    assert "--topic-map" not in done.stdout
    assert "run it without a topic map" in (tmp_path / "map.yaml").read_text()


@pytest.mark.long
def test_doctor_uses_a_map_and_calibrate_refuses_one_without_a_bag(
    dgorl: Dgorl, bag: Path, small: Path, tmp_path: Path
) -> None:
    (tmp_path / "map.yaml").write_text(MAP)
    done = dgorl("doctor", bag, "--map", tmp_path / "map.yaml", "--json")
    assert "guessed" not in done.stderr
    assert any(finding["area"] == "log" for finding in json.loads(done.stdout)["findings"])
    (tmp_path / "map.yaml").write_text(MAP.replace("/a/odom", "/a/odo"))
    assert "the bag has no topic /a/odo" in dgorl("doctor", bag, "--map", tmp_path / "map.yaml").stdout
    assert "not a ROS bag" in error_line(dgorl("calibrate", small, "--map", tmp_path / "map.yaml"))


@pytest.mark.long
@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ("ranges:", "rangs:", "map.yaml:4: unknown key `rangs`; did you mean `ranges`?"),
        ("value: range", "valeu: range", "did you mean `value`?"),
        ("value: range", "value: rnge", "map.yaml:5: `ranges./uwb/n_{from}/n_{to}.value`"),
        ("value: range", "value: rnge", "sensor_msgs/msg/Range has no field `rnge`; did you mean `range`?"),
        ("value: range", "value: header", "must be a number"),
        ("value: range", "value: range, unit: inch", "must be m or cm or mm, got `inch`"),
        ("/a/odom", "/a/odo", "map.yaml:2: `robots.a.odometry`: the bag has no topic /a/odo; did you mean `/a/odom`?"),
        ("tags: [2]", "tags: [1]", "repeats the ID `1`, which belongs to a"),
        ("n_{to}", "n_2", "needs `to`"),
        ("/uwb/n_{from}", "/uwb/m_{from}", "the bag has no topic /uwb/m_{from}/n_{to}"),
        ("[1]", "[1", "not YAML"),
        (MAP, "robots: {}", "must name the robots"),
        (MAP, "", "must be a mapping"),
    ],
)
def test_errors_in_a_map_are_located(
    dgorl: Dgorl, bag: Path, tmp_path: Path, before: str, after: str, expected: str
) -> None:
    assert before in MAP
    (tmp_path / "map.yaml").write_text(MAP.replace(before, after))
    assert expected in error_line(dgorl("run", bag, "--topic-map", tmp_path / "map.yaml", "-o", tmp_path / "out"))


@pytest.mark.slow
def test_unreadable_files_are_refused_by_name(dgorl: Dgorl, bag: Path, tmp_path: Path) -> None:
    complete = next(bag.glob("*.db3")).read_bytes()
    ros1_types = store(1)
    messages = [Recorded("/a/odom", START + k, odometry(ros1_types, START + k, 0.0, 0.0, 0.0)) for k in range(20)]
    ros1_complete = write_bag(tmp_path / "old", ros1_types, messages, "ros1").read_bytes()
    for name, content in {
        "empty.bag": b"", "empty.db3": b"", "empty.mcap": b"", "cut.db3": complete[:2000],
        "cut.bag": ros1_complete[: len(ros1_complete) // 2],
        "text.bag": b"hello\n", "text.mcap": b"hello" * 9, "half.db3.zstd": b"\x28\xb5\x2f\xfd\x00",
    }.items():  # fmt: skip
        (tmp_path / name).write_bytes(content)
        for command in (("run", "--out", tmp_path / "out"), ("inspect",)):
            error = error_line(dgorl(command[0], tmp_path / name, *command[1:]))
            assert name in error
    assert "no such file" in error_line(dgorl("run", tmp_path / "none.bag"))
    assert "no such file" in error_line(dgorl("inspect", tmp_path / "none.bag"))


@pytest.mark.long
def test_undefined_types_need_msg_files(dgorl: Dgorl, tmp_path: Path) -> None:
    """SQLite bags of ROS 2 Humble store no message definitions."""
    kind = "radios/msg/Distance"
    definition = "std_msgs/Header header\nstring peer\nfloat64 meters\n"
    types = store(2, {kind: definition})
    messages = [Recorded("/a/odom", stamp, odometry(types, stamp, 0.0, 0.0, 0.0)) for stamp in (START, START + 10**8)]
    values = {"header.stamp": START, "peer": "b", "meters": 3.0}
    messages.append(Recorded("/a/distance", START, message(types, kind, values)))
    path = next(write_bag(tmp_path / "bag", types, messages).glob("*.db3"))
    with sqlite3.connect(path) as file:
        file.execute("DELETE FROM message_definitions")
    file.close()
    (tmp_path / "map.yaml").write_text(
        "robots: {a: {odometry: /a/odom}, b: {}}\nranges: {/a/distance: {value: meters, from: a, to: peer}}\n"
    )
    arguments = ("run", path, "--map", tmp_path / "map.yaml", "--out", tmp_path / "out")
    assert "give its .msg files with --msgs DIR" in error_line(dgorl(*arguments))
    (tmp_path / "radios").mkdir()
    (tmp_path / "radios/Distance.msg").write_text(definition)
    done = dgorl(*arguments, "--msgs", tmp_path / "radios", "--no-report")
    assert done.returncode == 0, done.stderr
    assert json.loads((tmp_path / "out/summary.json").read_text())["measurements"] == ["range"]


@pytest.mark.long
def test_without_rosbags_it_says_what_to_install(bag: Path) -> None:
    program = "import sys; sys.modules['rosbags'] = None; from dgorl.cli.main import main; sys.exit(main(sys.argv[1:]))"
    argv = [sys.executable, "-c", program, "inspect", str(bag)]
    done = subprocess.run(argv, env=ENVIRONMENT, capture_output=True, text=True, check=False)
    assert "pip install rosbags" in error_line(done)
