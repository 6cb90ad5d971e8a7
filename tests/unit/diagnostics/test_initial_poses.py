"""Initial poses are compared with the first ranges."""

from dataclasses import replace
from math import dist, pi
from pathlib import Path
from typing import Any

import pytest

from dgorl import Scenario, simulate
from dgorl.cli.main import main
from dgorl.findings import Finding, Level
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Height, Measurement, Odometry, Range, Start
from dgorl.tools.diagnostics.initial_poses import check_initial_poses
from dgorl.tools.diagnostics.log import check_log

POSES = {"r1": (0.0, 0.0, 0.0), "r2": (-3.0, 0.0, 0.0), "r3": (-7.0, 0.0, 0.0)}
PAIRS = ("r1", "r2"), ("r1", "r3"), ("r2", "r3")


def lab(measurements: list[Measurement], poses: dict[str, Any], **settings: Any) -> Log:
    starts = {robot: Start(0.0, pose) for robot, pose in poses.items()}
    return Log(Path("lab"), tuple(poses), in_order(measurements), starts=starts, configuration=settings)


def convoy(**stated: tuple[float, float, float]) -> Log:
    """Return a log of three robots that drive in a line from POSES, with some initial poses stated otherwise."""
    odometry = [Odometry(robot, k / 2, (k + 1) / 2, 0.2, 0.0) for robot in POSES for k in range(12)]
    ranges = [Range(a, b, k / 2, dist(POSES[a], POSES[b])) for a, b in PAIRS for k in range(12)]
    return lab([*odometry, *ranges], POSES | stated)


def findings(log: Log) -> list[Finding]:
    return list(check_initial_poses(log, log.settings()))


def test_the_doctor_names_two_swapped_robots() -> None:
    (found,) = (f for f in check_log(convoy(r2=POSES["r3"], r3=POSES["r2"])) if f.level == Level.PROBLEM)
    assert found.what.startswith("the initial poses of r2 and r3 seem to be swapped")
    assert "`start`" in found.advice


@pytest.mark.parametrize(("x", "may_be_nlos"), [(-12.0, False), (-4.0, True)])
def test_one_wrong_pose_is_a_warning(x: float, may_be_nlos: bool) -> None:
    (found,) = findings(convoy(r3=(x, 0.0, 0.0)))
    assert found.level == Level.WARNING
    assert "and r3 measure" in found.what
    assert ("NLOS" in found.advice) == may_be_nlos


def test_a_rough_pose_and_an_outlier_are_tolerated() -> None:
    log = convoy(r3=(-7.4, 0.3, 0.1))
    assert findings(replace(log, measurements=(Range("r1", "r2", 0.0, 30.0), *log.measurements))) == []


def test_motion_before_the_first_range_is_allowed_for() -> None:
    odometry = [Odometry(robot, k, k + 1.0, 1.0, 0.0) for robot in ("a", "b") for k in range(6)]
    ranges = [Range("a", "b", t, 1.0 + 2 * t) for t in (3.0, 3.5, 4.0)]
    assert findings(lab([*odometry, *ranges], {"a": (0.0, 0.0, pi), "b": (1.0, 0.0, 0.0)})) == []
    assert findings(lab([*odometry, *ranges], {"a": (0.0, 0.0, pi), "b": (25.0, 0.0, 0.0)}))


@pytest.mark.parametrize(
    ("extra", "settings"),
    [
        ([], {"ranging": {"scale": 0.6}}),
        ([], {"antennas": {"b": [2.0, 0.0, 0.0]}}),
        ([], {"clock": "estimated"}),
        ([Height("b", 0.0, 4.0)], {}),
        ([Odometry("b", 0.0, 0.1, 0.0, 0.0, epoch=1)], {}),
    ],
)
def test_other_explanations_of_the_ranges_are_respected(extra: list[Measurement], settings: dict[str, Any]) -> None:
    data = [
        *(Odometry(robot, 0.1, 2.0, 0.0, 0.0, epoch=2) for robot in "ab"),
        *(Range("a", "b", t, 5.0) for t in (0.5, 1.0, 1.5)),
    ]
    poses = {"a": (0.0, 0.0, 0.0), "b": (3.0, 0.0, 0.0)}
    assert findings(lab(data, poses))
    assert findings(lab([*data, *extra], poses, **settings)) == []


@pytest.mark.parametrize("seed", range(3))
def test_true_poses_of_a_simulated_team_are_accepted(seed: int) -> None:
    assert findings(simulate(Scenario(robots=5, steps=14, sensors=("range",), nlos=0.1, seed=seed))) == []


@pytest.mark.parametrize("initial", ["known", "unknown"])
def test_a_run_warns_if_it_uses_the_poses(
    initial: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("dgorl.cli.commands.run.read", lambda *_: convoy(r2=POSES["r3"], r3=POSES["r2"]))
    assert main(["run", "lab", "--initial", initial, "--no-report", "-o", str(tmp_path / "out")]) == 0
    assert ("seem to be swapped" in " ".join(capsys.readouterr().out.split())) == (initial == "known")
