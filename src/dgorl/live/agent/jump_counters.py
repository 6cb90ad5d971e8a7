"""Continues the published counters ``jumps`` from one estimator to the next."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from dgorl.estimate import Estimate
from dgorl.runtime.deferred import changed

TEAM_FRAME = ""
"""The key of the team pose's counter. No peer can have this name."""


class JumpCounters:
    """Raises the counters of a new estimator above all that were published, because it locates everything anew.

    ``highest`` holds the highest counter that was published with a pose, for each peer and for ``TEAM_FRAME``.
    """

    def __init__(self, highest: Mapping[str, int]) -> None:
        self.highest = dict(highest)
        self.restart()

    def restart(self) -> None:
        """Note that the following estimates come from a new estimator, which counts from zero."""
        self._offsets = {name: count + 1 for name, count in self.highest.items()}

    def count_frame_jump(self) -> None:
        """Count a jump of the team frame that the estimator cannot see."""
        self._offsets[TEAM_FRAME] = self._offsets.get(TEAM_FRAME, 0) + 1

    def apply(self, estimate: Estimate) -> Estimate:
        """Return the estimate with the counters to publish."""
        peers = dict(estimate.peers)
        for name, peer in estimate.peers.items():
            if name in self._offsets:
                peers[name] = changed(peer, jumps=peer.jumps + self._offsets[name])
            if peer.pose is not None:
                self._note(name, peers[name].jumps)
        if (own := estimate.team_pose) is not None:
            own = replace(own, jumps=own.jumps + self._offsets.get(TEAM_FRAME, 0))
            self._note(TEAM_FRAME, own.jumps)
        return changed(estimate, peers=peers, team_pose=own) if self._offsets else estimate

    def _note(self, name: str, count: int) -> None:
        self.highest[name] = max(count, self.highest.get(name, 0))
