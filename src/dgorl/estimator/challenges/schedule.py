"""Decides whether a component is due for a challenge."""

from __future__ import annotations

from typing import NamedTuple

from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.times import CHECKPOINT_INTERVAL


class Signs(NamedTuple):
    """What is known about a component at one checkpoint."""

    has_world: bool = False
    is_given: bool = False
    """Whether the window holds the known poses of all robots, which would restore the same solution."""
    has_doubts: bool = False
    is_mismatch: bool = False
    has_suspects: bool = False
    is_obstructed: bool = False


class Challenged(NamedTuple):
    """When a component was last challenged, how long until the next time, and when its innovations last fitted (s)."""

    stamp: float
    wait: float
    fitted: float
    has_doubted: bool = False
    """Whether the tracker has had doubts since the last challenge."""


def plan_challenge(before: Challenged | None, signs: Signs, now: float) -> tuple[bool, Challenged]:
    """Return whether a challenge is due at ``now`` seconds, and the component's record if its solution stands."""
    longest = SEARCH.max_challenge_interval_s
    # Known poses need no early challenge, because no search has chosen them.
    first_wait = SEARCH.challenge_window_s if signs.has_world else CHECKPOINT_INTERVAL
    merged_at = now - CHECKPOINT_INTERVAL
    record = before or Challenged(merged_at, first_wait, merged_at, not signs.is_given)
    has_doubted = record.has_doubted or signs.has_doubts
    if signs.is_given:
        return False, Challenged(now, first_wait, now, has_doubted)
    fitted = record.fitted if signs.is_mismatch else now
    wait = 0.0 if signs.is_mismatch or signs.has_suspects else record.wait
    if signs.is_obstructed:
        wait = min(wait, SEARCH.obstructed_interval_s)
    if now - record.stamp < wait:
        return False, Challenged(record.stamp, record.wait, fitted, has_doubted)
    # The early challenges check the search, and the later ones check the tracker.
    is_early = wait < (SEARCH.challenge_window_s if signs.has_world else longest)
    return has_doubted or is_early, Challenged(now, min(2 * record.wait, longest), fitted)
