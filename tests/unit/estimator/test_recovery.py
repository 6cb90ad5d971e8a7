"""An internal error costs the poses of the affected robots for a while, but never ends a run."""

import json
import sys
from pathlib import Path

import pytest

from dgorl import Localizer, ReasonCode, Scenario, Status, localize, simulate
from dgorl.cli.main import main
from dgorl.errors import MissingExtraError
from dgorl.estimator import recovery
from dgorl.estimator.tracking.track import Track
from dgorl.logs.writer import write_folder
from dgorl.replay import known_starts


@pytest.fixture
def failing(monkeypatch):
    """Return a localizer whose tracker fails between 12 s and 16 s."""
    run = Track.run

    def fail(track, store, links, now):
        return 1 / 0 if 12.0 <= now <= 16.0 else run(track, store, links, now)

    monkeypatch.setattr(Track, "run", fail)
    log = simulate(Scenario(robots=3, area=10.0, steps=100, sensors=("range",), odometry_noise=0.3, seed=1))
    localizer = Localizer("r1", log.settings({}))
    for measurement in (*known_starts(log), *log.measurements):
        localizer.add(measurement)
    return localizer


def test_an_internal_error_is_reported_and_logged_once_and_the_team_recovers(failing, monkeypatch, caplog):
    monkeypatch.delenv(recovery.STRICT)
    monkeypatch.setattr(recovery, "_logged", set())
    assert failing.update(11.0)["r2"].status is Status.TRACKED
    for now in (12.5, 14.0):
        estimate = failing.update(now)
        assert (estimate["r2"].pose, estimate["r2"].reason_code) == (None, ReasonCode.INTERNAL_ERROR)
        assert estimate.team_frame_status == failing.predict(now + 0.1).team_frame_status == "internal_error"
    assert failing.update(50.0)["r2"].status is Status.TRACKED
    assert failing.update(50.0).team_frame_status != "internal_error"
    assert [record.exc_info[0] for record in caplog.records] == [ZeroDivisionError]


@pytest.mark.long
@pytest.mark.usefixtures("failing")
def test_a_run_counts_its_internal_errors_and_blames_no_tag(tmp_path, monkeypatch, capsys):
    monkeypatch.delenv(recovery.STRICT)
    monkeypatch.chdir(tmp_path)
    write_folder(simulate(Scenario(robots=3, area=10.0, steps=28, sensors=("range",), people=1, seed=1)), Path("log"))
    assert main(["run", "log", "--initial", "known", "--no-report", "--out", "out"]) == 0
    assert json.loads(Path("out/summary.json").read_text())["internal_errors"] == 5
    assert "`internal_error` of the estimator has cost poses in 5 updates" in " ".join(capsys.readouterr().out.split())
    assert Path("out/relative/r1/p1.csv").read_text().count(",internal_error,") == 5


def test_tests_and_benchmarks_still_fail(failing):
    with pytest.raises(ZeroDivisionError):
        failing.update(12.5)


def test_a_missing_solver_is_no_internal_error(monkeypatch):
    monkeypatch.delenv(recovery.STRICT)
    monkeypatch.setitem(sys.modules, "gtsam", None)
    with pytest.raises(MissingExtraError, match="gtsam"):
        list(localize(simulate(Scenario(robots=2, steps=4)), {"solver": "gtsam"}, initial="known"))
