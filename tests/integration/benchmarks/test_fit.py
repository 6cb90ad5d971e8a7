"""The program that fits the tracker's statistics, and the score that it minimizes."""

from dataclasses import replace

import numpy as np
import pytest
from benchmarks import fit, tracker_alone

from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.logs.writer import write_folder
from tests.support.teams import simulated


@pytest.fixture(scope="module")
def folders(tmp_path_factory):
    root, found = tmp_path_factory.mktemp("platforms"), []
    for kind in ("differential", "omnidirectional"):
        found.append(root / kind / "1")
        found[-1].parent.mkdir()
        write_folder(simulated(robots=2, sensors=("range",), odometry_type=kind, area=8.0, steps=30), found[-1])
    return found


def test_the_surface_finds_the_minimum_among_teams_with_very_different_losses():
    platforms, best = ["a", "a", "a", "b"], np.array([0.8, -0.5, 0.0])
    teams, steps = fit.draw_runs(platforms, 600, len(best), seed=0)
    noise = np.random.default_rng(0).normal(0.0, 0.02, len(teams))
    losses = 5.0 * teams + 0.5 * ((steps - best) ** 2).sum(axis=1) + noise
    assert np.mean(teams == 3) == 0.5
    assert fit.find_best_steps(teams, steps, losses) == pytest.approx(best, abs=0.05)


def test_every_value_that_is_fitted_by_default_exists_and_moves():
    moved = fit.moved(fit.FITTED, np.ones(len(fit.FITTED)))
    for name in fit.FITTED:
        assert fit.value_of(moved, name) == pytest.approx(fit.STEP * fit.value_of(STATISTICS, name))


def test_the_score_punishes_poses_that_are_confidently_wrong(folders):
    case = tracker_alone.load(folders[0])
    shifted = replace(case, truth=case.truth + np.array([8.0, 8.0, 0.0]))
    right, wrong = (tracker_alone.score(each, STATISTICS) for each in (case, shifted))
    assert (right.misled_s, right.coverage > 0.9, right.median_error_m < 0.5) == (0.0, True, True)
    assert wrong.misled_s > 0.0
    assert wrong.loss > right.loss + 5.0


def test_the_program_reports_the_values_and_each_platform(folders, capsys):
    fit.main([*map(str, folders), "--values", "slow_range_error_m", "--runs", "8", "--jobs", "1"])
    first_cells = [line.split("|")[1].strip() for line in capsys.readouterr().out.splitlines() if "| " in line]
    assert first_cells == [
        *("Value", "slow_range_error_m"),
        *("Left out", "differential", "omnidirectional", "Mean of the platforms"),
    ]


@pytest.mark.parametrize(
    ("count", "options", "message"),
    [
        (2, ("--values", "odometry_models"), "no positive number"),
        (2, ("--runs", "3"), "at least"),
        (1, (), "two or more"),
    ],
)
def test_the_program_refuses_what_it_cannot_fit(folders, capsys, count, options, message):
    with pytest.raises(SystemExit):
        fit.main([*map(str, folders[:count]), *options])
    assert message in capsys.readouterr().err
