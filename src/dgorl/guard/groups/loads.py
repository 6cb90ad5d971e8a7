"""What the declared groups change in the scene of a robot, whether it is a member or not."""

from cmath import rect
from collections.abc import Mapping, Sequence
from math import inf

from dgorl.body import Body
from dgorl.estimate import Estimate, Status
from dgorl.guard.groups.group import Group, find_slots
from dgorl.guard.groups.outline import Outline
from dgorl.guard.groups.tuning import TUNING
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.located import read_pose
from dgorl.guard.peer_list import Caution
from dgorl.guard.peer_record import PeerRecord
from dgorl.guard.points import Points
from dgorl.guard.tuning import TUNING as GUARD
from dgorl.occupancy.walls import OUTLINE_REACH_M


class Loads:
    """The outlines of some groups, for one ``robot`` of a team with these bodies."""

    def __init__(self, groups: Sequence[Group], robot: str, bodies: Mapping[str, Body]) -> None:
        self.groups = groups
        self.bodies = bodies
        shapes = [(each, Outline(each, bodies)) for each in groups]
        self.own = next((each for each in shapes if robot in find_slots(each[0])), None)
        """The robot's own group and its outline, if it has one."""
        self._others = [each for each in shapes if each is not self.own]
        slots = {} if self.own is None else find_slots(self.own[0])
        self.members = frozenset(slots)
        self.reach_m = 0.0 if self.own is None else self.own[1].find_reach(slots[robot]) + TUNING.lookahead_m
        """How much farther than a single robot it must look."""
        self._names = frozenset(name for each in groups for name in find_slots(each)) - {robot}

    def find_stop(self, estimate: Estimate) -> Intervention | None:
        """Return why a robot must stop if a group names nobody of its team. That name may have been meant for it."""
        if unknown := self._names - estimate.peers.keys():
            reason = f"a group names {min(unknown)}, but the team has no such robot; check that name"
            return Intervention(InterventionCause.GROUP, reason)
        return None

    def observe(
        self, estimate: Estimate, records: Mapping[str, PeerRecord], radius: float
    ) -> tuple[list[Points], list[Caution]]:
        """Return the loads of other groups as points. One whose pose is unknown may be anywhere around its members."""
        points = []
        cautions = []
        for group, outline in self._others:
            if (placed := _place(group, outline, estimate, radius)) is not None:
                points.append(placed)
                continue
            slots = find_slots(group)
            distances = {name: records[name].least_distance for name in slots if name in records}
            rooms = [away - outline.find_reach(slots[name]) for name, away in distances.items() if away < inf]
            why = Intervention(InterventionCause.LOAD, f"the load of {group.leader} is not located", group.leader)
            if rooms:
                cautions.append(Caution(max(rooms) - radius - GUARD.range_margin_m, why))
        if self.own is not None and estimate.walls:
            why = Intervention(InterventionCause.WALL, "the load reaches beyond the walls that its members know")
            cautions.append(Caution(OUTLINE_REACH_M - self.own[1].overhang_m, why))
        return points, cautions


def _place(group: Group, outline: Outline, estimate: Estimate, radius: float) -> Points | None:
    peer = estimate.peers.get(group.leader)
    if peer is None or peer.pose is None or peer.covariance is None or peer.status is not Status.TRACKED:
        return None
    if (state := read_pose(peer, estimate.twist)) is None:
        return None
    positions = state.position + outline.points * rect(1.0, float(peer.pose[2]))
    sigmas = (state.along + state.across + abs(peer.covariance[2, 2]) * abs(outline.points) ** 2) ** 0.5
    travel_m = abs(state.velocity) * (GUARD.predicted_s + peer.age)
    gap_m = radius + GUARD.pose_margin_m + travel_m + float(sigmas.min())
    return Points(InterventionCause.LOAD, positions, gap_m, GUARD.pose_sigmas * sigmas, group.leader)
