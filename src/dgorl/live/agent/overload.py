"""Notices that an agent lacks CPU time, limits the work of its updates, and names the settings that reduce its load.

An overloaded agent still sends and records all measurements, and a replay of its journal leaves out the same ones.
"""

from collections import deque
from collections.abc import Iterable
from math import ceil, inf

from dgorl.configuration import Configuration
from dgorl.estimator.times import CHECKPOINT_INTERVAL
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

    def note_update(self, skipped: int, *, is_behind: bool = False) -> None:
        """Record an update before which ``skipped`` others were left out.

        ``is_behind`` says that the update leaves a backlog, which is an overload at once.
        """
        self._gaps.append(skipped > 0)
        self._calm_updates = 0 if skipped or is_behind else self._calm_updates + 1
        self._updates_since_overload += 1
        if self.is_overloaded:
            self.is_overloaded = self._calm_updates < self._needed_calm_updates
            self._updates_since_overload = 0
        elif is_behind or sum(self._gaps) >= LEAST_SKIPS:
            self.is_overloaded = True
            has_returned = self._updates_since_overload <= MOST_CALM_UPDATES
            doubled = min(2 * self._needed_calm_updates, MOST_CALM_UPDATES)
            self._needed_calm_updates = doubled if has_returned else JUDGED_UPDATES


class Backlog:
    """The periods whose measurements the robot has bundled, but whose updates may not have been made yet.

    An update must first compute every checkpoint since the previous one. If each update of a slow estimator went to the
    present, each pause would therefore be a multiple of the one before. Periods and updates are given by their indices.
    """

    def __init__(self, configuration: Configuration) -> None:
        self._longest_step = ceil(CHECKPOINT_INTERVAL / configuration.period)
        self._ends: deque[int] = deque(maxlen=ceil(configuration.history / configuration.period))

    def add(self, ends: Iterable[int]) -> None:
        """Record the periods with which the robot's newest bundles end."""
        self._ends.extend(ends)

    def limit_step(self, previous: int, wanted: int) -> int:
        """Return the update that follows ``previous`` on the way to ``wanted``, about one checkpoint later at most.

        An update needs a bundle that ends with it. One step thus passes a suspension, in which no bundles were made.
        """
        while self._ends and self._ends[0] <= previous:
            self._ends.popleft()
        within_reach = [end for end in self._ends if end <= previous + self._longest_step]
        if not within_reach:
            return wanted
        return min(within_reach[-1], wanted)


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
