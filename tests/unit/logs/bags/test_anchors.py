"""Ranges to anchors are read if the settings or the map declare the anchors as beacons."""

from pathlib import Path

import pytest

import dgorl
from dgorl.cli.commands import inspect
from dgorl.configuration import merge
from dgorl.logs import formats
from tests.support.bags.team import COUNT, UWB, odometry, record, write


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "topic", "kind", "values"),
    [
        ("anchor_100", "/ugv1/uwb", UWB, {"from_id": 1, "to_id": 100}),
        ("100", "/ugv1/uwb", UWB, {"from_id": 1, "to_id": 100}),
        ("anchor_100", "/gateway/uwb", UWB, {"from_id": 100, "to_id": 1}),
        ("anchor_2", "/ugv1/uwb/anchor_2", "sensor_msgs/msg/Range", {}),
        ("door", "/ugv1/uwb/door", "sensor_msgs/msg/Range", {}),
    ],
)
def test_declared_anchors_are_beacons(tmp_path: Path, name: str, topic: str, kind: str, values: dict[str, int]) -> None:
    ranges = [record(topic, kind, k, {"range": 3 + k / 64, **values}) for k in range(COUNT)]
    bag, config = write(tmp_path / "bag", odometry(["ugv1", "ugv2"]) + ranges), tmp_path / "config.yaml"
    config.write_text(f"beacons: {{'{name}': [1, 2, 2.5]}}\n")
    inspect.main(inspect.Options(bag, write=tmp_path / "map.yaml", config=config))
    for log in (formats.read(bag, config=config), dgorl.open(bag, map=tmp_path / "map.yaml")):
        assert log.robots == ("ugv1", "ugv2")
        assert [(m.robot, m.peer) for m in log.measurements if isinstance(m, dgorl.Range)] == [("ugv1", name)] * COUNT
        settings = merge(log.settings(), {"antennas": {"default": [0, 0, 0.3]}}, "test")
        assert (settings.beacons, settings.antennas[name]) == ({name: (1.0, 2.0)}, (0.0, 0.0, 2.5))
