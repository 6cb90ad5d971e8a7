"""Gyro samples are fused on the robot, and the result survives the wire format."""

import pytest

from dgorl import se2
from dgorl.measurements import LARGEST, Displacement, Odometry, YawRate
from dgorl.protocol.bundles.bundler import Bundler
from dgorl.protocol.bundles.envelope import Reason, Rejected, unwrap, version_of
from dgorl.protocol.bundles.keys import Roster, generate
from dgorl.protocol.bundles.wire import open_sealed, seal
from dgorl.sensing.rest import motion_of

KEY = generate()
ROSTER = Roster("lab", {"r1": KEY.public})
SAMPLES = [YawRate("r1", k / 50, 0.1 if k < 20 else 0.5) for k in range(50)]


def odometry_of(bundler: Bundler, now: float, **options: bool) -> list:
    return [row for bundle in bundler.cut(now, **options) for row in bundle.odometry]


def test_odometry_waits_for_late_gyro_samples_in_any_order() -> None:
    bundler = Bundler("lab", "r1", 1)
    for measurement in (Odometry("r1", 0.0, 0.5, 1.0, 9.0), *SAMPLES[:20]):
        bundler.add(measurement)
    assert not odometry_of(bundler, 0.5)
    for sample in reversed(SAMPLES[20:]):
        bundler.add(sample)
    (row,) = odometry_of(bundler, 1.0)
    assert row.gyro_aided
    assert row.omega == pytest.approx(0.8 * 0.1 + 0.2 * 0.5)


def test_odometry_does_not_wait_for_a_gyro_that_is_on_time_or_has_stopped() -> None:
    bundler = Bundler("lab", "r1", 1)
    for measurement in (Odometry("r1", 0.0, 0.5, 1.0, 9.0), *SAMPLES[:25], Odometry("r1", 4.5, 5.0, 1.0, 9.0)):
        bundler.add(measurement)
    assert [row.gyro_aided for row in odometry_of(bundler, 0.5)] == [True]
    assert [(row.gyro_aided, row.omega) for row in odometry_of(bundler, 5.0)] == [(False, 9.0)]


def test_the_last_bundle_holds_odometry_that_would_otherwise_wait() -> None:
    bundler = Bundler("lab", "r1", 1)
    for measurement in (Odometry("r1", 0.0, 0.5, 1.0, 9.0), *SAMPLES[:20]):
        bundler.add(measurement)
    assert len(odometry_of(bundler, 0.5, final=True)) == 1


def test_gyro_aided_rows_round_trip_and_the_format_version_is_signed() -> None:
    bundler = Bundler("lab", "r1", 1, substep=1.0)
    for k, aided in enumerate((True, True, False, True)):
        bundler.add(Odometry("r1", k / 4, (k + 1) / 4, 1.0, 0.1, gyro_aided=aided))
    bundler.add(Displacement("r1", 1.0, 2.0, 1.0, 0.0, 0.1))
    (bundle,) = bundler.cut(2.0)
    data = seal(bundle, KEY).data
    assert open_sealed(data, ROSTER).bundle == bundle
    assert sorted((row.start, row.gyro_aided) for row in bundle.odometry) == [(0, 1), (0.5, 0), (0.75, 1), (1, 0)]
    with pytest.raises(Rejected, match=Reason.VERSION):
        unwrap(data, len(data))  # This is all that a reader of version 1 does.
    assert version_of(data) == 6
    with pytest.raises(Rejected, match=Reason.SIGNATURE):
        open_sealed(data[:1] + b"\x02" + data[2:], ROSTER)


def test_rows_whose_sum_is_invalid_are_sent_uncomposed() -> None:
    bundler = Bundler("lab", "r1", 1, substep=1.0)
    for k in range(3):
        bundler.add(Displacement("r1", k / 4, (k + 1) / 4, 0.9 * LARGEST, 0.0, 0.0))
    assert len(odometry_of(bundler, 1.0)) == 3


def test_a_kidnapping_discards_the_bias_that_a_turn_by_hand_has_left() -> None:
    """The robot rests, drives a curve, is turned at 0.2 rad/s from 6 to 11 s, and drives straight on."""
    bundler = Bundler("lab", "r1", 1)
    for k in range(120):
        v, omega = (0.5, 0.5) if 30 <= k < 60 else (0.5 * (k >= 110), 0.0)
        bundler.add(YawRate("r1", k / 10, omega + 0.2 * (60 <= k < 110) + 0.01))
        bundler.add(Odometry("r1", k / 10, (k + 1) / 10, v, omega))
    bundler.note_kidnapping(11.0)
    assert odometry_of(bundler, 12.0, final=True)[-1].omega == pytest.approx(0.0, abs=1e-3)


def fast_odometry(substep: float, wheel_rate: float) -> Bundler:
    """Return a bundler with one second of odometry at 50 Hz and 1 m/s, in which the gyro measures 0.5 rad/s."""
    bundler = Bundler("lab", "r1", 1, substep=substep)
    for k in range(50):
        bundler.add(YawRate("r1", k / 50, 0.5))
        bundler.add(Odometry("r1", k / 50, (k + 1) / 50, 1.0, wheel_rate))
    return bundler


@pytest.mark.parametrize("wheel_rate", [0.0, 0.5, 1.0, 28.6])
def test_composed_steps_follow_the_gyro_whatever_the_wheels_turn(wheel_rate: float) -> None:
    rows = odometry_of(fast_odometry(0.1, wheel_rate), 1.0, final=True)
    assert [row.gyro_aided for row in rows] == [True] * 10
    assert motion_of(rows[0]) == pytest.approx(se2.arc((1.0, 0.0, 0.5), 0.1), abs=1e-4)


def test_a_long_substep_keeps_the_time_of_a_turn_that_only_the_gyro_measures() -> None:
    bundler = Bundler("lab", "r1", 1, substep=0.5)
    for k in range(25):
        bundler.add(YawRate("r1", k / 50, 1.0 if k >= 20 else 0.001 * k))
        bundler.add(Odometry("r1", k / 50, (k + 1) / 50, 1.0, 0.0))
    (row,) = odometry_of(bundler, 0.5, final=True)
    assert row.dy == pytest.approx(0.006, abs=1e-3)


def test_a_kidnapping_drops_only_the_row_that_spans_it() -> None:
    bundler = fast_odometry(0.1, 0.5)
    bundler.note_kidnapping(0.55)
    rows = odometry_of(bundler, 1.0, final=True)
    assert sum(row.end - row.start for row in rows) == pytest.approx(0.98)
