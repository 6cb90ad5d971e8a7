"""Footnotes for figures, which list the peers that are not tracked at the end, with reasons and suggestions."""

from collections.abc import Mapping, Sequence
from textwrap import shorten
from typing import TYPE_CHECKING

from dgorl.estimate import PeerEstimate, ReasonCode, Status
from dgorl.measurements import WORLD
from dgorl.tools.plotting.style import GREY

if TYPE_CHECKING:
    from matplotlib.figure import Figure

LINE_HEIGHT_IN = 0.17
MAX_LINES = 8
"""The largest number of footnote lines. Any further lines are replaced by their count."""
CHARACTERS_PER_INCH = 16.5


def notes(ego: str, peers: Mapping[str, PeerEstimate]) -> list[str]:
    """Return one line for each group of untracked peers that have the same status, reason and suggestion."""
    groups: dict[tuple[str, str, str], list[str]] = {}
    for peer, estimate in sorted(peers.items()):
        if peer != WORLD and estimate.status is not Status.TRACKED and estimate.reason_code is not ReasonCode.TAG:
            groups.setdefault((estimate.status, estimate.reason, estimate.resolve_by), []).append(peer)
    lines = []
    for (status, reason, resolve_by), names in groups.items():
        cause = f": {reason}" if reason else ""
        advice = f" — suggestion: {resolve_by}" if resolve_by else ""
        lines.append(f"{ego} → {', '.join(names)} {status}{cause}{advice}")
    if len(lines) > MAX_LINES:
        lines[MAX_LINES - 1 :] = [f"… and {len(lines) - MAX_LINES + 1} more"]
    return lines


def height_of(lines: Sequence[str]) -> float:
    """Return the height in inches that the footnotes need."""
    return LINE_HEIGHT_IN * len(lines) + 0.1 if lines else 0.0


def write_notes(figure: Figure, lines: Sequence[str]) -> None:
    """Write the footnotes at the bottom of a figure."""
    width, height = figure.get_size_inches()
    for k, line in enumerate(reversed(lines)):
        text = shorten(line, int(CHARACTERS_PER_INCH * width), placeholder=" …")
        figure.text(0.12 / width, (0.09 + k * LINE_HEIGHT_IN) / height, text, fontsize=8, color=GREY, va="bottom")
