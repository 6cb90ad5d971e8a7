"""The tags in the world frame, which surveyed beacons define. This view needs no robot."""

from functools import partial
from math import inf, sqrt

from dgorl.estimate import Estimate, PeerEstimate, ReasonCode, Status
from dgorl.estimator.output.reasons import Reason
from dgorl.estimator.output.tags import advise_among_anchors, estimate_tag, explain_unfound_tags
from dgorl.estimator.output.team_frame import count_relocalizations
from dgorl.estimator.output.team_now import TeamNow, optimized_graph
from dgorl.estimator.store.segments import WORLD_KEY
from dgorl.estimator.store.view import MeasurementView
from dgorl.measurements import WORLD
from dgorl.runtime.deferred import changed

_STATED_HEIGHT_SIGMA_M = 0.1
"""A tag that is carried stays about this close to its stated height."""


def view_from_world(view: MeasurementView, team: TeamNow, now: float) -> Estimate:
    """Return the estimate at ``now`` seconds whose ego is the world, and whose peers are the declared tags."""
    seen = next((each.relative(WORLD_KEY) for each in team.tags if WORLD_KEY in each.members), {})
    names = view.configuration.tags
    peers = {}
    unfound = explain_unfound_tags(view, names - seen.keys(), WORLD, now)
    for name in sorted(names):
        if name in seen:
            peer, reason = estimate_tag(*seen[name], WORLD, (0.0, 0.0, 0.0), view.configuration, now)
        else:
            status, reason, age = unfound[name]
            if any(key.beacon for key in team.failed):
                status = Status.ISOLATED
                reason = Reason(ReasonCode.INTERNAL_ERROR)
            peer = PeerEstimate(None, None, status, 0.0, age, measurement_age=age if age < inf else None)
        texts = {"reason": reason.text, "resolve_by": advise_among_anchors(name, reason), "reason_code": reason.code}
        peers[name] = changed(
            peer, jumps=count_relocalizations(team.jumps, WORLD, name), **texts, **_height_of(view, name, now)
        )
    return Estimate(WORLD, now, peers, dict(view.rejected), partial(optimized_graph, WORLD, None, None, {}))


def _height_of(view: MeasurementView, tag: str, now: float) -> dict[str, float]:
    """Return a tag's ``z`` and ``z_sigma`` in meters as it has measured them, or else as ``antennas`` states them."""
    if tag in view.heights and (measured := view.heights[tag].newest(now)) is not None:
        return {"z": measured[0], "z_sigma": sqrt(measured[1])}
    return (
        {"z": view.mounted(tag)[""][2], "z_sigma": _STATED_HEIGHT_SIGMA_M} if tag in view.configuration.antennas else {}
    )
