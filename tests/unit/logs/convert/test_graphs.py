"""Pose graphs and trajectories survive a round trip, and the programs that they are meant for can read them."""

import dataclasses
import re
from pathlib import Path

import numpy as np
import pytest

from dgorl import se2
from dgorl.logs import formats
from dgorl.logs.convert.chains import chains
from dgorl.logs.convert.targets import TARGETS, TUMS, prepare_for_format, write
from dgorl.logs.log import Log, in_order
from dgorl.logs.writer import write_folder
from dgorl.measurements import Displacement, Odometry, Range, RelativePose, Start
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.support.recordings import recording


def records(path: Path) -> list[list[str | float]]:
    """Return the lines of a PyFG file in a canonical form, with renumbered vertices and sorted ranges."""
    lines = [line.split() for line in path.read_text().splitlines()]
    lines = [line for line in lines if line[0] != "EDGE_SE2_XY"]
    landmarks = {line[1]: f"L{k}" for k, line in enumerate(line for line in lines if line[0] == "VERTEX_XY")}
    lines = [[landmarks.get(text, text) for text in line] for line in lines]
    first: dict[str, int] = {}
    for line in lines:
        if line[0] == "VERTEX_SE2":
            first.setdefault(line[2].rstrip("0123456789"), int(line[2].lstrip("ABCDEFGHIJKLMNOPQRSTUVWXYZ")))

    def field(text: str) -> str | float:
        match = re.fullmatch(r"([A-Z]+)(\d+)", text)
        if match is not None:
            return f"{match[1]}{int(match[2]) - first.get(match[1], 0)}"
        return text if text.startswith(("VERTEX", "EDGE")) else float(text)

    result = [[field(text) for text in line] for line in lines]
    return sorted(result, key=lambda line: (str(line[0]), [line[1], *line[4:]] if line[0] == "EDGE_RANGE" else []))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["tiers/tiers.pyfg", "plaza2/plaza2.pyfg"])
def test_pyfg_round_trip_through_a_log_folder(tmp_path: Path, name: str) -> None:
    """Every record survives: timestamps, true poses, steps, covariances, and ranges with their vertices."""
    source = recording(name)
    write_folder(formats.read(source), tmp_path / "log")
    write(prepare_for_format(formats.read(tmp_path / "log"), TARGETS["pyfg"]), tmp_path / "back.pyfg", TARGETS["pyfg"])
    before, after = records(source), records(tmp_path / "back.pyfg")
    names = [[[v if isinstance(v, str) else None for v in line] for line in lines] for lines in (before, after)]
    assert names[1] == names[0]
    numbers = [[v for line in lines for v in line if isinstance(v, float)] for lines in (before, after)]
    np.testing.assert_allclose(numbers[1], numbers[0], rtol=1e-14, atol=1e-15)


def test_pyfg_export_renames_robots_and_keeps_initial_poses(tmp_path: Path) -> None:
    log = simulate(Scenario(robots=3, steps=20, sensors=("range",)))
    write(prepare_for_format(log, TARGETS["pyfg"], ["names"]), tmp_path / "log.pyfg", TARGETS["pyfg"])
    back = formats.read(tmp_path / "log.pyfg")
    assert back.robots == ("A", "B", "C")
    assert [(s.stamp, s.pose) for s in back.starts.values()] == [(s.stamp, s.pose) for s in log.starts.values()]
    assert [m.range for m in back.measurements if hasattr(m, "range")] == [
        m.range for m in log.measurements if hasattr(m, "range")
    ]


@pytest.fixture
def graph() -> Log:
    """Two robots, one of which has a gap in its odometry and is observed by the other."""
    log = simulate(Scenario(robots=2, steps=20, sensors=("range",)))
    odometry = [
        m for m in log.measurements if isinstance(m, Displacement) and not (m.robot == "r2" and 5 <= m.start < 8)
    ]
    starts = {"r1": Start(0.0, (1.0, 2.0, 3.0)), "r2": Start(0.0, (0.0, 0.0, -1.0))}
    log = Log(Path("made"), ("r1", "r2"), in_order(odometry), starts=starts)
    trajectories = chains(log)
    poses_then = [
        trajectory.dead_reckon(starts[robot].pose)[np.argmin(abs(trajectory.stamps - 3.2))]
        for robot, trajectory in trajectories.items()
    ]
    x, y, theta = np.add(se2.between(*poses_then), [0.01, -0.02, 0.005]).tolist()
    relative_pose = RelativePose("r1", "r2", 3.2, x, y, theta, (0.04, 0.01, 0.0, 0.09, 0.0, 0.01))
    return dataclasses.replace(log, measurements=in_order([*odometry, relative_pose]))


def test_g2o_round_trip(tmp_path: Path, graph: Log) -> None:
    write(prepare_for_format(graph, TARGETS["g2o"]), tmp_path / "log.g2o", TARGETS["g2o"])
    back = formats.read(tmp_path / "log.g2o")
    assert (back.robots, back.starts) == (graph.robots, graph.starts)
    assert len(back.measurements) == len(graph.measurements)
    for a, b in zip(graph.measurements, back.measurements, strict=True):
        assert type(a) is type(b)
        for name in ("robot", "start", "end", "stamp", "dx", "dy", "dtheta", "x", "y", "theta"):
            assert getattr(a, name, None) == getattr(b, name, None)
        np.testing.assert_allclose(b.covariance, a.covariance, rtol=1e-9, atol=1e-15)


