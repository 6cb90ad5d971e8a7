"""Writes the claims table as claims.md and claims.json."""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any

from dgorl.research.comparison.experiment.claims import Claim
from dgorl.research.comparison.experiment.results import write_text

HEAD = ("claim", "paper", "measured", "interval", "trials", "ratio", "target", "met", "note", "command")
PAPER_HEAD = (*HEAD[:4], "reproduced")
INTRODUCTION = """\
# The paper's claims, measured

The experiment has {trials} trials, with seeds from {seed}. In each trial, five robots drive random walks at 0.5 m/s in
a 60 m square for {steps} steps of 0.5 s. They measure RSSI up to 40 m, with a path-loss exponent of 3 and 2 dB of
noise, or ranges where a row says so. Trials with unknown initial poses are {longer} times as long. This command
produced every row:

    {command}

RMSE is pooled over robots, peers and the steps from {first} on. With unknown initial poses, only located peers count.
Estimates are not aligned with the ground truth, and intervals are 95 % bootstrap intervals over trials, unless a row
says otherwise. The targets are this project's own. CPU times were measured on this machine: {machine}.
"""


def write_claims(claims: Sequence[Claim], setting: Mapping[str, Any], folder: Path) -> dict[str, Any]:
    """Write claims.md and claims.json, and return the contents of the latter. ``setting`` describes the experiment."""
    found = {"setting": dict(setting), "claims": [asdict(claim) for claim in claims]}
    write_text(json.dumps(found, indent=2, ensure_ascii=False, allow_nan=False) + "\n", folder / "claims.json")
    write_text(markdown(claims, setting), folder / "claims.md")
    return found


def markdown(claims: Sequence[Claim], setting: Mapping[str, Any]) -> str:
    """Return the text of claims.md."""
    judged = [claim for claim in claims if claim.met is not None]
    missed = [claim.claim for claim in judged if not claim.met]
    verdict = f"{len(judged) - len(missed)} of {len(judged)} targets are met."
    if missed:
        verdict += "\nNot met:\n\n" + "\n".join(f"- {name}" for name in missed)
    of_paper = "## The paper's claims", _table(PAPER_HEAD, paper_rows(claims)), judge_paper(claims)
    of_project = "## This project's targets, and all measurements", _table(HEAD, map(cells, claims)), verdict
    return "\n\n".join([INTRODUCTION.format(**setting).rstrip(), *of_paper, *of_project]) + "\n"


def _table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "\n".join("| " + " | ".join(row) + " |" for row in (head, ("---",) * len(head), *rows))


def paper_rows(claims: Sequence[Claim]) -> list[tuple[str, ...]]:
    """Return the cells of ``PAPER_HEAD`` for each figure that the paper reports."""
    words = {None: "–", True: "yes", False: "**no**"}
    return [(*cells(claim)[:4], words[claim.reproduced]) for claim in claims if claim.paper != "–"]


def judge_paper(claims: Sequence[Claim]) -> str:
    """Return the sentence that counts the comparisons in which DGORL reaches the paper's figure."""
    verdicts = [claim.reproduced for claim in claims if claim.reproduced is not None]
    return f"DGORL reaches the paper's figure in {sum(verdicts)} of {len(verdicts)} comparisons."


def cells(claim: Claim) -> tuple[str, ...]:
    """Return the formatted cells of one row of claims.md."""
    spread = "–"
    if claim.low is not None and claim.high is not None:
        spread = f"{number(claim.low)} to {number(claim.high)}"
        spread += "" if claim.spread == Claim.spread else f" ({claim.spread})"
    share = "–" if claim.ratio is None else number(claim.ratio)
    if claim.against and claim.ratio is not None:
        share += f" of {claim.against}"
    met = {None: "–", True: "met", False: "**not met**"}[claim.met]
    ours = "–" if claim.value is None else f"{number(claim.value)} {claim.unit}".strip()
    return (claim.claim, claim.paper, ours, spread, str(claim.trials or "–"), share, claim.asked or "–", met,
            claim.note or "–", f"`{claim.command}`" if claim.command else "–")  # fmt: skip


def number(value: float) -> str:
    """Format a number with about three significant digits."""
    size = abs(value)
    decimals = 0 if size >= 100 else 1 if size >= 10 else 2 if size >= 1 else 3
    return f"{value:.{decimals}f}"
