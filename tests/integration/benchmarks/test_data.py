"""``make data`` reads pinned commits from any host, and converts them to log folders."""

import pickle
import shutil
import subprocess
from dataclasses import replace
from io import BytesIO
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from benchmarks.assemble import read_radio, read_segments
from benchmarks.data import sources, teams
from benchmarks.data.__main__ import main
from benchmarks.data.converters import fill_with_odometry, recover_keyframes
from benchmarks.data.scan_matching import locate_scans
from benchmarks.data.tracks import Track, integrate, poses_at, write_track
from scipy.spatial.transform import Rotation

import dgorl

T = np.arange(201) / 10
ARC = integrate(T, np.full_like(T, 0.5), np.full_like(T, 0.1))


@pytest.fixture
def arguments(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Options for a local host with a tiny Labyrinth Dataset, which its newest commit deletes."""
    if not shutil.which("git"):
        pytest.skip("git is not installed")
    repository = tmp_path / "host" / sources.LABYRINTH.repository
    file = repository / "datasets/Indoor UWB/Data_Indoor_UWB.txt"
    file.parent.mkdir(parents=True)
    lines = "gt2 {0} 0 {0}\nodom2diff {0} 1.1 1.1 0 0.1\nrange2 {0} {1} 0.1 0 -2 7\n"
    file.write_text("".join(lines.format(t, t + 2.22) for t in T))

    def git(command: str) -> str:
        settings = "-c user.name=test -c user.email=test@example.org -c commit.gpgsign=false"
        return subprocess.check_output(f"git {settings} {command}".split(), cwd=repository, text=True).strip()

    for command in ("init", "config uploadpack.allowFilter true", "add .", "commit -m a", "rm -r .", "commit -m b"):
        git(command)
    monkeypatch.setattr(sources, "LABYRINTH", replace(sources.LABYRINTH, commit=git("rev-parse HEAD~")))
    return ["--host", str(tmp_path / "host"), "--tracks", str(tmp_path), "--only"]


def test_the_pinned_commit_is_converted_and_credited(
    arguments: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    main([*arguments, "labyrinth"])
    assert "Tim Pfeifer, TU Chemnitz. License: CC BY-SA 4.0" in capsys.readouterr().out
    (segment,) = read_segments([tmp_path / "platforms/labyrinth/maze"])
    assert segment.log.truth["r1"][50] == pytest.approx((5, 0, 5, np.pi / 2))
    assert {m.v for m in segment.log.measurements} == {1.1}
    assert read_radio(tmp_path / "radios/labyrinth")[0][:, 1] == pytest.approx(0.3)


def test_a_second_conversion_downloads_nothing(arguments: list[str], tmp_path: Path) -> None:
    main([*arguments, "labyrinth"])
    shutil.rmtree(tmp_path / "host")
    main([*arguments, "labyrinth"])


def test_a_missing_source_does_not_stop_the_others(
    arguments: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit, match=r"not converted: woods\."):
        main([*arguments, "woods", "labyrinth"])
    assert "DATA_HOST" in capsys.readouterr().err
    assert [path.name for path in (tmp_path / "platforms").iterdir()] == ["labyrinth"]


def test_recordings_stay_out_of_the_repository(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["--host", str(tmp_path), "--tracks", str(Path(__file__).parent)])
    assert "outside the repository" in capsys.readouterr().err


def test_only_faults_of_the_ground_truth_split_a_track(tmp_path: Path) -> None:
    jump, gap = ARC + np.outer(T > 10, (0, 0.5, 0, 0)), ARC[np.abs(T - 10) > 2]
    for track, count in ((Track("a", jump, ARC), 2), (Track("b", gap, ARC), 2), (Track("c", ARC, jump), 1)):
        write_track(tmp_path / track.name, track, "differential", has_twists=False)
        assert len(read_segments([tmp_path / track.name])) == count


def test_the_team_of_tiers_keeps_its_ranges_and_gets_true_headings(tmp_path: Path) -> None:
    published = ARC + np.array([0, 0, 0, 0.06])
    published[100, 3] += 0.6
    lines = []
    for robot in "AB":
        lines += [f"VERTEX_SE2 {t} {robot}{k} {x} {y} {theta}" for k, (t, x, y, theta) in enumerate(published)]
        lines += [f"EDGE_SE2 {t} {robot}{k} {robot}{k + 1} 0.05 0 0.01 1 0 0 1 0 1" for k, t in enumerate(T[1:])]
    lines.append("EDGE_RANGE 1.0 A10 B10 3.5 0.01")
    teams.convert_tiers(lambda *_: BytesIO("\n".join(lines).encode()), tmp_path)
    log = dgorl.open(tmp_path / "run1")
    assert log.truth["B"] == pytest.approx(np.delete(ARC, 100, axis=0), abs=1e-6)
    assert [m.range for m in log.measurements if isinstance(m, dgorl.Range)] == [3.5]


def test_the_robots_of_upf_drive_along_the_axes_of_their_cameras(tmp_path: Path) -> None:
    body = np.tile(np.eye(4), (len(T), 1, 1))
    body[:, :3, :3] = Rotation.from_euler("z", ARC[:, 3:]).as_matrix()
    body[:, :2, 3] = ARC[:, 1:3]
    robot = SimpleNamespace(
        vicon_frame=SimpleNamespace(sampled_t=T, sampled_T=body),
        vio_frame=SimpleNamespace(sampled_t=T, sampled_T=body[:, :, [1, 2, 0, 3]]),
    )
    experiment = {"tb2": robot, "tb3": robot, "uwb": SimpleNamespace(sampled_t=T, sampled_d=3 + T / 10)}
    teams.convert_upf(lambda *_: BytesIO(pickle.dumps(experiment, protocol=4)), tmp_path)
    log = dgorl.open(tmp_path / "run5")
    steps = [(m.dx, m.dy, m.dtheta) for m in log.measurements if isinstance(m, dgorl.Displacement)]
    assert np.array(steps) == pytest.approx(np.tile((0.05, 0.0, 0.01), (400, 1)), abs=1e-3)
    assert [m.range for m in log.measurements if isinstance(m, dgorl.Range)] == pytest.approx(3 + T / 10)
    assert log.truth["tb2"] == pytest.approx(ARC, abs=1e-6)


def test_an_arc_is_restored_from_its_interpolated_keyframes() -> None:
    keyframes, t = ARC[::20], T[:-1] + 0.03
    published = np.column_stack([t, poses_at(keyframes, t)[:, :2], keyframes[(t // 2).astype(int), 3]])
    restored = fill_with_odometry(recover_keyframes(published), ARC)
    assert restored[:, 1:] == pytest.approx(poses_at(ARC, restored[:, 0]), abs=1e-6)


def test_scans_locate_a_robot_between_published_poses() -> None:
    truth = np.array([[0, 0, 0, 0.01], [1, 0.05, 0.1, 0.02], [2, 0.4, 0, 0.2]])
    angles = truth[:, 3:] + np.radians(np.arange(-90, 90, 0.5))
    rays = np.dstack([np.cos(angles), np.sin(angles)])
    scans = ((3 * np.sign(rays) - truth[:, None, 1:3]) / rays).min(axis=2)  # The room is a square of 6 m.
    assert locate_scans(truth[:, 0], scans, truth[::2]) == pytest.approx(truth, abs=0.005)
