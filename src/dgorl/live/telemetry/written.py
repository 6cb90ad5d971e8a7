"""Reads an ``Estimate`` from its written form, which is that of an agent's lines and of ``Estimate.to_dict``."""

from collections.abc import Mapping
from functools import partial
from typing import Any, Literal

import msgspec
import numpy as np

from dgorl.drive_permit import Permit
from dgorl.errors import DgorlError
from dgorl.estimate import (
    ClockState,
    Estimate,
    FreshData,
    Maneuver,
    OptimizedGraph,
    PeerEstimate,
    TeamCalibration,
    TeamFormation,
    TeamFrameStatus,
    WorldVerdict,
)
from dgorl.live.telemetry.report import Fresh, Move, OwnPose, Peer, Sensors, Verdict, estimates_of
from dgorl.measurements import WORLD
from dgorl.runtime.deferred import changed
from dgorl.sensing.faults import SensorFault


class _Clock(msgspec.Struct, frozen=True):
    offset: float
    drift: float
    sigma: float
    epoch: int = 0


class _Written(msgspec.Struct, frozen=True):
    """The keys that make up an estimate. A prediction lacks some of them."""

    robot: str
    stamp: float
    peers: dict[str, Peer]
    type: Literal["estimate", "prediction"] | None = None
    frame: str | msgspec.UnsetType = msgspec.UNSET
    rejected: dict[str, int] = {}
    clocks: dict[str, _Clock] = {}
    formation: TeamFormation | None = None
    calibration: Sensors | None = None
    twist: tuple[float, float, float] = (0.0, 0.0, 0.0)
    maneuvers: dict[str, Move] = {}
    team_pose: OwnPose | None = None
    team_frame_status: TeamFrameStatus | None = None
    stalled: bool = False
    faults: tuple[SensorFault, ...] = ()
    world_position: Peer | None = None
    world_verdict: Verdict | None = None
    fresh: dict[str, Fresh] | None = None
    permit: Permit | msgspec.UnsetType | None = msgspec.UNSET
    delay: float = 0.0
    lateness: float = 0.0
    clock_behind: float = 0.0


OLDER_AGENT = "the agent is older than 0.13.0, so its lines lack what the guard needs; upgrade it"

_decoder = msgspec.json.Decoder(_Written)


def read_estimate(line: str | bytes | Mapping[str, Any]) -> Estimate:
    """Return the estimate in an agent's estimate or prediction line, or in the result of ``Estimate.to_dict``.

    Its ``age`` is that at which the agent wrote it, and its ``graph`` has no edges. Raises DgorlError for other input.
    """
    return _to_estimate(_decode(line))


def read_line_at(line: bytes, now: float) -> Estimate:
    """Return the estimate in a line, with its age at ``now`` seconds on the system clock."""
    written = _decode(line)
    estimate = _to_estimate(written)
    return changed(estimate, age=max(estimate.age, now - written.clock_behind - written.stamp))


def _decode(line: str | bytes | Mapping[str, Any]) -> _Written:
    try:
        written = _decoder.decode(line) if isinstance(line, str | bytes) else msgspec.convert(line, _Written)
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise DgorlError(f"this is no estimate: {error}; pass a line whose type is estimate or prediction") from error
    if written.type is not None and (written.fresh is None or written.permit is msgspec.UNSET):
        raise DgorlError(OLDER_AGENT)
    return written


def _to_estimate(written: _Written) -> Estimate:
    sensors = written.calibration
    position = written.world_position
    robot = WORLD if written.frame == WORLD else written.robot
    peers = estimates_of(written.peers)
    return Estimate(
        robot,
        written.stamp,
        peers,
        written.rejected,
        partial(_graph_without_edges, robot, peers),
        clocks={name: ClockState(c.epoch, c.offset, c.drift, c.sigma) for name, c in written.clocks.items()},
        formation=written.formation,
        calibration=None if sensors is None else TeamCalibration(sensors.stamp, sensors.parameters, sensors.noise),
        twist=written.twist,
        maneuvers={name: Maneuver(move.v, move.omega, move.duration) for name, move in written.maneuvers.items()},
        team_pose=None if written.team_pose is None else written.team_pose.to_team_pose(),
        _frame_loss=written.team_frame_status or TeamFrameStatus.NO_REFERENCE,
        stalled=written.stalled,
        faults=written.faults,
        world_position=None if position is None else estimates_of({WORLD: position})[WORLD],
        world_verdict=None if written.world_verdict is None else _to_verdict(written.world_verdict),
        fresh={
            name: FreshData(f.ranges, f.lever_arm, f.twist, f.twist_age) for name, f in (written.fresh or {}).items()
        },
        permit=written.permit or None,
        age=written.delay + written.lateness,
    )


def _to_verdict(verdict: Verdict) -> WorldVerdict:
    pose = None if verdict.pose is None else verdict.pose.to_team_pose()
    candidates = tuple(each.to_world_candidate() for each in verdict.candidates)
    texts = verdict.reason, verdict.resolve_by
    return WorldVerdict(verdict.status, pose, verdict.jumps, verdict.support, verdict.objections, *texts, candidates)


def _graph_without_edges(robot: str, peers: Mapping[str, PeerEstimate]) -> OptimizedGraph:
    poses = {name: peer.pose for name, peer in peers.items() if peer.pose is not None} | {robot: np.zeros(3)}
    return OptimizedGraph(poses, (), np.zeros((len(poses), len(poses))))
