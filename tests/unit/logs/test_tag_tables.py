"""The tables of tags among anchors are read without further declarations."""

from pathlib import Path

import pytest

from dgorl.errors import LogError
from dgorl.logs import formats
from dgorl.logs.log import Log
from dgorl.measurements import Range

BEACONS = "beacons: {a1: [0, 0, 2.4], a2: [9, 0, 2.4]}\n"
LONG = "t,from,to,range\n1,bob,a1,3.5\n1,a2,bob,6.25\n"
EXPECTED = [("bob", "a1", 1.0, 3.5), ("bob", "a2", 1.0, 6.25)]


def read(folder: Path, files: dict[str, str], config: str = "") -> Log:
    (folder / "log").mkdir()
    for name, text in files.items():
        (folder / "log" / name).write_text(text)
    (folder / "site.yaml").write_text(config)
    return formats.read(folder / "log", config=folder / "site.yaml")


def ranges(log: Log) -> list[tuple[str, str, float, float]]:
    return [(m.robot, m.peer, m.stamp, m.range) for m in log.measurements if isinstance(m, Range)]


@pytest.mark.parametrize("team", ["", "beacons: {a1: null, a2: null}", "beacons: {a1: [0, 0, 2.4]}"])
def test_the_settings_may_place_the_anchors(tmp_path: Path, team: str) -> None:
    log = read(tmp_path, {"ranges.csv": LONG} | ({"team.yaml": team} if team else {}), BEACONS)
    assert (log.robots, log.tags, ranges(log)) == ((), ("bob",), EXPECTED)
    settings = log.settings(tmp_path / "site.yaml")
    assert (settings.beacons, settings.antennas["a2"]) == ({"a1": (0, 0), "a2": (9, 0)}, (0, 0, 2.4))


def test_anchors_in_the_settings_are_no_robots(tmp_path: Path) -> None:
    odometry = "t,robot,v,omega\n0.5,bob,1,0\n1.5,bob,1,0\n"
    log = read(tmp_path, {"ranges.csv": LONG, "odometry.csv": odometry}, BEACONS)
    assert (log.robots, log.tags, ranges(log)) == (("bob",), (), EXPECTED)


@pytest.mark.parametrize(
    ("name", "table", "config"),
    [
        ("ranges.csv", "t,bob_a1,bob_a2\n1,3.5,6.25\n", ""),
        ("ranges.csv", "t,a1-bob,a2-bob\n1,3.5,6.25\n", ""),
        ("ranges.csv", "Anchors: a1, a2\nTime;bob to A1 [mm];bob -> A2 (cm)\n1;3500;625\n", ""),
        ("ranges.csv", "t,range_bob_a1_mm,bob_a2_dist\n1,3500,6.25\n", ""),
        ("ranges.csv", "t,bob_a1,rssi_a1,bob_a2,a2_std,bob_a2_rssi\n1,3.5,80,6.25,0.1,80\n", ""),
        ("ranges.csv", "t,tag,a1,a2,gain_a1\n1,bob,3.5,6.25,7\n", ""),
        ("ranges_bob.csv", "t,dist_a1,a2_cm\n1,3.5,625\n", ""),
        ("ranges.csv", "t,a1,a2\n1,3.5,6.25\n", "odometry: {bob: none}"),
        ("ranges_1.csv", "t,a1,a2\n1,3.5,6.25\n", "antennas: {bob: [0, 0, 1], a1: [0, 0, 2]}"),
    ],
)
def test_a_wide_table_names_its_tag(tmp_path: Path, name: str, table: str, config: str) -> None:
    log = read(tmp_path, {name: table, "team.yaml": BEACONS}, config)
    assert (log.robots, log.tags, ranges(log)) == ((), ("bob",), EXPECTED)


def test_a_wide_table_may_have_several_tags_and_many_anchors(tmp_path: Path) -> None:
    team = f"beacons: { {str(k): [k, 0] for k in range(40)} }"
    log = read(tmp_path, {"ranges.csv": "t,tag_1_2,tag_1_39,t2_1\n1,3,,4\n2,,5,\n", "team.yaml": team})
    assert ranges(log) == [("t2", "1", 1, 4), ("tag_1", "2", 1, 3), ("tag_1", "39", 2, 5)]


def test_numbered_wide_tables_of_undeclared_tags_stay_apart(tmp_path: Path) -> None:
    log = read(tmp_path, {"ranges_7.csv": "t,a1\n1,3\n", "ranges_8.csv": "t,a1\n1,4\n"}, BEACONS)
    assert ranges(log) == [("7", "a1", 1, 3), ("8", "a1", 1, 4)]


def test_a_wide_table_without_a_tag_asks_for_it(tmp_path: Path) -> None:
    with pytest.raises(LogError, match=r"ranges.csv: the columns name anchors, but not the tag.*`bob_a1`"):
        read(tmp_path, {"ranges.csv": "t,a1,a2\n1,3.5,6.25\n", "team.yaml": BEACONS})
