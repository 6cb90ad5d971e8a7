"""The residual statistics of links."""

import csv
import json
from pathlib import Path

import numpy as np
import pytest

from dgorl import Configuration
from dgorl.cli.main import main
from dgorl.configuration import merge
from dgorl.estimate import Edge, LinkState
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Odometry, Range, Start
from dgorl.replay import replay
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.blocked_ranges import BlockedRanges, count_blocked
from dgorl.tools.evaluation.links import describe_left_out, describe_outlier_links, links
from dgorl.tools.evaluation.output import links_lines
from dgorl.tools.evaluation.records import collect


def edges(errors: np.ndarray, kind: str = "range", sigma: float = 0.1) -> list[Edge]:
    return [Edge("r1", "r2", kind, float(k), -e / sigma, 1.0, e) for k, e in enumerate(errors.tolist())]


def test_inliers_and_outliers_of_a_link_are_separated() -> None:
    rng = np.random.default_rng(0)
    errors = 0.05 + 0.1 * rng.normal(size=300)
    errors[::5] = 4.0 + 0.5 * rng.normal(size=60)
    # Duplicate measurements count once.
    (row,) = links([*edges(errors), *edges(errors)])
    assert (row["robot"], row["peer"], row["kind"], row["readings"]) == ("r1", "r2", "range", 300)
    assert row["unfit"] == pytest.approx(0.2, abs=0.01)
    assert row["unfit_error"] == pytest.approx(4.0, abs=0.3)
    assert row["error"] == pytest.approx(0.05, abs=0.03)
    assert row["sigma"] == pytest.approx(0.1, abs=0.02)
    (sentence,) = describe_outlier_links([row])
    assert sentence.startswith(
        "Residuals are known for 300 ranges between r1 and r2, and 20 % of those are outliers: 4."
    )
    assert sentence.endswith("m too long")


def test_sound_and_rarely_measured_links_are_not_reported() -> None:
    inliers = 0.1 * np.random.default_rng(1).normal(size=100)
    assert describe_outlier_links(links(edges(inliers))) == []
    assert describe_outlier_links(links(edges(np.full(10, 5.0)))) == []
    (row,) = links(edges(np.full(10, 5.0)))
    assert row["unfit"] == 1.0
    assert row["error"] is None


@pytest.mark.long
def test_link_statistics_match_the_simulated_errors() -> None:
    """NLOS makes 30 % of the ranges too long, so they are counted as such, or their reported error is positive."""
    log = simulate(Scenario(robots=3, area=25.0, steps=160, sensors=("range",), nlos=0.3, seed=3))
    configuration = merge(Configuration(), log.configuration, "the log")
    records = collect(replay(log, configuration, initial="known", egos=["r1"]), log.truth)
    rows = links(records.readings, records.left_out)
    assert len(rows) == 3
    # The tracker may leave out all of them, so that no outlier remains.
    for row in rows:
        assert row["nlos"] > 0.1 * row["readings"]
        assert not row["unfit"] or row["unfit_error"] > 0.5
        assert row["unfit"] < 0.4
        assert row["readings"] > 40


def test_the_outlier_sentence_says_what_was_counted() -> None:
    rows = links(edges(np.full(50, -3.0)), recorded={("range", "r1", "r2"): 1000})
    assert describe_outlier_links(rows) == [
        "Residuals are known for 50 of the 1,000 ranges between r1 and r2, and 100 % of those are outliers: "
        "3.0 m too short"
    ]


def test_ranges_that_were_left_out_are_counted_for_each_link() -> None:
    nlos = [(1.0, "r1", "r2", LinkState.NLOS), (2.0, "r2", "r1", LinkState.NLOS)]
    rows = links(edges(np.zeros(5)), [*nlos, *nlos, (1.0, "r3", "r1", LinkState.STALE)])
    assert list(links_lines(rows)) == [
        "robot,peer,kind,readings,unfit,unfit_error,error,sigma,nlos,stale,recorded",
        "r1,r2,range,5,0.0,,0.0,0.0,2,0,",
        "r1,r3,range,0,0.0,,,,0,1,",
    ]
    assert list(describe_left_out(rows, count_blocked(edges(np.zeros(5)), [*nlos, *nlos]))) == [
        "2 of 7 ranges between located robots look blocked (NLOS) and were left out: 2 between r1 and r2.",
        "The estimator left out 1 range as stale repeats of an earlier value: 1 between r1 and r3.",
    ]
    assert list(describe_left_out(links(edges(np.zeros(5))), BlockedRanges(0, 5))) == []


def test_the_blocked_share_counts_neither_other_sensors_nor_stale_ranges() -> None:
    used = [*edges(np.zeros(60)), *(Edge("r1", "r2", "rssi", float(k), 0.0, 1.0) for k in range(900))]
    left_out = [(100.0 + k, "r1", "r2", LinkState.NLOS if k < 40 else LinkState.STALE) for k in range(70)]
    ranges = count_blocked(used, left_out)
    assert ranges.describe() == "40 of 100 ranges between located robots (40 %) look blocked (NLOS)"
    assert ranges.describe_share() == "40 % of the ranges between located robots look blocked (NLOS)"


def test_a_run_reports_an_nlos_burst(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Twenty ranges in a row are 1.5 m too long."""
    stamps = np.arange(1, 161) / 10
    distances = 4.0 + 0.05 * np.random.default_rng(2).normal(size=160) + 1.5 * ((stamps > 6) & (stamps <= 8))
    ranges = [Range("r2", "r1", t, d) for t, d in zip(stamps.tolist(), distances.tolist(), strict=True)]
    odometry = [Odometry(robot, k / 2, (k + 1) / 2, 0.2, 0.0) for robot in ("r1", "r2") for k in range(32)]
    starts = {"r1": Start(0.0, (0.0, 0.0, 0.0)), "r2": Start(0.0, (4.0, 0.0, 0.0))}
    log = Log(Path("lab"), ("r1", "r2"), in_order([*odometry, *ranges]), starts=starts)
    monkeypatch.setattr("dgorl.cli.commands.run.read", lambda *_: log)
    assert main(["run", "lab", "--initial", "known", "--no-report", "-o", str(tmp_path)]) == 0
    (row,) = csv.DictReader((tmp_path / "links.csv").read_text().splitlines())
    assert (row["nlos"], row["stale"], row["recorded"]) == ("20", "0", "160")
    judged = int(row["readings"]) + 20
    assert f"20 of {judged} ranges between located robots ({2000 / judged:.0f} %)" in capsys.readouterr().out
    assert json.loads((tmp_path / "summary.json").read_text())["blocked_ranges"] == {"blocked": 20, "judged": judged}
