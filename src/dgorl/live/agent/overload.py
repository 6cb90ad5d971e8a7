"""Notices that an agent lacks the CPU time for all of its updates, and names the settings that reduce its load."""

from __future__ import annotations

from collections import deque
from math import inf

from dgorl.live.team_file import TeamFile

JUDGED_UPDATES, LEAST_SKIPS = 20, 3
"""An agent is overloaded once this many of its latest updates followed a skipped one, and until none of them did.

A single gap is no overload, because a restart or a suspension causes one too.
"""
MOST_CALM_UPDATES = 320
"""Thinning may be all that has stopped the gaps. An overload that returns within this many updates therefore needs
twice as many updates without a gap to end, up to this number.
"""
USEFUL_SUBSTEP_S, USEFUL_THINNING_S, USEFUL_PERIOD_S, USEFUL_NEIGHBORHOOD = 0.1, 0.25, 1.0, 6
"""The values that the advice suggests."""


class OverloadCheck:
    """Judges from the skipped updates whether an agent ``is_overloaded``."""

    def __init__(self) -> None:
        self.is_overloaded = False
        self._gaps: deque[bool] = deque(maxlen=JUDGED_UPDATES)
        self._calm_updates = 0
        self._needed_calm_updates = JUDGED_UPDATES
        self._updates_since_overload = inf

    def note_update(self, skipped: int) -> None:
        """Record an update before which ``skipped`` others were left out."""
        self._gaps.append(skipped > 0)
        self._calm_updates = 0 if skipped else self._calm_updates + 1
        self._updates_since_overload += 1
        if self.is_overloaded:
            self.is_overloaded = self._calm_updates < self._needed_calm_updates
            self._updates_since_overload = 0
        elif sum(self._gaps) >= LEAST_SKIPS:
            self.is_overloaded = True
            has_returned = self._updates_since_overload <= MOST_CALM_UPDATES
            doubled = min(2 * self._needed_calm_updates, MOST_CALM_UPDATES)
            self._needed_calm_updates = doubled if has_returned else JUDGED_UPDATES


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
