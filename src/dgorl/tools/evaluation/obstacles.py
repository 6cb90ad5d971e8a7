"""What a run shows about the site's obstacles: the links that its map blocks, and the learned NLOS bias."""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from dgorl.estimator.sensors.obstacles import OBSTACLE_BIAS
from dgorl.measurements import WORLD
from dgorl.occupancy.grid import OccupancyMap
from dgorl.se2 import Array, transform
from dgorl.tools.evaluation.records import Records

Pair = tuple[str, str]


def find_mapped_links(records: Records, site_map: OccupancyMap) -> Iterator[set[Pair]]:
    """Yield for each of ``records.formations`` the sorted pairs between whose world positions an obstacle stands."""
    for formation in records.formations:
        at = _find_world_positions(records, formation.stamp)
        pairs = {(min(edge.a, edge.b), max(edge.a, edge.b)) for edge in formation.edges}
        located = ((a, b) for a, b in pairs if a in at and b in at)
        yield {(a, b) for a, b in located if not site_map.are_clear([at[a]], [at[b]])[0]}


def _find_world_positions(records: Records, stamp: float) -> dict[str, Array]:
    """Return the positions (2,) at the first update from ``stamp`` seconds on. A robot's own estimate comes first."""
    positions: dict[str, Array] = {}
    for (ego, peer), record in records.pairs.items():
        row = min(bisect_left(record.t, stamp), len(record.t) - 1)
        own = records.team_poses.get(ego, {}).get(float(record.t[row])) if row >= 0 else None
        if own is None or own.frame != WORLD:
            continue
        positions[ego] = own.pose[:2]
        if peer not in positions and record.located[row]:
            positions[peer] = transform(own.pose, record.pose[row, :2])
    return positions


def describe_nlos_bias(calibration: Iterable[Mapping[str, Any]]) -> Iterator[str]:
    """Yield a sentence on the NLOS bias of an obstacle, if it is among the rows of a summary's calibration."""
    for row in calibration:
        if row["parameter"] == OBSTACLE_BIAS.name:
            amount = f"{max(row['value'], 0.0):.2f} ± {max(row['sigma'], 0.01):.2f} m"
            remark = "" if row["released"] else " That value is rough, and improves with further travel."
            yield f"An obstacle lengthens a range by {amount} on average.{remark}"
