"""Computes an affine map from each robot's clock to the team's common time, valid for 5 s.

Each set of maps, called a clock checkpoint, follows from the previous one and from the pairwise clock fits. A map for
team times g to g + 5 starts where the previous map ended and ends on the new estimate, so team time never jumps. If the
reference clock is out of reach, the clock that has been synchronized longest continues its time.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from math import floor, hypot, inf, sqrt
from types import MappingProxyType
from typing import NamedTuple

import numpy as np

from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.live.clocks.lines import WANDER, Line, Pair, fit
from dgorl.measurements import LARGEST, ClockKey

LAG = 10.0
"""A clock conversion uses only messages that are this many seconds old, so late ones rarely force a recomputation."""

ENTRY_LAG = 2.0
"""The shorter lag in seconds that applies to a new clock, so that it is synchronized quickly."""

MEMORY = 120.0
"""Samples older than this many seconds are ignored."""

ENTRY_SIGMA = 0.06
"""A clock is used once its standard deviation is below this many seconds. At 0.5 m/s, this is 3 cm."""

SLEW_RATES = (0.5, 2.0)
"""The lowest and highest rate of a clock relative to team time while its error is corrected gradually.

A larger correction is treated as a clock step.
"""

Pairs = Mapping[ClockKey, Mapping[ClockKey, Pair]]
"""The samples of each pair of clocks, stored under both orders of the two keys."""


PairFit = tuple[tuple[ClockKey, ClockKey], Line]
"""Two clocks (a, b), and the fit of b against a."""


class ClockMap(NamedTuple):
    """The linear conversion between one robot's clock and team time from g to g + 5 s.

    The clock reads ``begin`` at team time g and ``end`` at g + 5 s. ``drift`` is the estimated ratio of team time to
    own time, minus 1. ``sigma`` and ``sigma_drift`` are the standard deviations of ``end`` and ``drift``. The clock was
    first synchronized at team time ``entered``, when it read ``shown``. ``since`` is its first time after a step, if it
    had one.
    """

    begin: float
    end: float
    drift: float
    sigma: float
    sigma_drift: float
    entered: float
    shown: float
    since: float = -inf

    def team(self, g: float, local: float) -> float:
        """Convert the clock's own time to team time. ``g`` is the team time at which this conversion begins."""
        return local + (g - self.begin) + (CHECKPOINT_INTERVAL / (self.end - self.begin) - 1.0) * (local - self.begin)

    def local(self, g: float, team: float) -> float:
        """Convert a team time to the clock's own time.

        This conversion begins at ``g``, and is extrapolated after 5 s.
        """
        if team > g + CHECKPOINT_INTERVAL:
            return self.end + (team - g - CHECKPOINT_INTERVAL) / (1.0 + self.drift)
        return self.begin + (team - g) * ((self.end - self.begin) / CHECKPOINT_INTERVAL)


class ClockPrediction(NamedTuple):
    """The initial guess for a clock's next 5 s of conversion to team time. At their end, it should read ``at``.

    Messages up to team time ``cut`` will be used. ``known`` says whether the clock was already synchronized.
    """

    at: float
    drift: float
    sigma: float
    sigma_drift: float
    cut: float
    known: bool

    def local(self, until: float) -> float:
        """Return the predicted time on this clock ``until`` seconds of team time before it reads ``at``."""
        return self.at - until / (1.0 + self.drift)

    @property
    def latest(self) -> float:
        """The latest timestamp on this clock that a message may have if it is to be used for the conversion."""
        return self.local(CHECKPOINT_INTERVAL + ENTRY_LAG)


@dataclass(frozen=True)
class ClockCheckpoint:
    """The conversions of all synchronized clocks to team time, for the 5 s from ``stamp``.

    ``predictions`` holds their initial guesses, also for the clocks that could not be synchronized.
    """

    stamp: float
    maps: Mapping[ClockKey, ClockMap]
    predictions: Mapping[ClockKey, ClockPrediction] = field(default_factory=lambda: MappingProxyType({}))

    def depends_on(self, stamps: Iterable[tuple[ClockKey, float]]) -> bool:
        """Return whether a message with these (clock, timestamp) pairs could have changed these conversions."""
        both = [(seen, stamp) for key, stamp in stamps if (seen := self.predictions.get(key)) is not None]
        end = self.stamp + CHECKPOINT_INTERVAL
        if len(both) == 2 and all(seen.known for seen, _ in both):
            cut = max(seen.cut for seen, _ in both)
            return any(stamp <= seen.local(end - cut) for seen, stamp in both)
        return any(stamp <= seen.latest for seen, stamp in both)

    def precedes(self, stamps: Iterable[tuple[ClockKey, float]], g: float) -> bool:
        """Return whether a message with these (clock, timestamp) pairs was exchanged before team time ``g``."""
        times = [clock_map.team(self.stamp, t) for key, t in stamps if (clock_map := self.maps.get(key)) is not None]
        return any(time < g for time in times)