def test_g2o_and_gtsam_read_the_exported_graph(tmp_path: Path, graph: Log) -> None:
    """Both see all poses and edges, and only the relative pose has a residual at the initial guess."""
    g2opy, gtsam = pytest.importorskip("g2opy"), pytest.importorskip("gtsam")
    write(prepare_for_format(graph, TARGETS["g2o"]), tmp_path / "log.g2o", TARGETS["g2o"])
    optimizer = g2opy.SparseOptimizer()
    assert optimizer.load(str(tmp_path / "log.g2o"))
    factors, values = gtsam.readG2o(str(tmp_path / "log.g2o"), False)
    poses = sum(len(chain.stamps) for chain in chains(graph).values())
    assert (len(optimizer.vertices()), values.size()) == (poses, poses)
    assert (len(optimizer.edges()), factors.size()) == (len(graph.measurements), len(graph.measurements))
    errors = [factors.at(k).error(values) for k in range(factors.size())]
    assert max(errors[:-1]) < 1e-12 < 1e-3 < errors[-1]
    np.testing.assert_allclose(sum(_chi2(edge) for edge in optimizer.edges()) / 2, sum(errors), rtol=1e-2)


def _chi2(edge: object) -> float:
    edge.compute_error()  # type: ignore[attr-defined]
    return float(edge.chi2())  # type: ignore[attr-defined]


def test_trajectories_round_trip(tmp_path: Path) -> None:
    log = simulate(Scenario(robots=2, steps=20, sensors=("range",)))
    write(prepare_for_format(log, TUMS, ["range"]), tmp_path / "ways", TUMS)
    back = formats.read(tmp_path / "ways")
    assert back.robots == log.robots
    for robot, rows in log.truth.items():
        np.testing.assert_allclose(back.truth[robot][:, :3], rows[:, :3], rtol=0, atol=1e-12)
    steps = [[m for m in one.measurements if isinstance(m, Displacement)] for one in (log, back)]
    for a, b in zip(*steps, strict=True):
        assert (a.robot, a.start, a.end) == (b.robot, b.start, b.end)
        np.testing.assert_allclose((b.dx, b.dy, b.dtheta), (a.dx, a.dy, a.dtheta), atol=1e-9)


def test_dropped_sensor_settings_still_set_the_covariances(tmp_path: Path) -> None:
    measurements = (Displacement("A", 0.0, 1.0, 1.0, 0.0, 0.0), Range("A", "B", 1.0, 3.0))
    settings = {"motion": {"forward_per_metre": 0.5, "position_per_second": 0.0}, "ranging": {"sigma": 0.7}}
    truth = {name: np.array([[0.0, 0.0, k, 1.0], [1.0, 1.0, k, 1.0]]) for k, name in enumerate("AB")}
    other = dataclasses.replace(measurements[0], robot="B")
    log = Log(Path("made"), ("A", "B"), (*measurements, other), truth, configuration=settings)
    write(prepare_for_format(log, TARGETS["pyfg"], ["sensors"]), tmp_path / "log.pyfg", TARGETS["pyfg"])
    lines = [line.split() for line in (tmp_path / "log.pyfg").read_text().splitlines()]
    assert [float(line[7]) for line in lines if line[0] == "EDGE_SE2"] == [0.25, 0.25]
    assert [float(line[5]) for line in lines if line[0] == "EDGE_RANGE"] == [pytest.approx(0.49)]


def test_twists_become_steps_with_the_noise_of_their_model() -> None:
    """A quarter turn along an arc gets the covariance of the default motion model."""
    log = Log(Path("made"), ("r1",), (Odometry("r1", 0.0, 2.0, np.pi / 4, np.pi / 4),))
    (chain,) = chains(log).values()
    np.testing.assert_allclose(chain.steps[1], se2.exp([np.pi / 2, 0.0, np.pi / 2]))
    np.testing.assert_allclose(chain.steps[1], [1.0, 1.0, np.pi / 2])
    angle = np.pi / 2
    forward, heading = 0.003**2 * 2 + 0.06**2 * angle, 0.007**2 * 2 + 0.1**2 * angle + 0.04**2 * angle
    np.testing.assert_allclose(np.diag(chain.covariances[1])[[0, 2]], [forward, heading], rtol=0.15)


def test_pyfg_names_are_those_that_the_reference_reader_accepts(tmp_path: Path) -> None:
    """PyFactorGraph takes one capital letter other than L for a robot, and ascending L0, L1 for landmarks."""
    robots, beacons = ("alpha", "Bravo", "L"), {"door": (1.0, 2.0), "L7": (3.0, 4.0)}
    measurements = [*(Displacement(robot, 0.0, 1.0, 1.0, 0.0, 0.0) for robot in robots), Range("L", "door", 1.0, 3.0)]
    log = Log(Path("made"), robots, in_order(measurements), configuration={"beacons": beacons})
    log = prepare_for_format(log, TARGETS["pyfg"], ["truth", "places"])
    write(log, tmp_path / "log.pyfg", TARGETS["pyfg"])
    names = re.findall(r" ([A-Za-z]+\d+)", (tmp_path / "log.pyfg").read_text())
    assert names[:8] == ["A0", "A1", "B0", "B1", "C0", "C1", "L0", "L1"]
    assert names[-2:] == ["C1", "L0"]
    assert "alpha is A, Bravo is B, L is C, door is L0, L7 is L1" in log.notes[-1]
