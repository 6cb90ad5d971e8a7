"""Restricts the measurements and the estimate to the nearby robots that one robot of a large team estimates.

A robot that leaves the neighborhood is marginalized out of its component, which preserves its information about the
others. A robot that returns is initialized again like any new robot.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from math import inf

from dgorl.estimator.formation.neighborhood import choose_neighborhood, find_present
from dgorl.estimator.integrity.life_cycle.robots import Evidence
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.removal import remove_robots
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, window_start
from dgorl.measurements import WORLD, Displacement, Odometry
from dgorl.sensing.kinds import KINDS, robots_of


def restrict_to_neighborhood(
    checkpoint: Checkpoint, view: MeasurementView, ego: str, now: float
) -> tuple[Checkpoint, MeasurementView]:
    """Restrict the estimate ``checkpoint`` and the measurements to the robots near ``ego`` at ``now`` seconds.

    The returned checkpoint lists the chosen robots and beacons in ``members``. Nothing is removed if the whole team
    fits into the neighborhood.
    """
    members = _choose_members(checkpoint, view, ego, now)
    if members is None:
        return (checkpoint if checkpoint.members is None else replace(checkpoint, members=None)), view
    return restrict_checkpoint(checkpoint, members), view.among(members)


def find_first_outdated(checkpoints: Sequence[Checkpoint], store: MeasurementStore, ego: str, since: float) -> float:
    """Return the time of the first checkpoint that new data invalidates, or infinity.

    ``checkpoints`` must be in chronological order, and ``since`` is the timestamp of the earliest changed measurement.
    A robot that comes into range also delivers older measurements. A checkpoint that omits this robot stays valid,
    unless the robot would now be chosen for its neighborhood.
    """
    view = store.view
    earliest_by_robot: dict[str, float] = {}
    margin_s = max(1.0, *(kind.sensor(view.configuration).thinning for kind in KINDS))
    for m in store.last_accepted:  # A measurement can displace others in the same second or thinning bin.
        begin = m.start if isinstance(m, Odometry | Displacement) else m.stamp - margin_s
        author = next(name for name in robots_of(m) if name != WORLD)
        earliest_by_robot[author] = min(earliest_by_robot.get(author, inf), begin)
    if view.configuration.beacons or view.configuration.tags or since < min(earliest_by_robot.values(), default=inf):
        return since
    for before, checkpoint in pairwise([None, *checkpoints]):
        if checkpoint is None or checkpoint.stamp < since or (checkpoint.empty and checkpoint.stamp == since):
            continue
        if before is None or checkpoint.members is None or checkpoint.stamp - before.stamp > CHECKPOINT_INTERVAL:
            return since
        if any(begin <= checkpoint.stamp and name in checkpoint.members for name, begin in earliest_by_robot.items()):
            return checkpoint.stamp
        if _choose_members(before, view, ego, checkpoint.stamp) != checkpoint.members:
            return checkpoint.stamp
    return inf


def _choose_members(checkpoint: Checkpoint, view: MeasurementView, ego: str, now: float) -> frozenset[str] | None:
    """Return the names of the robots and beacons that ``ego`` should estimate at ``now`` seconds.

    ``checkpoint`` is the estimate of 5 s earlier, which supplies the previous choice. Returns None if the whole team is
    estimated.
    """
    limit, window = view.configuration.neighbourhood, view.configuration.window
    if limit == "all" or not view.exceeds_neighborhood:
        return None
    before = checkpoint.members
    if before is None:
        before = frozenset(
            find_present(view, window_start(checkpoint.stamp - CHECKPOINT_INTERVAL, window), checkpoint.stamp)
        )
    return choose_neighborhood(view, ego, limit, window_start(checkpoint.stamp, window), now, before)


def restrict_checkpoint(checkpoint: Checkpoint, members: frozenset[str]) -> Checkpoint:
    """Return the team's estimate with all robots and beacons except those named in ``members`` marginalized out."""
    if members == checkpoint.members:
        return checkpoint
    tracks = (*checkpoint.tracks, *checkpoint.coasting, *checkpoint.alone)
    keys = {key for track in tracks for key in track.component.segments}
    keys |= {key for each in checkpoint.hypothesis_sets for key in each.segments}
    outside = {key for key in keys if key.robot not in members}
    return remove_robots(replace(checkpoint, members=members), outside, Evidence.IGNORED)
