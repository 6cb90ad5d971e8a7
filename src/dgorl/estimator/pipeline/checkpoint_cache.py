"""The cache of checkpoints.

The checkpoint at time g follows from the one at g − 5 s and from the measurements up to g. A checkpoint is thus a
pure function of the accepted measurements. A late measurement only invalidates the cache from its timestamp on.
"""

from dataclasses import replace
from math import ceil, inf, nextafter

from dgorl.estimator.pipeline.algorithm_3 import advance
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.saved.restoring import Restoration, restore_checkpoint
from dgorl.estimator.pipeline.steps.restrict import find_first_outdated
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import CHECKPOINT_INTERVAL, OLD_CHECKPOINT_INTERVAL
from dgorl.runtime.resources import OPTIMISATION, stage


class CheckpointCache:
    """Computes each checkpoint on demand, and discards it if its data changes.

    In a large team, the checkpoints cover only the neighborhood of ``ego``. If ``ego`` is None, they cover all robots.
    """

    def __init__(self, store: MeasurementStore, ego: str | None = None) -> None:
        self._store = store
        self._ego = ego
        self._checkpoints: dict[float, Checkpoint] = {}
        self._neighborhoods: dict[float, Checkpoint] = {}
        """Only the ``members`` of the old checkpoints that are not kept. They show whom late data can affect."""
        self._earliest = inf
        self.restoration: Restoration | None = None
        """The saved state that takes the place of all earlier checkpoints."""

    def invalidate(self, since: float) -> None:
        """Discard the cached optimization results that depend on data that changed at or after ``since`` seconds.

        In a large team, a result is kept if the new measurements concern only robots that it does not estimate.
        """
        if since == inf:
            return
        for checkpoint in self._checkpoints.values():
            checkpoint.runner(self._store.configuration).invalidate(since)
        if (
            self._ego is not None
            and self._store.view.exceeds_neighborhood
            and self._earliest <= since <= max(self._checkpoints, default=-inf)
        ):
            checkpoints = [checkpoint for _, checkpoint in sorted((self._neighborhoods | self._checkpoints).items())]
            since = find_first_outdated(checkpoints, self._store, self._ego, since)
        self._earliest = min(self._earliest, since)
        self._checkpoints = {g: checkpoint for g, checkpoint in self._checkpoints.items() if g < since}
        self._neighborhoods = {g: each for g, each in self._neighborhoods.items() if g < since}

    def forget(self, before: float) -> None:
        """Discard the checkpoints before this time in seconds, which later measurements must not need.

        Most other old ones go too, because a mixture is large. Very late data recomputes them from those that remain.
        """
        kept = {g: each for g, each in self._checkpoints.items() if g >= before}
        step = OLD_CHECKPOINT_INTERVAL
        recent = max(kept, default=-inf) - step
        self._checkpoints = {
            g: each for g, each in kept.items() if g >= recent or g % step == 0.0 or g - g % step not in kept
        }
        self._neighborhoods = {
            g: Checkpoint(g, members=each.members)
            for g, each in (self._neighborhoods | kept).items()
            if g >= before and g not in self._checkpoints and each.members is not None
        }
        self._earliest = max(self._earliest, before)
        if self._checkpoints and self.restoration is not None and self.restoration.stamp < before:
            self.restoration = None

    def checkpoint(self, g: float) -> Checkpoint:
        """Return the checkpoint at ``g`` seconds, computing it if needed."""
        while (checkpoint := self.towards(g)).stamp < g:
            continue
        return checkpoint

    def towards(self, g: float) -> Checkpoint:
        """Compute at most one missing checkpoint, and return the newest result at or before ``g`` seconds."""
        known = [stamp for stamp in self._checkpoints if stamp <= g]
        if known:
            checkpoint = self._checkpoints[max(known)]
        elif self.restoration is not None:
            return self._restore(self.restoration) if self.restoration.stamp <= g else Checkpoint(g)
        elif self._earliest == inf or g < self._earliest:
            return Checkpoint(g)
        else:
            checkpoint = Checkpoint((ceil(self._earliest / CHECKPOINT_INTERVAL) - 1) * CHECKPOINT_INTERVAL)
        if checkpoint.stamp < g:
            self._store.stay_until(checkpoint.stamp + CHECKPOINT_INTERVAL)
            quiet = self._quiet_until(checkpoint, g)
            with stage(OPTIMISATION):
                checkpoint = (
                    advance(checkpoint, self._store.view, self._ego)
                    if quiet is None
                    else replace(checkpoint, stamp=quiet)
                )
            self._checkpoints[checkpoint.stamp] = checkpoint
            for stamp, older in self._checkpoints.items():
                if stamp < checkpoint.stamp:
                    older.runner(self._store.configuration).free()
        return checkpoint

    def _restore(self, restoration: Restoration) -> Checkpoint:
        self._store.stay_until(restoration.stamp)
        checkpoint = self._checkpoints[restoration.stamp] = restore_checkpoint(restoration, self._store.view)
        return checkpoint

    def _quiet_until(self, checkpoint: Checkpoint, g: float) -> float | None:
        """Return the last multiple of 5 s, at most ``g``, up to which the estimate ``checkpoint`` cannot change.

        This lets the cache skip the optimizations within a long pause or a clock jump. Returns None if the next one
        must be run.
        """
        following = self._store.view.next_odometry(checkpoint.stamp)
        known = checkpoint.tracks or checkpoint.hypothesis_sets or checkpoint.alone or checkpoint.coasting
        if following < checkpoint.stamp + CHECKPOINT_INTERVAL or (known and self._store.configuration.window != "all"):
            return None
        # The checkpoint that covers an operator's pose must record that it has had no effect.
        fixes = (fix for own in self._store.view.fixes.values() for fix in own.between(checkpoint.stamp, g))
        poses = (nextafter(fix.stamp, -inf) for fix in fixes if fix.by_operator and fix.stamp > checkpoint.stamp)
        following = min([following, *poses])
        quiet = g if following >= g else following // CHECKPOINT_INTERVAL * CHECKPOINT_INTERVAL
        return quiet if quiet > checkpoint.stamp else None
