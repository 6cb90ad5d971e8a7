"""Commands replace their own results, keep the user's files, and never leave partial results."""

import errno
import json
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

import dgorl
from dgorl.cli import session
from dgorl.cli.main import main
from dgorl.io.output_files import MANIFEST, STAGING_PREFIX
from tests.support.bags.team import ROBOTS, odometry, ranges
from tests.support.commandline import INTERRUPTED, command, killed_afterward, wait_for
from tests.unit.logs.bags.test_files import write_file

QUICK = ("--ego", "r1", "--initial", "known", "--no-report")


def run(log: Path | str, *options: object) -> int:
    return main(["run", str(log), *QUICK, *map(str, options)])


def as_first_release(out: Path) -> None:
    (out / MANIFEST).unlink()
    summary = json.loads((out / "summary.json").read_text())
    (out / "summary.json").write_text(json.dumps(summary | {"versions": {"dgorl": "0.1.0"}}))


def contents(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def put(folder: Path, *names: str) -> dict[str, bytes]:
    """Create files that stand for the user's own, and return their contents by name."""
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(b"mine")
    return dict.fromkeys(names, b"mine")


@pytest.fixture
def workdir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.mark.parametrize(
    ("name", "file"),
    [
        *(("run", file) for file in ("summary.json", "report.html", "calibration.csv", "relative/r1/r2.csv")),
        *(("fleet", file) for file in ("live/team.yaml", "live/r1.key", "live/r2.journal", "final.json")),
        ("demo", "figures/trajectories.png"),
    ],
)
def test_a_users_file_in_the_way_is_refused_by_name(
    small: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str], name: str, file: str
) -> None:
    user_files = put(tmp_path, file, "figures/photo.png")
    assert main([name, *(["--log"] if name == "demo" else []), str(small), "-o", str(tmp_path)]) == 1
    assert f"{tmp_path / file}: the output would overwrite" in capsys.readouterr().err
    assert contents(tmp_path) == user_files


@pytest.mark.long
def test_a_second_run_replaces_only_the_first(small: Path, results: Path, tmp_path: Path) -> None:
    out = Path(shutil.copytree(results, tmp_path / "out"))
    user_files = put(out, "figures/photo.png", "figures/error_r2.png", "relative/r2/notes.csv", "live/rover.key")
    assert run(small, "-o", out) == 0
    after = contents(out)
    assert user_files.items() <= after.items()
    pairs = {f"relative/r1/{peer}.{end}" for peer in ("r2", "r3", "world") for end in ("csv", "tum", "truth.tum")}
    tables = {"summary.json", "events.csv", "formation.csv", "calibration.csv", "links.csv", "team_frame.csv"}
    assert after.keys() - user_files.keys() == {MANIFEST, *tables, *pairs}


def test_the_results_of_the_first_release_are_kept(small: Path, results: Path, tmp_path: Path) -> None:
    out = Path(shutil.copytree(results, tmp_path / "out"))
    as_first_release(out)
    before = contents(out)
    assert run(small, "-o", out) == 1
    assert contents(out) == before


def test_a_copy_without_the_manifest_is_kept(small: Path, results: Path, tmp_path: Path) -> None:
    out = Path(shutil.copytree(results, tmp_path / "out", ignore=shutil.ignore_patterns(".*")))
    with (out / "relative/r1/r2.csv").open("a") as file:
        file.write("my note\n")
    before = contents(out)
    assert run(small, "-o", out) == 1
    assert contents(out) == before


