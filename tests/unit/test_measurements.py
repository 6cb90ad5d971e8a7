"""Measurements validate the types of their fields."""

from typing import Any

import numpy as np
import pytest

from dgorl import Bearing, Displacement, Height, MeasurementError, Odometry, Range, RelativePose, Rssi
from dgorl.measurements import ClockReading, Start

IDENTITY = (1.0, 0.0, 0.0, 1.0, 0.0, 1.0)

VALID: list[tuple[type, dict[str, Any]]] = [
    (Odometry, {"robot": "a", "start": 0.0, "end": 1.0, "v": 0.5, "omega": 0.1}),
    (Displacement, {"robot": "a", "start": 0.0, "end": 1.0, "dx": 0.5, "dy": 0.0, "dtheta": 0.1}),
    (Rssi, {"transmitter": "a", "receiver": "b", "stamp": 1.0, "dbm": -50.0}),
    (Range, {"robot": "a", "peer": "b", "stamp": 1.0, "range": 4.2, "sigma": 0.1}),
    (Bearing, {"observer": "a", "target": "b", "stamp": 1.0, "bearing": 0.2, "sigma": 0.1}),
    (Height, {"robot": "a", "stamp": 1.0, "z": 2.0, "sigma": 0.1}),
    (RelativePose, {"reference": "a", "robot": "b", "stamp": 1.0, "x": 1.0, "y": 2.0, "theta": 0.3,
                    "covariance": IDENTITY}),
    (ClockReading, {"robot": "a", "epoch": 1, "peer": "b", "peer_epoch": 2, "sent": 1.0, "received": 1.1}),
]  # fmt: skip
INTEGER_FIELDS = {"epoch", "peer_epoch"}
FIELDS = [(kind, valid, name) for kind, valid in VALID for name in valid if name != "covariance"]


@pytest.mark.parametrize(("kind", "valid", "name"), FIELDS, ids=[f"{k.__name__}-{n}" for k, _, n in FIELDS])
def test_every_field_refuses_other_types(kind: type, valid: dict[str, Any], name: str) -> None:
    value = valid[name]
    wrong = (1, b"a", None) if isinstance(value, str) else (True, np.array([value]), np.array(value), str(value))
    for given in wrong:
        with pytest.raises(
            MeasurementError, match=f"^{'' if isinstance(value, str) or name in INTEGER_FIELDS else name}"
        ):
            kind(**{**valid, name: given})
    if not isinstance(value, str):
        numpy = (np.int64,) if name in INTEGER_FIELDS else (np.float64, np.float32)
        for number in numpy:
            assert getattr(kind(**{**valid, name: number(value)}), name) == number(value)


@pytest.mark.parametrize("covariance", [list(IDENTITY), np.array(IDENTITY), np.eye(3), IDENTITY[:3], 0.1, None])
def test_covariances_are_tuples(covariance: Any) -> None:
    """Duplicate detection compares measurements, which would not work with a list or an array in them."""
    with pytest.raises(MeasurementError, match="covariance needs 6 values in a tuple"):
        RelativePose("a", "b", 1.0, 0.0, 0.0, 0.0, covariance)


@pytest.mark.parametrize(
    ("kind", "fields"), [(Odometry, {"epoch": 0.5}), (Odometry, {"epoch": True}), (Range, {"exchange": 1.5})]
)
def test_epochs_and_exchange_numbers_must_be_integers(kind: type, fields: dict[str, Any]) -> None:
    with pytest.raises(MeasurementError, match=f"^{next(iter(fields))} must be a whole number"):
        kind(**{**dict(VALID)[kind], **fields})


@pytest.mark.parametrize(
    ("stamp", "pose", "message"),
    [
        (True, (0.0, 0.0, 0.0), "stamp must be a number"),
        (0.0, (0.0, 0.0), "must be a tuple"),
        (0.0, 0, "must be a tuple"),
        (0.0, (0.0, "1", 0.0), "y must be a number"),
    ],
)
def test_an_initial_pose_needs_a_valid_timestamp_and_pose(stamp: Any, pose: Any, message: str) -> None:
    with pytest.raises(MeasurementError, match=message):
        Start(stamp, pose)
