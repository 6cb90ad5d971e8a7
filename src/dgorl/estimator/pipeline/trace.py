"""A trace holds each link's innovations and the weights of all hypotheses. It costs nothing unless it is collected."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from math import inf
from typing import NamedTuple

from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.tracking.track import Run
from dgorl.sensing.kinds import KINDS

LINK_USES = ("clear", "blocked", "outlier", "unused")
"""How the tracker has most likely used a measurement, in the order of the core's ``LinkUse``."""
_OF_THE_WORLD = {-1: "fix", -2: "map_match"}


class Innovation(NamedTuple):
    """A measurement minus the best hypothesis's prediction, and the predicted σ, in the unit of its kind.

    That of a fix is its distance from the prediction. That of a map match is how far it has moved the position.
    """

    t: float
    robot: str
    peer: str
    kind: str
    innovation: float
    sigma: float
    state: str


class Weight(NamedTuple):
    """One hypothesis of the tracker or of the search. ``mode`` is the rank of the likeliest one with similar poses."""

    t: float
    stage: str
    robots: tuple[str, ...]
    rank: int
    mode: int
    weight: float


@dataclass
class Trace:
    """The rows of the checkpoints up to ``stamp`` seconds, each as it was first computed."""

    innovations: list[Innovation] = field(default_factory=list)
    weights: list[Weight] = field(default_factory=list)
    stamp: float = -inf

    def since(self, start: float) -> Trace:
        """Return the rows from a time in seconds on."""
        innovations = [row for row in self.innovations if row.t >= start]
        return Trace(innovations, [row for row in self.weights if row.t >= start], self.stamp)


_TRACE = ContextVar[Trace | None]("trace", default=None)


@contextmanager
def collect_trace(trace: Trace | None) -> Iterator[None]:
    """Add the checkpoints that are computed in this context to a trace, if there is one."""
    token = _TRACE.set(trace)
    try:
        yield
    finally:
        _TRACE.reset(token)


def extend_trace(checkpoint: Checkpoint, runs: Sequence[Run]) -> None:
    """Add a new checkpoint and the tracker's ``runs`` that led to it, if a trace is being collected."""
    trace = _TRACE.get()
    if trace is None or checkpoint.stamp <= trace.stamp:
        return
    trace.stamp = checkpoint.stamp
    trace.innovations += sorted(row for run in runs for row in _repeat(run))
    for run in runs:
        robots = tuple(key.robot for key in run.track.members)
        for rank, (share, mode) in enumerate(zip(*run.core.weights(), strict=True), 1):
            trace.weights.append(Weight(trace.stamp, "tracker", robots, rank, mode + 1, share))
    for each in checkpoint.hypothesis_sets:
        robots = tuple(sorted(key.robot for key in each.segments))
        for rank, hypothesis in enumerate(each.hypotheses, 1):
            trace.weights.append(Weight(trace.stamp, "search", robots, rank, rank, hypothesis.probability))


def _repeat(run: Run) -> Iterator[Innovation]:
    keys = run.track.members
    for stamp, source, a, b, innovation, sigma, use in run.track.core.trace(run.loaded, run.stamp):
        kind = _OF_THE_WORLD.get(source) or KINDS[source].name
        yield Innovation(stamp, keys[a].robot, keys[b].robot, kind, innovation, sigma, LINK_USES[use])
