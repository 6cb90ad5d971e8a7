"""Replays a log with an estimator that is restarted from its saved state halfway."""

from collections import deque
from collections.abc import Iterator

import numpy as np

from dgorl import Log
from dgorl.localizer import Team
from dgorl.measurements import known_at
from dgorl.replay import Tick, known_starts

HISTORY_S = 20.0
"""An estimator uses a saved state only if its team is older than its history."""


def replay_with_restart(log: Log, initial: str, period_s: float) -> Iterator[Tick]:
    """Yield the updates after the restart. As a live agent does, the new estimator gets the recent data again."""
    configuration = log.settings({"history": HISTORY_S})
    stamps = np.arange(period_s, known_at(log.measurements[-1]), period_s)
    before, after = (each.tolist() for each in np.array_split(stamps, 2))
    team = Team(configuration)
    waiting = deque([*(known_starts(log) if initial == "known" else ()), *log.measurements])

    def update(now: float) -> Tick:
        while waiting and known_at(waiting[0]) <= now:
            team.add(waiting.popleft())
        state = team.update(now)
        estimates = {ego: team.view(ego, state, now) for ego in log.robots}
        return Tick(now, estimates, dict.fromkeys(log.robots, 0.0))

    for now in before:
        update(now)
    saved = team.save()
    assert saved is not None
    team = Team(configuration)
    team.restore(saved, after[0])
    waiting = deque(m for m in log.measurements if known_at(m) > after[0] - HISTORY_S)
    yield from map(update, after)