def test_a_full_disk_keeps_earlier_results(
    small: Path, results: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def fail(*_: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    out = Path(shutil.copytree(results, tmp_path / "out"))
    monkeypatch.setattr(session, "write_figures", fail)
    assert main(["run", str(small), "-o", str(out)]) == 1
    assert f"{out}: cannot write the output: No space left on device" in capsys.readouterr().err
    assert contents(out) == contents(results)


def test_too_many_result_tables_are_refused(workdir: Path, small: Path, capsys: pytest.CaptureFixture[str]) -> None:
    shutil.copytree(small, "log")
    (workdir / "log/team.yaml").write_text(f"robots: [{', '.join(f'r{k}' for k in range(1, 201))}]\n")
    assert main(["run", "log"]) == 1
    assert "40,000 result tables" in capsys.readouterr().err


@pytest.mark.long
def test_logs_with_the_same_name_get_separate_folders(small: Path, workdir: Path) -> None:
    for day in ("monday", "tuesday"):
        shutil.copytree(small, workdir / day / "lab")
    for log in ("monday/lab", "tuesday/lab", "monday/lab/../../tuesday/lab"):
        assert run(log) == 0
    logs = {path.parent.name: json.loads(path.read_text())["log"] for path in workdir.glob("out/*/summary.json")}
    assert {name: Path(log).resolve().parent.name for name, log in logs.items()} == {
        "lab": "monday",
        "lab-2": "tuesday",
    }


def test_the_default_folder_avoids_a_log_and_another_programs_summary(small: Path, workdir: Path) -> None:
    shutil.copytree(small, workdir / "out/lab")
    put(workdir, "out/lab-2/summary.json")
    before = contents(workdir)
    assert run("out/lab") == 0
    assert before.items() <= contents(workdir).items()
    assert (workdir / "out/lab-3/summary.json").exists()


def test_the_current_folder_can_be_the_log(small: Path, workdir: Path) -> None:
    shutil.copytree(small, workdir, dirs_exist_ok=True)
    assert run(".") == run(".") == 0
    assert [path.name for path in workdir.glob("out/*")] == [workdir.name]


@pytest.mark.parametrize("out", ["base", "another/../base/", "base/results/one", "link", "link/results", "another"])
@pytest.mark.parametrize("name", ["run", "demo", "fleet"])
def test_results_are_not_written_into_a_log(
    small: Path, workdir: Path, capsys: pytest.CaptureFixture[str], name: str, out: str
) -> None:
    shutil.copytree(small, workdir / "base")
    shutil.copytree(small, workdir / "another")
    (workdir / "link").symlink_to("base")
    before = contents(workdir)
    assert main([name, *(["--log"] if name == "demo" else []), "base", "--out", out]) == 1
    assert "results would mix with its files" in capsys.readouterr().err
    assert contents(workdir) == before


@pytest.fixture(scope="module")
def long_log(tmp_path_factory: pytest.TempPathFactory) -> Path:
    log = tmp_path_factory.mktemp("logs") / "long"
    assert main(["simulate", "--robots", "4", "--steps", "1000", "--sensors", "range", "-o", str(log)]) == 0
    return log


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "expected"),
    [
        (signal.SIGINT, (130, "interrupted\n")),
        (signal.SIGTERM, (-signal.SIGTERM, "")),
        (signal.SIGHUP, (-signal.SIGHUP, "")),
    ],
)
def test_a_signal_keeps_earlier_results(
    long_log: Path, results: Path, tmp_path: Path, number: signal.Signals, expected: tuple[int, str]
) -> None:
    out = Path(shutil.copytree(results, tmp_path / "out"))
    process = subprocess.Popen(
        command("run", long_log, "--out", out),
        env=INTERRUPTED,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=lambda: signal.signal(number, signal.SIG_DFL),  # nohup and background jobs ignore some signals.
    )
    with process, killed_afterward(process):
        wait_for(lambda: any(out.glob(f"{STAGING_PREFIX}*")))
        process.send_signal(number)
        _, errors = process.communicate(timeout=60)
    assert (process.returncode, errors) == expected
    assert contents(out) == contents(results)
    assert not any(out.glob(f"{STAGING_PREFIX}*"))


def test_heights_are_empty_for_a_peer_that_reports_none(workdir: Path) -> None:
    options = ("--robots", "3", "--drones", "1", "--steps", "4", "--area", "15", "--sensors", "range")
    assert main(["simulate", *options, "--out", "log"]) == 0
    assert run("log") == 0
    for peer, is_drone in (("r2", False), ("r3", True)):
        header, *rows = (workdir / f"out/log/relative/r1/{peer}.csv").read_text(encoding="utf-8").splitlines()
        polar = "distance,distance_sigma,bearing,bearing_sigma,stalled,ego_stalled"
        assert header.endswith(f",var_tangent_tt,z,z_sigma,vx,vy,omega,reason_code,jumps,measurement_age,{polar}")
        last = dict(zip(header.split(","), rows[-1].split(","), strict=True))
        z, sigma = last["z"], last["z_sigma"]
        true_z = dgorl.open("log").true_heights[peer][-1, 1]
        assert abs(float(z) - true_z) < 2 * float(sigma) < 3.0 if is_drone else (z, sigma) == ("", "")


def test_one_bag_per_robot_is_run_as_one_log(workdir: Path) -> None:
    messages = odometry() + ranges()
    bags = [write_file(workdir / f"{robot}.mcap", [m for m in messages if robot in m.topic]) for robot in ROBOTS]
    assert main(["run", *map(str, bags), "--no-report"]) == 0
    summary = json.loads((workdir / "out" / ROBOTS[0] / "summary.json").read_text())
    assert summary["robots"] == list(ROBOTS)
    assert summary["logs"] == list(map(str, bags))