def next_checkpoint(checkpoint: ClockCheckpoint, pairs: Pairs, until: float) -> ClockCheckpoint | None:
    """Return the clock conversions of the next 5 s interval with messages, or None if it begins after ``until``."""
    earliest = inf
    for key, clock_map in checkpoint.maps.items():
        low = clock_map.local(checkpoint.stamp, checkpoint.stamp - LAG - MEMORY)
        for other, pair in pairs.get(key, {}).items():
            if earliest < checkpoint.stamp:
                break
            if key < other or other not in checkpoint.maps:
                earliest = min(earliest, clock_map.team(checkpoint.stamp, pair.next(low, 0 if key < other else 1)))
    if until < checkpoint.stamp + CHECKPOINT_INTERVAL or earliest == inf:
        return None
    g = max(
        floor(min(earliest, until) / CHECKPOINT_INTERVAL) * CHECKPOINT_INTERVAL, checkpoint.stamp + CHECKPOINT_INTERVAL
    )
    return _advance(checkpoint, pairs, g) if g <= until else None


def _advance(checkpoint: ClockCheckpoint, pairs: Pairs, g: float) -> ClockCheckpoint:
    guesses = {key: _predict(clock_map, checkpoint.stamp, g) for key, clock_map in checkpoint.maps.items()}
    _reach(guesses, pairs, g)
    lines: dict[tuple[ClockKey, ClockKey], Line] = {}
    for a in sorted(guesses):
        for b in sorted(other for other in pairs.get(a, {}) if a < other and other in guesses):
            line = _line(pairs[a][b], guesses[a], guesses[b], g)
            if line is not None:
                lines[a, b] = line
    clock_map = {}
    for component in _components(guesses, lines):
        clock_map.update(_solve(component, guesses, lines, checkpoint, g))
    return ClockCheckpoint(g, clock_map, guesses)


def _predict(clock_map: ClockMap, before: float, g: float) -> ClockPrediction:
    ahead = g - before
    sigma = clock_map.sigma + ahead * clock_map.sigma_drift  # Errors of successive checkpoints are correlated.
    cut = max(g - LAG, clock_map.entered - ENTRY_LAG)
    return ClockPrediction(
        clock_map.local(before, g + CHECKPOINT_INTERVAL), clock_map.drift, sigma, clock_map.sigma_drift, cut, True
    )


def _reach(guesses: dict[ClockKey, ClockPrediction], pairs: Pairs, g: float) -> None:
    """Add to ``guesses`` a rough time for each new clock that has exchanged messages both ways with a known one.

    The link may pass through other new clocks.
    """
    waiting = sorted(guesses)
    for key in waiting:
        late = guesses[key].latest
        early = late - MEMORY
        for other in sorted(pairs.get(key, {})):
            if other in guesses:
                continue
            pair, axis = pairs[key][other], 0 if key < other else 1
            points = [[p for p in some if early < p[axis] <= late] for some in (pair.there, pair.back)]
            if all(points):
                newest = max((p[axis], p[1 - axis]) for some in points for p in some)
                guesses[other] = ClockPrediction(
                    newest[1] + guesses[key].at - newest[0], 0.0, inf, inf, g - ENTRY_LAG, False
                )
                waiting.append(other)


def _line(pair: Pair, a: ClockPrediction, b: ClockPrediction, g: float) -> Line | None:
    cut = g + CHECKPOINT_INTERVAL - max(a.cut, b.cut)
    there, back = pair.between(a.local(cut + MEMORY), a.local(cut), b.local(cut))
    return fit(there, back, a.at, b.at)


def _components(keys: Iterable[ClockKey], links: Iterable[tuple[ClockKey, ClockKey]]) -> list[list[ClockKey]]:
    """Return the connected components of a graph in sorted order."""
    component = {key: [key] for key in keys}
    for a, b in links:
        if component[a] is not component[b]:
            component[a].extend(component[b])
            for key in component[b]:
                component[key] = component[a]
    return sorted({id(some): sorted(some) for some in component.values()}.values())


