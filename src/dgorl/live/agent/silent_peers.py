"""The entries for the robots of the team file of which the estimator knows nothing."""

from collections.abc import Container

from dgorl.estimate import NO_DATA, ReasonCode, Status
from dgorl.live.telemetry.report import Peer
from dgorl.protocol.bundles.keys import Roster

_SILENT = Peer(
    pose=None,
    covariance=None,
    status=Status.ISOLATED,
    probability=0.0,
    age=None,
    reason=NO_DATA,
    resolve_by="start its agent, or come into its range",
    reason_code=ReasonCode.NO_DATA,
)


def find_silent_peers(roster: Roster, ego: str, known: Container[str]) -> dict[str, Peer]:
    """Return an ``isolated`` peer for each other robot of the team that is not ``known``."""
    return {name: _SILENT for name in roster.robots if name != ego and name not in known and roster.is_robot(name)}
