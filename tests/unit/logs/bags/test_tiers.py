"""A bag of two real robots with UWB radios is read without a map, and agrees with its conversion to a log folder."""

import numpy as np
import pytest

from dgorl.logs import formats
from dgorl.logs.bags.options import BagOptions
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Range
from tests.support.recordings import recording

BAG = "tiers/two_robots_uwb.db3"
MAP = """
stamps: log
robots: {turtle01: {odometry: /turtle01/odom, tags: [2]}, turtle03: {odometry: /turtle03/odom, tags: [3]}}
ranges: {"/uwb/tof/n_{from}/n_{to}/distance": {value: range}}
"""


@pytest.fixture(scope="module")
def bag() -> Log:
    return formats.read(recording(BAG))


@pytest.fixture(scope="module")
def folder() -> Log:
    return formats.read(recording("tiers/two_robots"))


def odometry(log: Log, robot: str) -> np.ndarray:
    steps = [m for m in log.measurements if isinstance(m, Displacement) and m.robot == robot]
    return np.array([(m.start, m.dx, m.dtheta) for m in steps])


@pytest.mark.long
def test_the_inferred_map_is_reported_and_nothing_is_lost(bag: Log) -> None:
    assert bag.robots == ("turtle01", "turtle03")
    assert "guessed: odometry of turtle01 from /turtle01/odom" in bag.notes
    assert "guessed: radio IDs: turtle01 has 2; turtle03 has 3" in bag.notes
    assert (bag.skipped, bag.unread) == ({}, {})
    assert sum(isinstance(m, Range) for m in bag.measurements) == 3357


@pytest.mark.long
def test_odometry_keeps_its_headers_unless_the_map_says_otherwise(
    bag: Log, folder: Log, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """The odometry was recorded about 80 ms after its timestamps, and the folder uses the recording times."""
    (file := tmp_path_factory.mktemp("map") / "map.yaml").write_text(MAP)
    recorded = formats.read(recording(BAG), bag=BagOptions(map=file))
    for bag_name, folder_name in zip(bag.robots, folder.robots, strict=True):
        by_header, by_recorder, expected = (
            odometry(bag, bag_name),
            odometry(recorded, bag_name),
            odometry(folder, folder_name),
        )
        assert 0.05 < by_recorder[0, 0] - by_header[0, 0] < 0.15
        np.testing.assert_allclose(by_recorder[:50, 1:], expected[:50, 1:], atol=1e-5)
        np.testing.assert_allclose(by_header[:, 1:].sum(axis=0), expected[:, 1:].sum(axis=0), atol=0.05)


def test_ground_truth_is_that_of_the_folder(bag: Log, folder: Log) -> None:
    for bag_name, folder_name in zip(bag.robots, folder.robots, strict=True):
        a, b = bag.truth[bag_name], folder.truth[folder_name]
        assert abs(len(a) - len(b)) < 5
        x = np.interp(b[:, 0], a[:, 0], a[:, 1])
        assert np.abs(x - b[:, 1]).max() < 0.01
