"""Relative pose measurements, as from a camera, including outliers."""

from dataclasses import replace
from pathlib import Path

from dgorl import Configuration, Localizer, RelativePose, Status
from dgorl.logs import formats
from dgorl.logs.writer import write_folder
from dgorl.protocol.bundles.bundler import Bundler
from dgorl.protocol.bundles.keys import Roster, generate
from dgorl.protocol.bundles.wire import open_sealed, seal
from dgorl.replay import replay
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.metrics import position_nees
from dgorl.tools.evaluation.records import collect

SCENARIO = Scenario(robots=3, area=12, sensors=("pose",), steps=40, comm_range=30, nlos=0.25, seed=2)


def test_robots_are_tracked_with_a_quarter_of_outlier_poses(tmp_path: Path) -> None:
    """The log is written to files and read back, as a user's log would be."""
    write_folder(simulate(SCENARIO), tmp_path / "log")
    log = formats.read(tmp_path / "log")
    records = collect(replay(log, Configuration(), initial="unknown", egos=("r1",)), log.truth)
    for peer in ("r2", "r3"):
        record = records.pairs["r1", peer]
        assert record.having(Status.TRACKED).mean() > 0.6  # Several outliers in a row can interrupt it.
        assert (position_nees(record)[record.located] < 25.0).all()


def test_one_relative_pose_does_not_initialize_a_peer() -> None:
    log = simulate(replace(SCENARIO, nlos=0.0))
    poses = [m for m in log.measurements if isinstance(m, RelativePose) and {m.reference, m.robot} == {"r1", "r2"}]
    localizer = Localizer("r1")
    for measurement in log.measurements:
        if not isinstance(measurement, RelativePose) or measurement in poses[:2]:
            localizer.add(measurement)
    assert localizer.update(10.0)["r2"].status not in (Status.TRACKED, Status.POSITION)


def test_relative_poses_round_trip_through_bundles() -> None:
    log = simulate(SCENARIO)
    own = [m for m in log.measurements if isinstance(m, RelativePose) and m.reference == "r1"]
    bundler, key = Bundler("t", "r1", 7), generate()
    for pose in own:
        bundler.add(pose)
    roster = Roster("t", {"r1": key.public, "r2": generate().public, "r3": generate().public})
    bundles = [open_sealed(seal(bundle, key).data, roster).bundle for bundle in bundler.cut(30.0)]
    assert [m for bundle in bundles for m in bundle.measurements] == own
