"""Replays a log without and with its fitted settings, to tell the user whether they help."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from itertools import islice
from math import ceil, floor
from typing import Any

from dgorl.configuration import Configuration
from dgorl.logs.log import Log
from dgorl.measurements import known_at
from dgorl.replay import for_checks, replay
from dgorl.tools.evaluation.metrics import figures
from dgorl.tools.evaluation.records import collect

LONGEST_REPLAY_S = 600.0
"""Only this much of a log is replayed. Settings matter most at first, before the online calibration has converged."""
SCORED_UPDATES = 120
"""Errors last for seconds, so more updates than these hardly change a score."""
RMSE_RATIO, SHARE_STEP = 1.1, 0.05
"""Smaller changes of the RMSE and of a share count as none, because replays of similar settings differ that much."""
ENOUGH_COVERAGE = 0.95


class Verdict(StrEnum):
    """How the fitted settings compare with the log's own. ``mixed`` means that one score gains and another loses."""

    BETTER = "better"
    SAME = "same"
    MIXED = "mixed"
    WORSE = "worse"


@dataclass(frozen=True)
class Scores:
    """The team's scores in one replay, named as in summary.json. Errors are None without located ground truth."""

    tracked_fraction: float
    position_rmse_m: float | None
    coverage_95: float | None


@dataclass(frozen=True)
class ReplayCheck:
    """The scores with the log's own settings and with the fitted ones, from ``known`` or ``unknown`` initial poses."""

    initial: str
    before: Scores
    after: Scores

    @property
    def verdict(self) -> Verdict:
        """Whether any score gains or loses noticeably."""
        gains, loses = _gains(self.before, self.after), _gains(self.after, self.before)
        return (Verdict.MIXED if loses else Verdict.BETTER) if gains else (Verdict.WORSE if loses else Verdict.SAME)


def check_by_replay(log: Log, fitted: Mapping[str, Any]) -> ReplayCheck:
    """Replay the log as ``dgorl run`` does, without and with the ``fitted`` settings. Raises DgorlError.

    The initial poses are used only if the team is not located without them, as with RSSI alone.
    """
    configurations = log.settings(), log.settings(fitted)
    initial, (before, after) = "unknown", (_score(log, each, "unknown") for each in configurations)
    if (
        not (before.tracked_fraction or after.tracked_fraction)
        and set(log.robots) <= log.starts.keys()
        and not log.live
    ):
        initial, (before, after) = "known", (_score(log, each, "known") for each in configurations)
    return ReplayCheck(initial, before, after)


def describe_check(check: ReplayCheck) -> tuple[str, str]:
    """Return a sentence with the scores, and one with the conclusion."""
    before, after = check.before, check.after
    changes = [
        f"the share of located peers from {100 * before.tracked_fraction:.0f} to {100 * after.tracked_fraction:.0f} %"
    ]
    if before.position_rmse_m is not None and after.position_rmse_m is not None:
        changes.append(f"the RMSE from {before.position_rmse_m:.2f} to {after.position_rmse_m:.2f} m")
    if before.coverage_95 is not None and after.coverage_95 is not None:
        changes.append(
            f"the share inside the 95 % ellipse from {100 * before.coverage_95:.0f} to {100 * after.coverage_95:.0f} %"
        )
    conclusion = {
        Verdict.BETTER: "The settings improve the result on this log. Confirm that on another one.",
        Verdict.SAME: "The result is no better than without these settings.",
        Verdict.MIXED: "Warning: the result is no better overall. Try the settings on another log first.",
        Verdict.WORSE: "Warning: the result is worse with these settings. Do not use them for logs like this one.",
    }[check.verdict]
    if len(changes) == 1 and check.verdict is Verdict.SAME:
        conclusion = (
            "Without ground truth of located peers, a replay cannot show whether the settings reduce the error."
        )
    elif len(changes) == 1:
        conclusion += " The accuracy could not be compared, which needs ground truth of located peers."
    return f"In a replay from {check.initial} initial poses, the settings change {', '.join(changes)}.", conclusion


def _score(log: Log, configuration: Configuration, initial: str) -> Scores:
    if log.live is None:  # A journal has its own update times.
        configuration = for_checks(configuration, _choose_period(log, configuration.period))
    ticks = islice(replay(log, configuration, initial=initial), ceil(LONGEST_REPLAY_S / configuration.period))
    found: Mapping[str, Any] = figures(collect(ticks, log.truth, with_details=False).between_robots())
    return Scores(found["tracked_fraction"] or 0.0, found["position_rmse_m"], found["coverage_95"])


def _choose_period(log: Log, period: float) -> float:
    """Return a multiple of the ``period`` in seconds that gives enough updates. No update depends on another."""
    duration = min(known_at(log.measurements[-1]) - known_at(log.measurements[0]), LONGEST_REPLAY_S)
    return period * max(floor(duration / (SCORED_UPDATES * period)), 1)


def _gains(old: Scores, new: Scores) -> bool:
    """Return whether any score is noticeably better in ``new``."""
    if new.tracked_fraction > old.tracked_fraction + SHARE_STEP:
        return True
    if old.position_rmse_m is None or new.position_rmse_m is None:
        return False
    is_more_honest = min(new.coverage_95 or 0.0, ENOUGH_COVERAGE) > (old.coverage_95 or 0.0) + SHARE_STEP
    return is_more_honest or RMSE_RATIO * new.position_rmse_m < old.position_rmse_m