def _solve(
    component: list[ClockKey],
    guesses: Mapping[ClockKey, ClockPrediction],
    lines: Mapping[tuple[ClockKey, ClockKey], Line],
    checkpoint: ClockCheckpoint,
    g: float,
) -> dict[ClockKey, ClockMap]:
    """Return the conversions to team time of clocks that exchange messages, by least squares over their pairwise fits.

    The clock that was synchronized first is held fixed.
    """
    members = [key for key in component if key in checkpoint.maps]
    if not members:
        return {}
    # The fits constrain only differences between clocks, so one clock must be held fixed.
    pinned = min(members, key=lambda key: (checkpoint.maps[key].entered, key))
    others = {key: 2 * k for k, key in enumerate(key for key in component if key != pinned)}
    own = [((a, b), line) for (a, b), line in lines.items() if a in guesses and a in component and b in component]
    solution, covariance = _least_squares(others, pinned, guesses[pinned].drift, own)
    found = {pinned: _extrapolate(guesses[pinned], checkpoint, pinned, g)}
    for key, k in others.items():
        error, drift = float(solution[k]), float(solution[k + 1])
        sigma = hypot(sqrt(covariance[k, k]), guesses[pinned].sigma)
        guess = guesses[key]
        if key not in checkpoint.maps:
            if sigma < ENTRY_SIGMA:
                end = guess.at - error / (1.0 + drift)
                begin = end - CHECKPOINT_INTERVAL / (1.0 + drift)
                found[key] = ClockMap(begin, end, drift, sigma, sqrt(covariance[k + 1, k + 1]), g, begin)
        elif sigma > guess.sigma and abs(error) <= 3.0 * (sigma + guess.sigma):  # The prediction is better.
            found[key] = _extrapolate(guess, checkpoint, key, g)
        else:
            end = guess.at - error / (1.0 + drift)
            found[key] = _slew(
                checkpoint, key, g, end, drift, sigma, sqrt(covariance[k + 1, k + 1]), _since(key, own, guesses)
            )
    return found


def _least_squares(
    others: Mapping[ClockKey, int],
    pinned: ClockKey,
    pinned_drift: float,
    lines: Iterable[PairFit],
) -> tuple[np.ndarray, np.ndarray]:
    """Return the offset error and drift of the n free clocks, with shape (2n,), and their covariance.

    A fit b = a + o + r·a between clocks with errors θ and drifts ρ gives the equations θ_a − θ_b = o (1 + ρ_b) and ρ_a
    − (1 + r) ρ_b = r.
    """
    size = 2 * len(others)
    information, vector = np.zeros((size, size)), np.zeros(size)
    for (a, b), line in lines:
        jacobian, target = np.zeros((2, size)), np.array([line.offset, line.drift])
        for key, block in (
            (a, np.eye(2)),
            (b, -np.array([[1.0, line.offset], [0.0, 1.0 + line.drift]])),
        ):
            # The pinned clock has no error, and its drift is known: it moves to the right-hand side.
            if key == pinned:
                target -= block[:, 1] * pinned_drift
            else:
                jacobian[:, others[key] : others[key] + 2] = block
        oo, od, dd = line.covariance
        weight = np.linalg.inv(np.array([[oo, od], [od, dd]]))
        information += jacobian.T @ weight @ jacobian
        vector += jacobian.T @ weight @ target
    covariance = np.linalg.inv(information) if size else information
    return covariance @ vector, covariance


def _since(
    key: ClockKey, lines: Iterable[tuple[tuple[ClockKey, ClockKey], Line]], seen: Mapping[ClockKey, ClockPrediction]
) -> float:
    """Return a clock's first time after it last jumped, or minus infinity if the pairwise clock fits show no jump."""
    stamps = [-inf]
    for (a, b), line in lines:
        if key == a:
            stamps.append(seen[a].at + line.since)
        elif key == b and line.since > -inf:
            stamps.append(seen[b].at + line.offset + (1.0 + line.drift) * line.since)
    return max(stamps)


def _extrapolate(guess: ClockPrediction, checkpoint: ClockCheckpoint, key: ClockKey, g: float) -> ClockMap:
    sigma_drift = guess.sigma_drift if checkpoint.maps[key].entered == -inf else hypot(guess.sigma_drift, WANDER)
    return _slew(checkpoint, key, g, guess.at, guess.drift, guess.sigma, sigma_drift)


def _slew(
    checkpoint: ClockCheckpoint,
    key: ClockKey,
    g: float,
    end: float,
    drift: float,
    sigma: float,
    sigma_drift: float,
    since: float = -inf,
) -> ClockMap:
    """Return a clock's conversion for g to g + 5 s that starts where its previous one ended and reaches ``end``.

    If that would need too fast or slow a rate, the clock has stepped, and the conversion starts afresh.
    """
    before = checkpoint.maps[key]
    begin = before.local(checkpoint.stamp, g)
    if SLEW_RATES[0] * CHECKPOINT_INTERVAL <= end - begin <= SLEW_RATES[1] * CHECKPOINT_INTERVAL:
        return ClockMap(begin, end, drift, sigma, sigma_drift, before.entered, before.shown)
    begin = end - CHECKPOINT_INTERVAL / (1.0 + drift)
    return ClockMap(begin, end, drift, sigma, sigma_drift, before.entered, before.shown, max(since, -LARGEST))
