"""A cart with two swapped antennas does not see a person in a mirror."""

from dataclasses import replace
from math import sin

import pytest

import dgorl
from dgorl import Range, Status
from dgorl.findings import Code
from dgorl.logs.writer import write_folder
from tests.support.carts import cart_log, circling, pursuing


def weaving(t, _):
    return 0.4, 0.45 * sin(0.4 * t)


def walking(t):
    return 2.0 + 0.3 * t, 3.0 + 0.2 * t


def rewired(log, first, second):
    names = {first: second, second: first}
    changed = (
        replace(m, from_antenna=names.get(m.from_antenna, m.from_antenna)) if isinstance(m, Range) else m
        for m in log.measurements
    )
    return replace(log, measurements=tuple(changed))


def follow(log):
    localizer = dgorl.Localizer("cart", log.settings({}))
    for measurement in log.measurements:
        localizer.add(measurement)
    return localizer.update(40.0)["person"].status, [fault.code for fault in localizer.sensor_faults()]


@pytest.mark.parametrize("swapped", [("left", "right"), ("front", "left")])
def test_swapped_antennas_are_reported_and_locate_nobody(swapped, tmp_path):
    log = rewired(cart_log(walking, 40.0, drive=weaving), *swapped)
    status, codes = follow(log)
    assert status is not Status.POSITION
    assert codes == [Code.ANTENNAS_SWAPPED]
    write_folder(log, tmp_path / "log")
    assert [fault.code for fault in dgorl.open(tmp_path / "log").faults] == codes


@pytest.mark.parametrize("drive", [weaving, pursuing])
@pytest.mark.parametrize("person", [walking, circling(2.0), circling(4.0, 1.4)])
def test_sound_antennas_are_kept(person, drive):
    assert follow(cart_log(person, 40.0, drive=drive)) == (Status.POSITION, [])
