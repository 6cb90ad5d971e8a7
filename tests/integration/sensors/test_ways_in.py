"""Every fault of the table is corrected and reported once, whichever way the measurements arrive."""

from collections.abc import Callable
from math import asin, atan2, hypot, sin
from pathlib import Path

import numpy as np
import pytest

from dgorl import Bearing, Fix, Height, Odometry, Range, Status, YawRate, se2
from dgorl.findings import Code
from dgorl.measurements import Measurement
from dgorl.se2 import Array
from dgorl.sensing.checks import CHECKS
from tests.support.ways_in import WAYS, Drive, Outcome, through_hub, through_localizer

BEGIN, SECONDS, RATE = 1000, 70, 8
FAULTS: dict[str, Code | str | None] = {
    "none": None,
    "stuck flag": Code.NLOS_FLAG_STUCK,
    "stale range": "stale range",
    "fixes in degrees": Code.FIX_IN_DEGREES,
    "heights point down": Code.HEIGHT_INVERTED,
    "mirrored bearings": Code.BEARINGS_MIRRORED,
    "dead band": Code.GYRO_DEAD_BAND,
    "gyro in degrees": Code.GYRO_SCALED,
    "clock ahead": Code.CLOCK_SKEWED,
}
"""Each fault of r2, with its code or with the reason under which its measurements are counted."""
CHECKED = {Range: "stuck flag", Fix: "fixes in degrees", Height: "heights point down"}


def make_drive(fault: str) -> tuple[Drive, dict[float, Array]]:
    """Return two weaving robots of which r2 has a fault, and the true pose of r2 in the frame of r1 by time."""
    random, truth = np.random.default_rng(0), {}
    poses, measured, last_range = {"r1": np.zeros(3), "r2": np.array([3.0, 2.0, 2.0])}, list[Measurement](), 0.0
    for k in range(1, RATE * SECONDS + 1):
        t, now = k / RATE, BEGIN + k / RATE
        for robot, (curve, weave) in {"r1": (0.15, 0.5), "r2": (-0.2, 0.8)}.items():
            is_faulty = robot == "r2"
            v, omega = (0.5, curve + 0.5 * sin(weave * t)) if t > 2 else (0.0, 0.0)
            omega = 0.025 if fault == "dead band" and is_faulty and t > 50 else omega
            poses[robot] = se2.compose(poses[robot], se2.arc((v, 0.0, omega), 1 / RATE))
            rate = omega + random.normal(0.0, 0.002)
            rate = 0.0 if fault == "dead band" and is_faulty and abs(rate) < 0.04 else rate
            rate = np.degrees(rate) if fault == "gyro in degrees" and is_faulty else rate
            measured.append(YawRate(robot, now - 1 / RATE, float(rate)))
            measured.append(Odometry(robot, now - 1 / RATE, now, v * random.normal(1.0, 0.01), omega))
        truth[now] = se2.between(poses["r1"], poses["r2"])
        if k % 2:
            continue
        z = min(max(t - 2.0, 0.0) / 3, 1.2) if fault == "heights point down" else 0.0
        there, back = (hypot(*truth[now][:2], z) + random.normal(0.0, 0.05, 2)).tolist()
        last_range = last_range if fault == "stale range" and t > 55 else back
        measured.append(Range("r1", "r2", now, there))
        measured.append(Range("r2", "r1", now, last_range, nlos_probability=float(fault == "stuck flag")))
        if fault == "heights point down":
            measured.append(Height("r2", now, -z + random.normal(0.0, 0.02)))
        elif fault == "fixes in degrees":
            measured.append(Fix("r2", now, *(np.array([48.0, 11.0]) + 9e-6 * poses["r2"][:2]).tolist(), sigma=2.0))
        elif fault == "mirrored bearings":
            x, y, _ = se2.inverse(truth[now])
            measured.append(Bearing("r2", "r1", now, asin(sin(atan2(y, x) + random.normal(0.0, 0.03)))))
    in_time = sorted(measured, key=lambda m: m.end if isinstance(m, Odometry) else m.stamp)
    return Drive(in_time, 1.5 if fault == "clock ahead" else 0.0), truth


def test_every_check_of_the_chain_has_a_row() -> None:
    assert {CHECKED[check.subject] for check in CHECKS} <= FAULTS.keys()


CASES = [
    pytest.param(fault, way, id=f"{fault} {way.__name__}")
    for fault in FAULTS
    for way in WAYS
    # `Localizer.add` is given one clock, and sees no times of arrival from which it could find another.
    if (fault, way) != ("clock ahead", through_localizer)
]


@pytest.mark.long
@pytest.mark.parametrize(("fault", "way"), CASES)
def test_a_fault_is_corrected_and_reported(fault: str, way: Callable[[Drive, Path], Outcome], tmp_path: Path) -> None:
    drive, truth = make_drive(fault)
    estimate, faults, withheld = way(drive, tmp_path)
    peer = estimate["r2"]
    assert peer.status in (Status.TRACKED, Status.POSITION)
    error = (peer.pose - truth[round(estimate.stamp * RATE) / RATE])[:2]
    assert hypot(*error) < 1.0
    assert error @ np.linalg.solve(peer.covariance[:2, :2], error) < 25.0
    expected = FAULTS[fault]
    is_usual = (fault, way) == ("clock ahead", through_hub)  # Each robot of a hub has its own clock.
    codes = [expected] if isinstance(expected, Code) and not is_usual else []
    assert [each.code for each in faults if each.robot == "r2"] == codes
    assert any(reason.startswith("stale range") for reason in withheld) == (expected == "stale range")
