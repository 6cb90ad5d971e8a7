"""The tags in the world frame, which surveyed beacons define. This view needs no robot."""

from __future__ import annotations

from functools import partial
from math import inf, sqrt

from dgorl.estimate import Estimate, PeerEstimate, ReasonCode, Status
from dgorl.estimator.output.reasons import Reason
from dgorl.estimator.output.tags import advise_among_anchors, estimate_tag, explain_unfound_tags
from dgorl.estimator.output.team_frame import count_relocalizations
from dgorl.estimator.output.team_now import TeamNow, optimized_graph
from dgorl.estimator.store.segments import WORLD_KEY
from dgorl.estimator.store.store import MeasurementStore
from dgorl.measurements import WORLD
from dgorl.runtime.deferred import changed

_STATED_HEIGHT_SIGMA_M = 0.1
"""A tag that is carried stays about this close to its stated height."""


def view_from_world(store: MeasurementStore, team: TeamNow, now: float) -> Estimate:
    """Return the estimate at ``now`` seconds whose ego is the world, and whose peers are the declared tags."""
    seen = next((each.relative(WORLD_KEY) for each in team.tags if WORLD_KEY in each.members), {})
    names, peers = store.configuration.tags, {}
    unfound = explain_unfound_tags(store, names - seen.keys(), WORLD, now)
    for name in sorted(names):
        if name in seen:
            peer, reason = estimate_tag(*seen[name], WORLD, (0.0, 0.0, 0.0), store.configuration, now)
        else:
            status, reason, age = unfound[name]
            if any(key.beacon for key in team.failed):
                status, reason = Status.ISOLATED, Reason(ReasonCode.INTERNAL_ERROR)
            peer = PeerEstimate(None, None, status, 0.0, age, measurement_age=age if age < inf else None)
        texts = {"reason": reason.text, "resolve_by": advise_among_anchors(name, reason), "reason_code": reason.code}
        peers[name] = changed(
            peer, jumps=count_relocalizations(team.jumps, WORLD, name), **texts, **_height_of(store, name, now)
        )
    return Estimate(WORLD, now, peers, dict(store.rejected), partial(optimized_graph, WORLD, None, None, {}))


def _height_of(store: MeasurementStore, tag: str, now: float) -> dict[str, float]:
    """Return a tag's ``z`` and ``z_sigma`` in meters as it has measured them, or else as ``antennas`` states them."""
    if tag in store.heights and (measured := store.heights[tag].newest(now)) is not None:
        return {"z": measured[0], "z_sigma": sqrt(measured[1])}
    return (
        {"z": store.mounted(tag)[""][2], "z_sigma": _STATED_HEIGHT_SIGMA_M}
        if tag in store.configuration.antennas
        else {}
    )
