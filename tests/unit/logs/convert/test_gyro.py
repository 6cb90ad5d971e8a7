"""Gyro samples, the gyro-aided flag and odometry types survive conversion, or are fused with a note."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from dgorl.errors import DgorlError
from dgorl.logs import formats
from dgorl.logs.convert.targets import TARGETS, prepare_for_format, write
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Displacement, Odometry, YawRate

ODOMETRY = [Odometry("r1", k / 10, (k + 1) / 10, 1.0, 0.9) for k in range(10)]
GYRO = [YawRate("r1", k / 20, 0.5) for k in range(20)]
LOG = Log(Path("made"), ("r1",), in_order([*ODOMETRY, *GYRO]), configuration={"odometry": {"r1": "skid_steer"}})


def converted(log: Log, folder: Path, name: str, *drop: str) -> tuple[Log, Log]:
    """Return the log as it was prepared for a format, and as it is read back."""
    target = TARGETS[name]
    prepared = prepare_for_format(log, target, drop)
    write(prepared, folder / f"r1{target.suffix}", target)
    return prepared, formats.read(folder / f"r1{target.suffix}")


@pytest.mark.parametrize("name", ["dgorl", "mcap"])
def test_formats_with_a_gyro_keep_everything(tmp_path: Path, name: str) -> None:
    log = replace(LOG, measurements=in_order([replace(ODOMETRY[0], gyro_aided=True), *ODOMETRY[1:], *GYRO]))
    _, back = converted(log, tmp_path, name)
    assert back.measurements == log.measurements
    assert back.settings().odometry == {"r1": "skid_steer"}


@pytest.mark.parametrize("name", ["pyfg", "g2o", "tum"])
@pytest.mark.parametrize("drop", [(), ("yaw-rate",)])
def test_other_formats_get_fused_odometry_unless_the_gyro_is_dropped(
    tmp_path: Path, name: str, drop: tuple[str, ...]
) -> None:
    prepared, back = converted(LOG, tmp_path, name, "sensors", "truth", *drop)
    steps = [m for m in back.measurements if isinstance(m, Displacement)]
    np.testing.assert_allclose([m.dtheta for m in steps], [0.09 if drop else 0.05] * 10)
    assert any("fused into the odometry" in note for note in prepared.notes) == (not drop)
    assert {m.gyro_aided for m in steps} == {not drop and name != "pyfg"}  # PyFG allows no comments.


def test_twists_and_displacements_fit_into_one_folder(tmp_path: Path) -> None:
    log = Log(Path("made"), ("r1", "r2"), in_order([*ODOMETRY, Displacement("r2", 0.0, 1.0, 1.0, 0.0, 0.0)]))
    _, back = converted(log, tmp_path, "dgorl")
    assert sum(m.dtheta for m in back.measurements if isinstance(m, Displacement)) == pytest.approx(0.9)


def test_a_failed_conversion_keeps_the_users_empty_folder(tmp_path: Path) -> None:
    (tmp_path / "mine").mkdir()
    with pytest.raises(DgorlError):
        write(replace(LOG, configuration={"period": 0.2}), tmp_path / "mine", TARGETS["dgorl"])
    assert list(tmp_path.rglob("*")) == [tmp_path / "mine"]
