"""End-to-end tests of `dgorl run`."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from dgorl.cli.main import main
from dgorl.configuration import supplied_settings
from tests.support.commandline import Dgorl, error_line, on_terminal

NAMES = {
    "log", "robots", "ticks", "initial", "measurements", "solver", "team", "egos", "process",
    "configuration", "versions",
}  # fmt: skip

NO_RANGES = "t,from,to,range,sigma\n"


def files(folder: Path) -> dict[str, bytes]:
    return {str(p.relative_to(folder)): p.read_bytes() for p in sorted(folder.rglob("*")) if p.is_file()}


def test_everything_is_written(results: Path) -> None:
    written = set(files(results)) - {".dgorl-files"}
    for ego in ("r1", "r2", "r3"):
        assert f"figures/error_{ego}.png" in written
        for peer in {"r1", "r2", "r3", "world"} - {ego}:
            assert {f"relative/{ego}/{peer}{end}" for end in (".csv", ".tum", ".truth.tum")} <= written
    assert {"summary.json", "events.csv", "formation.csv", "figures/trajectories.png"} <= written
    assert {"calibration.csv", "figures/calibration.png"} <= written
    assert {"report.html", "links.csv", "team_frame.csv"} <= written
    assert len(written) == 9 + 3 + 3 * 3 * 3


def test_table_and_summary_agree(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    done = dgorl("run", small, "--initial", "known", "--out", tmp_path, "--no-report")
    summary = json.loads((tmp_path / "summary.json").read_text(encoding="utf-8"))
    assert summary.keys() >= NAMES
    assert summary["ticks"] == 12
    assert summary["measurements"] == ["rssi", "range", "bearing"]
    for robot in ("r1", "r2", "r3"):
        row, world_row = [line for line in done.stdout.splitlines() if line.split()[:1] == [robot]]
        assert world_row.split()[1] == f"{summary['world']['robots'][robot]['position_rmse_m']:.2f}"
        assert f"{summary['egos'][robot]['position_rmse_m']:.2f}" in row
        assert set(summary["egos"][robot]["peers"]) == {"r1", "r2", "r3"} - {robot}
    for unit in ("[m]", "[°]", "[%]", "[ms]"):
        assert unit in done.stdout
    assert done.stderr == ""


def test_ranges_and_bearings_give_accurate_estimates(results: Path) -> None:
    team = json.loads((results / "summary.json").read_text(encoding="utf-8"))["team"]
    assert team["position_rmse_m"] < 2
    assert team["heading_rmse_deg"] < 5
    assert team["tracked_fraction"] > 0.6  # The bearing offsets are unknown in most of this log.
    assert team["coverage_95"] > 0.8


def test_the_supplied_settings_of_a_summary_repeat_its_run(dgorl, small, tmp_path):
    (tmp_path / "first.yaml").write_text("priors: {speed_scale: 0.05}")
    options = "run", small, "--initial", "known", "--no-report", "--json"
    summary = json.loads(dgorl(*options, "--config", tmp_path / "first.yaml", "--out", tmp_path / "first").stdout)
    assert summary["supplied_settings"]["priors"] == {"speed_scale": 0.05}
    (tmp_path / "again.yaml").write_text(yaml.safe_dump(summary["supplied_settings"]))
    assert dgorl(*options, "--config", tmp_path / "again.yaml", "--out", tmp_path / "again").returncode == 0
    assert files(tmp_path / "again/relative") == files(tmp_path / "first/relative")


def test_the_supplied_settings_keep_the_removal_of_an_entry(dgorl, small, tmp_path):
    log = shutil.copytree(small, tmp_path / "log")
    with (log / "team.yaml").open("a") as team:
        team.write("devices: {r1: {range_offset: 1.0}, r2: {range_offset: 0.1}}\n")
    (tmp_path / "settings.yaml").write_text("devices: {r1: null}")
    done = dgorl("run", log, "--no-report", "--json", "--config", tmp_path / "settings.yaml", "--out", tmp_path / "out")
    assert json.loads(done.stdout)["supplied_settings"]["devices"] == {"r1": None, "r2": {"range_offset": 0.1}}


def test_with_json_stdout_holds_only_the_summary(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    done = dgorl("run", small, "--out", tmp_path, "--json", "--no-report", "--ego", "r2", "--ego", "r3")
    summary = json.loads(done.stdout)
    assert summary == json.loads((tmp_path / "summary.json").read_text(encoding="utf-8"))
    assert list(summary["egos"]) == ["r2", "r3"]
    assert "position" in done.stderr
    assert not (tmp_path / "relative/r1").exists()


@pytest.mark.slow
def test_progress_is_shown_only_on_a_terminal(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    shown = on_terminal("run", small, "--out", tmp_path / "a", "--no-report")
    localized, writing, done = (shown.rindex(text) for text in ("12/12", "writing results …", "Results:"))
    assert localized < writing < done
    piped = dgorl("run", small, "--out", tmp_path / "b", "--no-report")
    assert piped.stderr == ""
    assert "writing" not in piped.stdout


def test_no_report_writes_the_same_tables_without_figures(
    dgorl: Dgorl, small: Path, results: Path, tmp_path: Path
) -> None:
    done = dgorl("run", small, "--initial", "known", "--no-report", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    out = tmp_path / "out/small"
    assert files(out / "relative") == files(results / "relative")
    assert not (out / "figures").exists()
    assert not (out / "report.html").exists()
    assert "\nInput: 36 odometry steps" in done.stdout
    assert done.stdout.splitlines()[-1].startswith("Results: ")


def test_the_unchanged_config_template_declares_nothing(
    small: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["config"]) == 0
    (tmp_path / "mine.yaml").write_text(capsys.readouterr().out, encoding="utf-8")
    sessions = []
    monkeypatch.setattr("dgorl.cli.commands.run.run_session", lambda session, **_: sessions.append(session))
    assert main(["run", str(small), "--config", str(tmp_path / "mine.yaml")]) == 0
    assert main(["run", str(small), "--solver", "native", "--period", "0.5"]) == 0
    from_log = supplied_settings(sessions[0].log.settings())
    assert supplied_settings(sessions[0].configuration()) == from_log
    assert supplied_settings(sessions[1].configuration()) == from_log | {"solver": "native", "period": 0.5}


@pytest.mark.long
def test_evo_reads_the_trajectories(results: Path) -> None:
    evo = Path(sys.executable).parent / "evo_traj"
    folder = results / "relative/r1"
    done = subprocess.run(
        [evo, "tum", folder / "r2.tum", "--ref", folder / "r2.truth.tum"],
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout.count("poses") == 2


def test_flags_override_the_file_which_overrides_the_log(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    log = tmp_path / "log"
    shutil.copytree(small, log)
    team = yaml.safe_load((log / "team.yaml").read_text(encoding="utf-8"))
    team["radio"] = {
        **team.get("radio", {}),
        "sigma_db": 3.0,
        "path_loss_exponent": 2.5,
        "rssi_at_1m_dbm": -41.0,
    }
    (log / "team.yaml").write_text(yaml.safe_dump(team), encoding="utf-8")
    settings = tmp_path / "mine.yaml"
    settings.write_text("window: 15\nperiod: 1.0\nradio: {sigma_db: 4.0}\n", encoding="utf-8")
    options = [
        "--config",
        settings,
        "--period",
        2,
        "--seed",
        7,
        "--candidates",
        3,
        "--out",
        tmp_path / "o",
        "--json",
        "--no-report",
    ]
    configuration = json.loads(dgorl("run", log, *options).stdout)["configuration"]
    assert configuration["radio"]["rssi_at_1m_dbm"] == -41.0
    assert configuration["radio"]["path_loss_exponent"] == 2.5
    assert configuration["radio"]["sigma_db"] == 4.0
    assert (configuration["window"], configuration["period"], configuration["seed"]) == (15.0, 2.0, 7)
    assert (configuration["history"], configuration["candidates"]) == (180.0, 3)


def test_initial_poses_are_unknown_by_default(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    """Peers that are not located after twelve steps are listed with a reason."""
    done = dgorl("run", small, "--measurements", "rssi", "--out", tmp_path, "--json", "--no-report")
    summary = json.loads(done.stdout)
    assert summary["initial"] == "unknown"
    assert not (tmp_path / "relative/r1/world.csv").exists()
    peer = summary["egos"]["r1"]["peers"]["r2"]
    assert peer["status"] not in ("position", "tracked")
    assert peer["reason"]
    assert "Not located at the end" in done.stderr
    assert "r1" in done.stderr
    assert "No ground truth" not in done.stderr


@pytest.mark.long
def test_measurements_long_after_the_last_odometry_cause_no_updates(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    """This happens when ranges have timestamps in milliseconds. No robot can be located without odometry."""
    log = tmp_path / "log"
    shutil.copytree(small, log)
    with (log / "ranges.csv").open("a", encoding="utf-8") as ranges:
        ranges.write("40000.0,r1,r2,3.0,0.1\n")
    done = dgorl("run", log, "--out", tmp_path / "out", "--json", "--no-report")
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["ticks"] < 400


def test_window_all(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    done = dgorl("run", small, "--window", "all", "--ego", "r1", "--out", tmp_path, "--json", "--no-report")
    assert json.loads(done.stdout)["configuration"]["window"] == "all"


def test_measurements_are_chosen(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    done = dgorl(
        "run", small, "--measurements", "bearing,rssi", "--ego", "r1", "--out", tmp_path, "--json", "--no-report"
    )
    assert json.loads(done.stdout)["measurements"] == ["rssi", "bearing"]


@pytest.mark.slow
def test_without_ground_truth_the_errors_are_null(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    log = tmp_path / "log"
    shutil.copytree(small, log)
    truth = tmp_path / "truth.csv"
    (log / "groundtruth.csv").rename(truth)
    unscored = dgorl("run", log, "--initial", "known", "--out", tmp_path / "o", "--json", "--ego", "r1")
    team = json.loads(unscored.stdout)["team"]
    assert (team["position_rmse_m"], team["coverage_95"]) == (None, None)
    assert team["tracked_fraction"] > 0
    assert "No ground truth" in unscored.stderr
    assert not list((tmp_path / "o").rglob("*.truth.tum"))
    assert (tmp_path / "o/figures/trajectories.png").exists()
    with truth.open("a", encoding="utf-8") as file:
        file.write("99.0,r1,nan,nan,nan\n")
    scored = dgorl("run", log, "--initial", "known", "--out", tmp_path / "o", "--json", "--no-report", "--truth", truth)
    assert json.loads(scored.stdout)["team"]["position_rmse_m"] is not None
    assert "Left out 1: " in scored.stderr


@pytest.mark.slow
def test_dead_reckoning_without_measurements(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    log = tmp_path / "log"
    shutil.copytree(small, log)
    for name in ("rssi", "bearings"):
        (log / f"{name}.csv").unlink()
    (log / "ranges.csv").write_text(NO_RANGES, encoding="utf-8")
    known = dgorl("run", log, "--out", tmp_path / "o", "--initial", "known", "--no-report")
    assert known.returncode == 0, known.stderr
    assert "dead reckoning from the initial poses" in known.stdout
    unknown = dgorl("run", log, "--out", tmp_path / "o", "--ego", "r1")
    assert unknown.returncode == 0, unknown.stderr
    assert "no peer can be located" in unknown.stdout


@pytest.mark.long
def test_one_robot(dgorl: Dgorl, tmp_path: Path) -> None:
    log = tmp_path / "log"
    log.mkdir()
    (log / "team.yaml").write_text("robots: [r1]\nstart: {r1: [0, 0, 0]}\n", encoding="utf-8")
    (log / "odometry.csv").write_text("t,robot,v,omega\n0,r1,0.5,0.1\n1,r1,0.5,0\n2,r1,0,0\n", encoding="utf-8")
    (log / "ranges.csv").write_text(NO_RANGES, encoding="utf-8")
    done = dgorl("run", log, "--out", tmp_path / "o")
    assert done.returncode == 0, done.stderr
    assert "r1 is alone" in done.stdout


def test_empty_log(dgorl: Dgorl, tmp_path: Path) -> None:
    log = tmp_path / "log"
    log.mkdir()
    (log / "team.yaml").write_text("robots: [r1, r2]\n", encoding="utf-8")
    (log / "odometry.csv").write_text("t,robot,v,omega\n", encoding="utf-8")
    (log / "ranges.csv").write_text(NO_RANGES, encoding="utf-8")
    assert str(log) in error_line(dgorl("run", log, "--out", tmp_path / "o"))
    assert not (tmp_path / "o").exists()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--candidates", "0"], "candidates must be at least 1"),
        (["--ego", "r9"], "r9"),
        (["--window", "7"], "command line: window must be a positive multiple of 5 s"),
        (["--window", "long"], "window must be seconds or all"),
        (["--history", "1"], "history must be at least 10 s"),
        (["--truth", "nowhere.csv"], "nowhere.csv"),
        (["--config", "nowhere.yaml"], "nowhere.yaml: cannot be read"),
    ],
)
def test_known_failures_are_one_line(
    dgorl: Dgorl, small: Path, tmp_path: Path, options: list[str], message: str
) -> None:
    assert message in error_line(dgorl("run", small, "--out", tmp_path / "o", *options))


def test_an_unknown_setting_suggests_the_closest_match(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    settings = tmp_path / "mine.yaml"
    settings.write_text("radio: {sigma_bd: 4.0}\n", encoding="utf-8")
    message = error_line(dgorl("run", small, "--config", settings))
    assert all(part in message for part in ("mine.yaml", "`radio.sigma_bd`", "did you mean `sigma_db`?"))


def test_selecting_a_missing_kind_of_measurement_fails(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    log = tmp_path / "log"
    shutil.copytree(small, log)
    (log / "ranges.csv").unlink()
    assert "range" in error_line(dgorl("run", log, "--measurements", "range"))


def test_an_output_path_that_is_a_file_is_refused(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    (tmp_path / "o").touch()
    assert f"{tmp_path / 'o'}: this is a file" in error_line(dgorl("run", small, "--out", tmp_path / "o"))
