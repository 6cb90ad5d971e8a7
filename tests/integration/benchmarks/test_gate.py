"""The gate fails for a loss that many teams share, and passes for changes that chance explains."""

from dataclasses import replace
from math import nan

import numpy as np
import pytest
from benchmarks.gate import results
from benchmarks.gate.__main__ import main
from benchmarks.gate.comparison import compare, compare_recordings, most_changed, permutation_test, score_changes
from benchmarks.gate.recorded import RECORDED
from benchmarks.gate.results import Result
from benchmarks.gate.teams import FAMILIES, TEAMS, draw_round
from benchmarks.scoring import has_wrong_distance, log_losses, typical_error

from dgorl import Status
from tests.integration.benchmarks.test_population import pair_with

USUAL = Result(0.0, 0.3, 0.8, 0.9, 0.0, 0.0)
BEFORE = {f"{family}/{number}/known": USUAL for family in ("convoy", "tags") for number in range(30)}
TEAM = "tags/0/known"


def losses(after):
    return {(each.family, each.figure.field) for each in compare(BEFORE, BEFORE | after) if each.is_loss}


def changed(count, **values):
    return {f"tags/{number}/known": USUAL._replace(**values) for number in range(count)}


@pytest.mark.parametrize(
    ("field", "worse"),
    [
        ("score", 0.5),
        ("error_m", 0.4),
        ("located", 0.7),
        ("coverage", 0.8),
        ("misled_s", 3.0),
        ("wrong_distance_s", 3.0),
    ],
)
def test_a_loss_in_many_teams_is_significant_and_a_gain_is_not(field, worse):
    after = changed(15, **{field: worse})
    assert losses(after) == {("tags", field), ("all", field)}
    assert not any(each.is_loss for each in compare(BEFORE | after, BEFORE))


def test_a_few_teams_that_flip_are_no_loss():
    assert not losses(changed(3, error_m=5.0, located=0.1, coverage=0.2, misled_s=40.0))


def test_a_tiny_loss_in_every_team_does_not_matter():
    assert not losses(changed(30, error_m=0.301, located=0.799))


def test_coverage_beyond_95_percent_is_no_advantage():
    assert not any(each.is_loss for each in compare(changed(30, coverage=1.0), changed(30, coverage=0.95)))


def test_teams_that_are_never_located_count_as_a_loss_in_the_share_located():
    assert losses(changed(30, error_m=nan, located=0.0, coverage=nan)) == {("tags", "located"), ("all", "located")}


def test_the_permutation_test_gives_the_binomial_probability():
    assert permutation_test(np.array([1.0, 1.0, 1.0, -1.0, 0.0])) == pytest.approx(5 / 16, abs=0.015)


def test_teams_are_ranked_by_the_size_of_their_change():
    after = {"tags/1/known": USUAL._replace(error_m=0.33), "convoy/2/known": USUAL._replace(error_m=0.1)}
    assert most_changed(BEFORE, BEFORE | after) == ["convoy/2/known", "tags/1/known"]


def test_the_error_counts_from_the_initialization_whatever_the_status():
    status = Status.AMBIGUOUS, Status.TRACKED, Status.UNOBSERVABLE, Status.UNOBSERVABLE
    assert typical_error([replace(pair_with([9.0, 0.1, 2.0, 3.0]), status=status)]) == pytest.approx(2.0)


def test_a_distance_is_wrong_beyond_both_limits():
    polar = np.array([[1.4, 0.1, 0, 0], [1.6, 0.1, 0, 0], [4.0, 0.9, 0, 0], [nan] * 4])
    assert has_wrong_distance(replace(pair_with([0.0] * 4), polar=polar)).tolist() == [False, True, False, False]


def test_the_score_is_best_for_the_true_covariance():
    nees = np.random.default_rng(0).standard_normal((20_000, 2)) ** 2 @ np.ones(2)
    small, right, large = (log_losses(nees / factor, factor * np.eye(2)).mean() for factor in (0.25, 1.0, 4.0))
    assert right < min(small, large)


def test_the_change_of_the_score_comes_with_its_standard_error():
    changes = score_changes(BEFORE, BEFORE | changed(15, score=-1.0))
    assert changes["convoy"] == (0.0, 0.0)
    assert changes["tags"] == pytest.approx((-0.5, 0.5 / 29**0.5))


def test_further_rounds_have_the_same_families_and_other_seeds():
    first, second = draw_round(1), draw_round(2)
    assert draw_round(0) == list(TEAMS)
    assert [(team.family, team.initial) for team in first] == [(team.family, team.initial) for team in TEAMS]
    assert len({*TEAMS, *first, *second}) == 3 * len(TEAMS)


def test_further_rounds_never_replace_the_stored_results(capsys):
    with pytest.raises(SystemExit):
        main(["--rounds", "1", "--renew"])
    assert "--stored FILE" in capsys.readouterr().err


@pytest.mark.long
def test_a_placebo_changes_the_scores_of_new_teams_but_not_what_is_stored(tmp_path, capsys):
    teams = [team.name for team in draw_round(1) if team.family == "racks"][1:4:2]
    options = ["--rounds", "1", "--only", *teams, "--stored", str(tmp_path / "stored.csv"), "--jobs", "1"]
    assert main([*options, "--renew", "--placebo"]) == 0
    assert "present → placebo" in capsys.readouterr().out
    assert main(options) == 0
    assert "0 of 2 teams have changed" in capsys.readouterr().out


def test_one_real_team_that_loses_six_points_of_coverage_is_a_loss():
    name = next(iter(RECORDED)).name
    before = results.Result(0.0, 0.3, 0.9, 0.9, 0.0, 0.0)
    assert not list(compare_recordings({name: before}, {name: before._replace(coverage=0.88)}))
    (loss,) = compare_recordings({name: before}, {name: before._replace(coverage=0.84)})
    assert (loss.family, loss.figure.field) == (name, "coverage")


def test_every_team_has_a_stored_result():
    assert list(results.read(results.STORED)) == [team.name for team in (*TEAMS, *RECORDED)]
    assert {team.family for team in TEAMS} == set(FAMILIES)


@pytest.mark.long
def test_renewed_results_pass_and_the_exit_code_follows_the_verdict(tmp_path, monkeypatch, capsys):
    stored = tmp_path / "stored.csv"
    options = ["--only", TEAM, "--stored", str(stored), "--jobs", "1"]
    assert main([*options, "--renew"]) == 0
    assert main(options) == 0
    assert "0 of 1 teams have changed" in capsys.readouterr().out

    results.write(stored, {TEAM: results.read(stored)[TEAM]._replace(located=2.0)})
    monkeypatch.setattr("benchmarks.gate.comparison.LEVEL", 0.9)  # One team alone is never significant.
    assert main(options) == 1
    printed = capsys.readouterr().out
    assert TEAM in printed
    assert "Loss in all teams: located" in printed


@pytest.mark.parametrize(
    ("rows", "message"), [("", f"has no result of the team {TEAM}"), (f"{TEAM},0.3\n", "stored.csv:2: expected")]
)
def test_missing_or_damaged_results_are_reported(tmp_path, capsys, rows, message):
    (stored := tmp_path / "stored.csv").write_text(f"team,{','.join(Result._fields)}\n{rows}")
    assert main(["--only", TEAM, "--stored", str(stored)]) == 2
    assert message in capsys.readouterr().err
