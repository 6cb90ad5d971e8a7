"""The NLOS probability of a range survives every way in and out, and ranges without one are stored as before."""

from math import nan
from pathlib import Path

import pytest

from dgorl.errors import LogError, MeasurementError
from dgorl.live.agent.sensor_lines import line_of, read_line
from dgorl.live.ros2.decoding import MessageTypes
from dgorl.logs import formats
from dgorl.logs.convert.mcap import write_mcap
from dgorl.logs.log import Log, in_order
from dgorl.logs.writer import write_folder
from dgorl.measurements import Odometry, Range
from dgorl.protocol.bundles.bundler import Bundler
from dgorl.protocol.bundles.keys import Roster, generate
from dgorl.protocol.bundles.wire import open_sealed, seal
from tests.support.bags.recorder import message
from tests.unit.live.ros2.test_sensors import RANGE, TYPES, lines, sensor_for

RANGES = [Range("r1", "r2", 0.25 * (k + 1), 4.0 + k, nlos_probability=p) for k, p in enumerate((0.0, None, 0.75, 1.0))]
LOG = Log(Path("made"), ("r1", "r2"), in_order([*RANGES, *(Odometry(r, 0.0, 1.0, 0.5, 0.0) for r in ("r1", "r2"))]))


@pytest.mark.parametrize("value", [-0.1, 1.5, nan, "0.5", True])
def test_an_impossible_probability_is_refused(value: float) -> None:
    with pytest.raises(MeasurementError, match="nlos_probability"):
        Range("r1", "r2", 0.0, 1.0, nlos_probability=value)


def test_folders_and_mcap_files_keep_it(tmp_path: Path) -> None:
    write_folder(LOG, tmp_path / "log")
    write_mcap(LOG, tmp_path / "log.mcap")
    for name in ("log", "log.mcap"):
        assert [m for m in formats.read(tmp_path / name).measurements if isinstance(m, Range)] == RANGES
    table = tmp_path / "log" / "ranges.csv"
    table.write_text(table.read_text().replace(",0.75\n", ",75\n"))
    with pytest.raises(LogError, match=r"ranges.csv.*4.*from 0 to 1"):
        formats.read(tmp_path / "log")


def test_json_lines_keep_it() -> None:
    assert [read_line(line_of(m), "r1", ("r1", "r2"), 1.0, 60.0) for m in RANGES] == RANGES
    assert b"nlos" not in line_of(RANGES[1])


def test_a_bundle_keeps_the_probabilities() -> None:
    key, bundler = generate(), Bundler("lab", "r1", 1)
    for measurement in RANGES:
        bundler.add(measurement)
    (bundle,) = bundler.cut(1.0)
    data = seal(bundle, key).data
    assert list(open_sealed(data, Roster("lab", {"r1": key.public, "r2": generate().public})).bundle.readings) == RANGES


def test_a_map_names_its_field(tmp_path: Path) -> None:
    rule = {"/uwb/{from}/{to}": {"value": "range", "nlos_probability": "field_of_view"}}
    sensor = sensor_for(tmp_path, "/uwb/1/2", RANGE, MessageTypes(), ranges=rule)
    sent = [message(TYPES, RANGE, {"range": 3.0, "field_of_view": value}) for value in (0.25, -1.0, nan, 80.0)]
    assert [line.get("nlos_probability") for each in sent for line in lines(sensor, each)] == [0.25, None, None]
    assert "percent" in next(iter(sensor.skipped))
