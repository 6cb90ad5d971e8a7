"""A parked robot among surveyed beacons has a position, but no pose."""

from math import dist
from pathlib import Path

import numpy as np
import pytest

from dgorl import Log, Odometry, Range, localize
from dgorl.logs.log import in_order

ROOM = ((0, 0, 2), (12, 0, 2), (12, 8, 2), (0, 8, 2))
PLACE = (3.0, 5.0)


def parked_log(seconds: int, anchors: tuple = ROOM, nlos_bias: float = 0.0) -> Log:
    """Return the log of a parked cart, whose ranges to the first anchor are too long by ``nlos_bias`` meters."""
    random = np.random.default_rng(0)
    beacons = {f"a{k}": list(place) for k, place in enumerate(anchors)}
    stamps = [k / 5 for k in range(1, 5 * seconds + 1)]
    rows = [Odometry("cart", t - 0.2, t, 0.0, 0.0) for t in stamps]
    for name, place in beacons.items():
        meters = dist(place, (*PLACE, 0)) + (nlos_bias if name == "a0" else 0.0)
        rows += [Range("cart", name, t, random.normal(meters, 0.03)) for t in stamps]
    truth = {"cart": np.array([(t, *PLACE, 1.0) for t in stamps])}
    return Log(Path("made"), ("cart",), in_order(rows), truth, configuration={"beacons": beacons})


def test_the_position_is_there_at_once_and_stays() -> None:
    for tick in list(localize(parked_log(16)))[3:]:
        estimate = tick.estimates["cart"]
        assert estimate.team_pose is None
        assert dist(estimate.world_position.pose[:2], PLACE) < 0.3
        assert estimate.world_position.status == "position"


@pytest.mark.parametrize(("anchors", "nlos_bias"), [(ROOM[:2], 0.0), ((*ROOM[:2], (5, 0.1, 2)), 0.0), (ROOM, 2.0)])
def test_ambiguous_or_contradictory_ranges_give_no_position(anchors: tuple, nlos_bias: float) -> None:
    ticks = localize(parked_log(4, anchors, nlos_bias))
    assert [tick.estimates["cart"].world_position for tick in ticks] == [None] * 8
