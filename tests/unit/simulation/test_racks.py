"""Racks block exactly the links that pass through them, and the robots drive around them."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import ConfigurationError, Range, Rssi, Scenario, simulate
from dgorl.simulation.racks import Rack, place_racks

OPEN = Scenario(robots=3, area=20.0, steps=160, speed=0.7, route="warehouse", sensors=("range", "rssi"), seed=2)
RACKS = replace(OPEN, racks=0.5)


def is_in_a_rack(points: np.ndarray) -> bool:
    return any(np.all((points > rack.low) & (points < rack.high), axis=1).any() for rack in place_racks(RACKS))


@pytest.mark.parametrize(
    ("start", "end", "length"),
    [
        ((-5, 0.5), (5, 0.5), 2.0),
        ((1, 5), (1, -5), 1.0),
        ((-2, -1), (4, 2), 5**0.5),
        ((1.5, 0.5), (9, 0.5), 0.5),
        ((-5, 2), (5, 2), 0.0),
        ((-5, 0.5), (-1, 0.5), 0.0),
    ],
)
def test_the_crossed_length_is_the_part_of_the_line_inside_the_rack(start: tuple, end: tuple, length: float) -> None:
    rack = Rack(np.zeros(2), np.array([2.0, 1.0]), 1.0)
    assert rack.crossed_length(np.array([[start, end]], dtype=float)) == pytest.approx([length])


@pytest.mark.long
def test_only_links_through_a_rack_get_longer_and_weaker() -> None:
    clear, log = simulate(OPEN), simulate(RACKS)
    nlos_biases = []
    for before, after in zip(clear.measurements, log.measurements, strict=True):
        if isinstance(after, Range):
            a, b = (log.truth[name][round(after.stamp / RACKS.period), 1:3] for name in (after.robot, after.peer))
            nlos_biases.append(after.range - before.range)
            assert (nlos_biases[-1] > 0) == is_in_a_rack(np.linspace(a, b, 2000))
        elif isinstance(after, Rssi):
            assert after.dbm <= before.dbm
        else:
            assert after == before
    assert 0.1 < np.mean(np.greater(nlos_biases, 0)) < 0.9
    assert min(nlos_biases) == 0.0
    assert (
        0.7 * RACKS.rack_excess
        < np.mean([nlos_bias for nlos_bias in nlos_biases if nlos_bias])
        < 2.5 * RACKS.rack_excess
    )
    assert sum(m.dbm for m in log.measurements if isinstance(m, Rssi)) < sum(
        m.dbm for m in clear.measurements if isinstance(m, Rssi)
    )


def test_robots_never_drive_through_a_rack() -> None:
    assert len(place_racks(RACKS)) == 8
    assert not any(is_in_a_rack(truth[:, 1:3]) for truth in simulate(replace(RACKS, robots=12)).truth.values())


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"route": "convoy"}, "warehouse"),
        ({"racks": 1.5}, "from 0 to 1"),
        ({"racks": 0.0, "rack_excess": 2.0}, "no effect without racks"),
        ({"area": 1e5}, "reduce area"),
    ],
)
def test_impossible_racks_are_refused(changes: dict, message: str) -> None:
    with pytest.raises(ConfigurationError, match=message):
        replace(RACKS, **changes)
