"""``make results`` scores estimates correctly and rewrites only the sections that it measures."""

import os
import re
from math import inf
from pathlib import Path

import numpy as np
import pytest
from benchmarks import faults, results, summary, wrong_frames
from benchmarks.processes import open_pool
from benchmarks.scoring import score
from benchmarks.tables import median_with_interval, read_table, table

from dgorl import DgorlError, Scenario, Status, simulate
from dgorl.logs.writer import write_folder
from dgorl.tools.evaluation.records import PairRecord

PAGES = results.PAGE, results.PAPER_PAGE, results.FURTHER_PAGE, results.JOBS_PAGE


@pytest.fixture
def pair() -> PairRecord:
    """A peer without a pose, then 0.3 m off, 4 m off, without a pose, and 0.1 m off. Its true position is (0, 0)."""
    pose = np.outer([np.nan, 0.3, 4.0, np.nan, 0.1], [1.0, 0.0, 0.0])
    status = tuple(Status.TRACKED if np.isfinite(x) else Status.ISOLATED for x in pose[:, 0])
    covariance, zeros, texts = np.tile(0.04 * np.eye(3), (5, 1, 1)), np.zeros(5), ("",) * 5
    return PairRecord(
        "r1", "r2", np.arange(5.0), pose, covariance, status, zeros, zeros, texts, texts, np.zeros((5, 3))
    )


@pytest.fixture
def page(tmp_path: Path) -> Path:
    (tmp_path / "results.md").write_text("".join(each.read_text() for each in PAGES))
    return tmp_path / "results.md"


def test_workers_are_children_so_that_a_section_counts_their_cpu_time() -> None:
    with open_pool(1) as pool:
        assert pool.submit(os.getppid).result() == os.getpid()


def test_each_section_stands_once_on_its_own_page() -> None:
    marked = [(name, page) for page in PAGES for name in re.findall(r"begin generated: (\w+)", page.read_text())]
    assert sorted(marked) == [(name, results.page_of(name)) for name in sorted(results.SECTIONS)]


def test_the_table_of_the_readme_is_up_to_date() -> None:
    assert results.read_section(results.README, "summary") == results.summarize_results()


def test_each_row_of_the_readme_links_to_its_table() -> None:
    parts = {
        text.partition("\n")[0].lower().replace(" ", "-"): text for text in results.PAGE.read_text().split("\n## ")
    }
    for row in summary.ROWS:
        assert f"begin generated: {row.section} " in parts[row.anchor]


def test_the_readme_gets_plain_figures_from_unknown_poses() -> None:
    header = ("Platforms", "Teams", "Median RMSE (m)", "Located (%)", "Teams misled")
    text = table(
        header, [(row.label, "16", "1.45 (0.99 to 1.80) / 1.20", "64.8 / 76", "4 / 6") for row in summary.ROWS]
    )
    assert summary.summarize(lambda _: text).endswith("| 1.45 m | 65 % | 4 of 16 |")


def test_a_missing_row_names_the_section_to_measure() -> None:
    with pytest.raises(DgorlError, match="--only whole_teams"):
        summary.summarize(lambda _: "")


def test_the_runs_of_a_whole_team_are_pooled(page: Path, tmp_path: Path) -> None:
    log = simulate(Scenario(robots=2, steps=6, area=20.0, sensors=("range",)))
    for name in ("tiers/run1", "upf/run1", "upf/run2"):
        write_folder(log, tmp_path / "teams" / name)
    results.main(["--page", str(page), "--only", "whole_teams", "--tracks", str(tmp_path)])
    rows = read_table(results.read_section(page, "whole_teams"))
    assert list(rows) == ["TIERS", "UPF", "UPF, `run1`", "UPF, `run2`"]
    assert rows["UPF"]["Teams misled"] == "0 of 2"


def test_scores_match_their_definitions(pair: PairRecord) -> None:
    result = score([pair])
    assert result.rmse_m == pytest.approx(np.sqrt(16.1 / 3))
    assert (result.located, result.wrong, result.coverage) == pytest.approx((3 / 5, 1 / 3, 2 / 3))
    assert result.all_rmse_m == pytest.approx(np.sqrt(32.1 / 4))
    assert score([pair], since=4.0).cells() == ["0.10", "100.0", "0.0", "100.0", "0.10"]


def test_a_median_ignores_missing_values_and_its_interval_ignores_one_outlier() -> None:
    assert median_with_interval([np.nan]) == "–"
    assert median_with_interval([np.nan, 2.0]) == "2.00"
    assert median_with_interval([90.0, *[1.0] * 10, *[3.0] * 9]) == "2.00 (1.00 to 3.00)"


