"""The share of blocked ranges. ``run``, ``demo``, ``fleet``, the doctor and the report all take it from here."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from dgorl.estimate import Edge, LinkState

MIN_RANGES = 20
"""Fewer ranges give no share."""
NOTABLE_SHARE = 0.05
"""Slightly blocked ranges pass as clear, so even this share shows that the site has obstacles."""
HARMFUL_SHARE = 1 / 3
"""From this share on, errors can reach meters and the ellipses are too small."""
SET_SITE_MAP = "set `site_map` to the occupancy map of the racks and walls if the team has fixes or anchors"


@dataclass(frozen=True)
class BlockedRanges:
    """The numbers of ranges that the estimator has ``judged``, and of those that it has left out as ``blocked``.

    It judges a range only while both ends are located. The ranges of tags and stale repeats are not counted.
    """

    blocked: int = 0
    judged: int = 0

    @classmethod
    def from_summary(cls, summary: Mapping[str, Any]) -> BlockedRanges:
        """Return the summary's entry ``blocked_ranges``."""
        return cls(**summary.get("blocked_ranges", {}))

    def __add__(self, other: BlockedRanges) -> BlockedRanges:
        return BlockedRanges(self.blocked + other.blocked, self.judged + other.judged)

    @property
    def share(self) -> float:
        """The blocked fraction of the judged ranges, or 0 if there are too few."""
        return self.blocked / self.judged if self.judged >= MIN_RANGES else 0.0

    @property
    def is_notable(self) -> bool:
        """Whether the share shows that the site has obstacles."""
        return self.share > NOTABLE_SHARE

    @property
    def is_harmful(self) -> bool:
        """Whether the share makes the covariances too small."""
        return self.share >= HARMFUL_SHARE

    def describe_share(self) -> str:
        """Return the share alone, as a sentence without its period."""
        return f"{100 * self.share:.0f} % of the ranges between located robots look blocked (NLOS)"

    def describe(self) -> str:
        """Return the counts and the share as a sentence without its period."""
        share = f" ({100 * self.share:.0f} %)" if self.share >= 0.01 else ""
        verb = "looks" if self.blocked == 1 else "look"
        return f"{self.blocked:,} of {self.judged:,} ranges between located robots{share} {verb} blocked (NLOS)"

    def advise(self, *, has_map: bool) -> str:
        """Return the risk and the remedy as one clause."""
        if has_map and not self.is_harmful:
            return "that is usual behind heavy walls; without any, check that the site map shows all racks and walls"
        risk = "errors can reach meters and the ellipses can be too small"
        if not self.is_harmful:
            risk = f"the true share can be several times as high, and if a third are blocked, {risk}"
        remedy = "check that the site map shows all racks and walls" if has_map else SET_SITE_MAP
        return f"{risk}; give the radios line of sight, or {remedy}"


def count_blocked(readings: Iterable[Edge], left_out: Iterable[tuple[float, str, str, LinkState]]) -> BlockedRanges:
    """Count the ranges among the ``readings`` and ``left_out`` of optimized graphs. A repeated one counts once."""
    used = {(edge.stamp, edge.a, edge.b) for edge in readings if edge.kind == "range"}
    blocked = {(stamp, a, b) for stamp, a, b, state in left_out if state is LinkState.NLOS}
    return BlockedRanges(len(blocked), len(used) + len(blocked))
