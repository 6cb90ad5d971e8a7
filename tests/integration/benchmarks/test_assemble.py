"""Teams are assembled from recordings of one robot, and their scores reach the results page."""

import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from benchmarks import assemble, real_teams, results
from benchmarks.data.platforms import PLATFORMS
from benchmarks.data.tracks import Track, integrate, poses_at, write_track

import dgorl
from dgorl import Odometry, Range, YawRate, se2

RUN, RADIO = "platforms/cart/run", "radios/biased"
ARGUMENTS = [RUN, "--radios", RADIO, "--seconds", "6", "--teams", "1"]


@pytest.fixture(autouse=True)
def _recordings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Write 20 s of an accelerating robot with exact sensors, and a radio that is 0.2 or 0.3 m too long."""
    monkeypatch.chdir(tmp_path)
    t = np.arange(201) / 10
    path = integrate(t, 0.2 + t / 50, np.sin(t))
    write_track(Path(RUN), Track("run", path, path, np.column_stack([t, np.sin(t)])), "skid_steer", has_twists=True)
    Path(RADIO).mkdir(parents=True)
    Path(RADIO, "link.csv").write_text("t,error\n0,0.2\n1,0.3\n")


def write_team(folder: str) -> dgorl.Log:
    assemble.main([*ARGUMENTS, "--robots", "3", "--area", "1", "--logs", folder])
    return dgorl.open(f"{folder}/team_0")


def read_section(page: Path) -> str:
    return page.read_text(encoding="utf-8").split("<!-- begin generated: real -->")[1].split("<!-- end")[0].strip()


def test_robots_replay_disjoint_segments_that_match_their_ground_truth() -> None:
    log = write_team("a")
    assert len({m.v for m in log.measurements if isinstance(m, Odometry)}) == 3 * 60
    for robot in log.robots:
        own, poses = [m for m in log.measurements if m.robot == robot], log.truth[robot][:, 1:]
        twists = 10 * se2.log(se2.between(poses[:-1], poses[1:]))
        assert np.array([(m.v, 0, m.omega) for m in own if isinstance(m, Odometry)]) == pytest.approx(twists, abs=1e-3)
        assert [m.yaw_rate for m in own if isinstance(m, YawRate)][:60] == pytest.approx(twists[:, 2], abs=1e-3)
        assert log.starts[robot].pose == pytest.approx(poses[0])
        assert log.settings().odometry[robot] == "skid_steer"


def test_a_range_is_the_true_distance_plus_a_recorded_error() -> None:
    log, errors = write_team("a"), set()
    for m in (m for m in log.measurements if isinstance(m, Range)):
        distance = np.hypot(*(poses_at(log.truth[m.robot], m.stamp) - poses_at(log.truth[m.peer], m.stamp))[0, :2])
        assert distance > assemble.CLEARANCE_M - 0.01
        errors.add(round(m.range - distance, 2))
    assert errors == {0.2, 0.3}


def test_a_team_is_reproducible() -> None:
    assert write_team("a").measurements == write_team("b").measurements


def test_no_segment_spans_a_kidnapping() -> None:
    Path(RUN, "team.yaml").write_text("epochs: {r1: [10.05]}")
    assert [(s.start, s.end) for s in assemble.read_segments([Path(RUN)])] == [(0, 10), (10.1, 19.9)]


@pytest.mark.parametrize(
    ("file", "text", "message"),
    [
        (f"{RUN}/groundtruth.csv", "t,robot,x,y,theta\n", "add groundtruth.csv"),
        (f"{RUN}/odometry.csv", "t,robot,v,omega\n0,r1,1,0\n1,r1,fast,0\n2,r1,1,0\n", f"{RUN}/odometry.csv:3"),
        (f"{RUN}/odometry.csv", "t,robot,v,omega\n0,r1,1,0\n1,r1,1,0\n", "lower --seconds"),
        (f"{RADIO}/link.csv", "t,error\n0,0\n1,long\n2,0\n", "link.csv:3"),
        (f"{RADIO}/link.csv", "t,error\n", "fewer than two"),
    ],
)
def test_bad_input_is_explained(file: str, text: str, message: str) -> None:
    Path(file).write_text(text)
    with pytest.raises(SystemExit, match=message):
        assemble.main(ARGUMENTS)


def test_the_folder_of_a_platform_or_of_all_radios_stands_for_its_folders() -> None:
    Path("platforms/cart/SOURCE.txt").write_text("A cart.\n")
    assemble.main(
        ["platforms/cart", "--radios", "radios", *ARGUMENTS[3:], "--robots", "3", "--area", "1", "--logs", "b"]
    )
    assert dgorl.open("b/team_0").measurements == write_team("a").measurements
    with pytest.raises(SystemExit, match=r"absent: there are no CSV files .* pass --radios"):
        assemble.main([RUN, "--radios", "absent"])


def test_the_scores_are_printed(capsys: pytest.CaptureFixture[str]) -> None:
    assemble.main(ARGUMENTS)
    assert "| team_0, 2 robots | 1 |" in capsys.readouterr().out


def test_measuring_rewrites_the_results_unless_another_page_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    cart = replace(PLATFORMS["upf"], seconds=6, is_fitted=False, has_gyro_or_camera=False)
    monkeypatch.setattr(real_teams, "PLATFORMS", {"cart": cart})
    monkeypatch.setattr(real_teams, "RADIOS", ["biased"])
    monkeypatch.setattr(results, "PAGE", Path(shutil.copy(results.PAGE, ".")))
    monkeypatch.setattr(results, "README", Path(shutil.copy(results.README, ".")))
    readme = results.README.read_text()
    arguments, row = ["--only", "real", "--tracks", ".", "--seeds", "1"], "| Wheels only, held out | 1 |"
    results.main([*arguments, "--page", shutil.copy(results.PAGE, "trial.md")])
    assert row not in read_section(results.PAGE)
    assert results.README.read_text() == readme
    results.main(arguments)
    assert "#teams-of-real-robots) | – m | 0 % | 0 of 1 |" in results.README.read_text()
    assert row in read_section(results.PAGE)
    assert "Each of the 1 platforms has 1 teams." in read_section(results.PAGE)


def test_the_results_page_has_every_platform() -> None:
    assert f"Each of the {len(PLATFORMS)} platforms" in read_section(results.PAGE)