def test_reaction_times_count_from_the_onset(pair: PairRecord) -> None:
    assert faults.reaction_times(pair, 1.5) == (1.5, 2.5)
    assert faults.reaction_times(pair, 3.5) == (inf, inf)


def test_only_the_measured_section_is_rewritten(page: Path, tmp_path: Path) -> None:
    before = page.read_text()
    write_folder(simulate(Scenario(robots=2, steps=12, area=20.0, sensors=("range",))), tmp_path / "murp16")
    results.main(["--page", str(page), "--only", "recordings", "--data", str(tmp_path)])
    after = page.read_text()
    begin, end = "<!-- begin generated: recordings -->", "<!-- end generated: recordings -->"
    assert (after.split(begin)[0], after.split(end)[1]) == (before.split(begin)[0], before.split(end)[1])
    section = after.split(begin)[1].split(end)[0]
    assert "| MURP 16 | UWB | unknown |" in section
    assert "not measured: ble, labyrinth" in section
    assert str(tmp_path) not in section


def test_a_folder_without_recordings_leaves_the_page_unchanged(page: Path, tmp_path: Path) -> None:
    before = page.read_text()
    for section, message in (("recordings", "contains none of"), ("real", "make data"), ("whole_teams", "make data")):
        with pytest.raises(SystemExit, match=message):
            results.main(["--page", str(page), "--data", str(tmp_path), "--tracks", str(tmp_path), "--only", section])
    assert page.read_text() == before


@pytest.mark.slow
@pytest.mark.parametrize(
    "section", ["teams", "situations", "buildings", "paper", "claims", "faults", "hazards", "tags"]
)
def test_a_short_run_writes_the_section(page: Path, section: str) -> None:
    results.main(["--page", str(page), "--only", section, "--seeds", "1", "--seconds", "6"])
    assert f"--only {section} --seeds 1 --seconds 6" in page.read_text()


@pytest.mark.slow
def test_each_interface_has_a_load(page: Path) -> None:
    results.main(["--page", str(page), "--only", "interfaces", "--seconds", "6"])
    rows = read_table(results.read_section(page, "interfaces"))
    assert list(rows) == ["3", "8", "20"]
    assert all(float(cell) > 0.0 for row in rows.values() for cell in row.values())


@pytest.mark.slow
def test_a_short_drive_gives_a_row_for_each_setup(page: Path, tmp_path: Path) -> None:
    results.main(
        ["--page", str(page), "--only", "steering", "--seeds", "1", "--seconds", "15", "--data", str(tmp_path)]
    )
    rows = read_table(results.read_section(page, "steering"))
    assert [row["Contacts per km"] for row in rows.values()] == ["0.0"] * 4


@pytest.mark.slow
@pytest.mark.parametrize("section", ["fixes", "day"])
def test_a_short_shift_gives_world_poses(page: Path, section: str) -> None:
    results.main(["--page", str(page), "--only", section, "--seeds", "1", "--seconds", "60"])
    first_row = page.read_text().split(f"<!-- begin generated: {section} -->")[1].strip().splitlines()[2]
    assert float(first_row.split("|")[2]) > 50.0


def test_the_time_until_a_stop_is_that_of_the_stopped_teams() -> None:
    teams = [wrong_frames.Outcome(True, 40.0, 0.1), wrong_frames.Outcome(True, inf, 0.9)]
    assert wrong_frames.summarize(teams) == ["2 of 2", "1 of 2", "40.0", "50"]
    assert wrong_frames.summarize([wrong_frames.Outcome(False, inf, 1.0)]) == ["0 of 1", "0 of 1", "–", "100"]


@pytest.mark.slow
def test_a_short_run_stops_teams_with_a_large_shift_but_none_with_right_fixes(page: Path) -> None:
    results.main(["--page", str(page), "--only", "wrong_frames", "--seeds", "3", "--seconds", "60"])
    rows = read_table(results.read_section(page, "wrong_frames"))
    assert rows["0.0"]["Teams stopped"] == "0 of 3"
    assert rows["3.0"]["Teams stopped"] != "0 of 3"
    assert float(rows["3.0"]["Usable (%)"]) < float(rows["0.0"]["Usable (%)"])


@pytest.mark.long
def test_a_short_run_compares_both_ways_to_optimize(page: Path, tmp_path: Path) -> None:
    arguments = ["--only", "every_update", "--seeds", "1", "--seconds", "6", "--data", str(tmp_path)]
    results.main(["--page", str(page), *arguments])
    assert "| Simulated: warehouse, UWB | – / – | 0.0 / 0.0 |" in page.read_text()
