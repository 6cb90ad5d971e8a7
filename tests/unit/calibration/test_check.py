"""A replay tells whether fitted settings help."""

from dataclasses import replace

import pytest

from dgorl import Range, Scenario, simulate
from dgorl.replay import for_checks, replay
from dgorl.tools.calibration.check import ReplayCheck, Scores, Verdict, check_by_replay, describe_check
from dgorl.tools.evaluation.metrics import figures
from dgorl.tools.evaluation.records import collect


@pytest.mark.parametrize(
    ("after", "verdict", "conclusion"),
    [
        (Scores(0.71, 0.29, 0.86), Verdict.SAME, "no better"),
        (Scores(0.70, 0.20, 0.85), Verdict.BETTER, "improve"),
        (Scores(0.70, 0.30, 0.95), Verdict.BETTER, "improve"),
        (Scores(0.70, 0.47, 0.85), Verdict.WORSE, "worse"),
        (Scores(0.70, 0.30, 0.60), Verdict.WORSE, "worse"),
        (Scores(0.00, None, None), Verdict.WORSE, "accuracy could not be compared"),
        (Scores(0.30, 0.10, 0.85), Verdict.MIXED, "no better"),
    ],
)
def test_the_verdict_weighs_error_located_share_and_coverage(after: Scores, verdict: Verdict, conclusion: str) -> None:
    check = ReplayCheck("unknown", Scores(0.7, 0.3, 0.85), after)
    assert check.verdict is verdict
    assert conclusion in describe_check(check)[1]


@pytest.mark.long
def test_right_settings_are_better_and_wrong_ones_are_worse() -> None:
    log = simulate(Scenario(robots=2, area=12.0, route="warehouse", sensors=("range", "bearing"), steps=50))
    assert check_by_replay(log, {"ranging": {"offset": 3.0}}).verdict is Verdict.WORSE
    longer = (replace(m, range=m.range + 3.0) if isinstance(m, Range) else m for m in log.measurements)
    check = check_by_replay(replace(log, measurements=tuple(longer)), {"ranging": {"offset": -3.0}})
    assert (check.verdict, check.initial) == (Verdict.BETTER, "unknown")


def test_initial_poses_are_used_if_nothing_is_located_without_them() -> None:
    check = check_by_replay(simulate(Scenario(robots=2, steps=10)), {})
    assert (check.verdict, check.initial) == (Verdict.SAME, "known")
    assert check.before.tracked_fraction > 0


def test_a_replay_for_checks_scores_the_same_without_details() -> None:
    log = simulate(Scenario(robots=3, area=12.0, steps=30, sensors=("range",)))
    settings = log.settings()
    whole = collect(replay(log, settings), log.truth)
    light = collect(replay(log, for_checks(settings, settings.period)), log.truth, with_details=False)
    assert figures(whole.between_robots())["position_rmse_m"] is not None
    assert figures(light.between_robots()) == figures(whole.between_robots())
