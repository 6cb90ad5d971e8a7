"""Notices that an agent lacks the CPU time for all of its updates, and names the settings that reduce its load."""

from __future__ import annotations

from collections import deque

from dgorl.live.team_file import TeamFile

JUDGED_UPDATES, LEAST_SKIPS = 20, 3
"""An agent is overloaded once this many of its latest updates followed a skipped one, and until none of them did.

A single gap is no overload, because a restart or a suspension causes one too.
"""
USEFUL_SUBSTEP_S, USEFUL_THINNING_S, USEFUL_PERIOD_S, USEFUL_NEIGHBORHOOD = 0.1, 0.25, 1.0, 6
"""The values that the advice suggests."""


class OverloadCheck:
    """Judges from the skipped updates whether an agent ``is_overloaded``."""

    def __init__(self) -> None:
        self.is_overloaded = False
        self._gaps: deque[bool] = deque(maxlen=JUDGED_UPDATES)

    def note_update(self, skipped: int) -> None:
        """Record an update before which ``skipped`` others were left out."""
        self._gaps.append(skipped > 0)
        self.is_overloaded = sum(self._gaps) >= (1 if self.is_overloaded else LEAST_SKIPS)


def suggest_relief(team: TeamFile, predict_rate: float) -> list[str]:
    """Return the settings that would reduce an agent's load and are not in use yet."""
    configuration = team.configuration
    estimated = len(team.robots)
    if configuration.neighbourhood != "all":
        estimated = min(estimated, configuration.neighbourhood)
    helps = {
        "a lower --predict-rate": predict_rate > 0,
        f"substep: {USEFUL_SUBSTEP_S:g}": team.substep < USEFUL_SUBSTEP_S,
        f"period: {USEFUL_PERIOD_S:g}": configuration.period < USEFUL_PERIOD_S,
        f"ranging: {{thinning: {USEFUL_THINNING_S:g}}}": configuration.ranging.thinning < USEFUL_THINNING_S,
        f"neighbourhood: {USEFUL_NEIGHBORHOOD}": estimated > USEFUL_NEIGHBORHOOD,
    }
    return [setting for setting, is_helpful in helps.items() if is_helpful]
