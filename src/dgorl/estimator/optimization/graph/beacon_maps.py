"""Aligns the frames of components by the beacons that they have measured.

A sighting is a range and a bearing to a beacon with the same timestamp. A beacon has no observable heading, so a
component that has sighted it can absorb it. Two components that know the positions of the same two beacons can be
aligned with each other. Beacons are identified by name, so this alignment is unique.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.graph.merging import Alignment, align
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array


class BeaconPosition(NamedTuple):
    """A beacon's estimated position (2,) in the frame of a component, and how often they have measured it.

    Another position counts as the same if it lies within the tolerance, which is in meters.
    """

    at: Array
    near: float
    sightings: float


def agreement_distance(range_m: float) -> float:
    """Return the distance in meters within which two positions agree, if they were measured from this range."""
    return max(GRAPH.agreement_distance_m, GRAPH.agreement_range_fraction * range_m)


def align_by_beacons(
    view: MeasurementView, components: Sequence[Component], low: float, limit: float
) -> Iterator[Alignment]:
    """Yield the transforms between components that follow from their views of beacons.

    A view is a range and a bearing to a beacon, taken between ``low`` and ``limit`` seconds. A beacon that is in no
    group yet is aligned with the group that has seen it most often. Then groups that have seen the same beacons are
    aligned.
    """
    if len(components) < 2 or not any(key.beacon for component in components for key in component.segments):
        return
    maps = _build_maps(view, components, low, limit)
    for lone in components:
        if len(lone.sequences) == 1 and (beacon := lone.segments[0]).beacon:
            counts = [each[beacon].sightings if beacon in each else 0.0 for each in maps]
            if max(counts) >= GRAPH.min_agreeing_sightings:
                observer = counts.index(max(counts))
                yield align(components[observer], lone, np.array([*maps[observer][beacon].at, 0.0]))
    for a, b in combinations(range(len(components)), 2):
        if (T_a_b := _align_maps(maps[a], maps[b])) is not None:
            yield align(components[a], components[b], T_a_b)


def _build_maps(
    view: MeasurementView, parts: Sequence[Component], low: float, limit: float
) -> list[dict[SegmentKey, BeaconPosition]]:
    """Return the beacon positions that each component in ``parts`` knows, in its own frame.

    They include the beacons that belong to the group, and those to which its robots measured a range and a bearing.
    """
    component_of = {view.numbers[key]: (key, k) for k, unit in enumerate(parts) for key in unit.segments}
    distances: dict[tuple[float, int, int], float] = {}
    ranges, bearings = (view.rows(kind, low, limit) for kind in ("range", "bearing"))
    for stamp, a, b, value in zip(
        *(c.tolist() for c in (ranges.stamp, ranges.segment_a, ranges.segment_b, ranges.value)), strict=True
    ):
        distances[stamp, min(a, b), max(a, b)] = value
    beacons = np.array([number for number, (key, _) in component_of.items() if key.beacon])
    seen: dict[tuple[int, SegmentKey], list[tuple[Array, float]]] = {}
    for row in np.flatnonzero(np.isin(bearings.segment_b, beacons)).tolist():
        a, b = int(bearings.segment_a[row]), int(bearings.segment_b[row])
        distance = distances.get((float(bearings.stamp[row]), min(a, b), max(a, b)))
        if distance is None or a not in component_of:
            continue
        (observer, k), (beacon, of) = component_of[a], component_of[b]
        sequence, keyframe = parts[k].sequences[observer], int(bearings.keyframe_a[row])
        since = max(sequence.first, parts[of].sequences[beacon].first)
        if k != of and since <= keyframe < sequence.first + len(sequence.poses):
            x, y, theta = se2.compose(sequence.poses[keyframe - sequence.first], bearings.offset_a[row]).tolist()
            angle = theta + float(bearings.value[row])
            place = np.array([x + distance * np.cos(angle), y + distance * np.sin(angle)])
            seen.setdefault((k, beacon), []).append((place, agreement_distance(distance)))
    maps = [
        {
            key: BeaconPosition(unit.sequences[key].poses[-1, :2], GRAPH.agreement_distance_m, np.inf)
            for key in unit.segments
            if key.beacon and len(unit.sequences) > 1
        }
        for unit in parts
    ]
    for (k, beacon), sightings in sorted(seen.items()):
        agreed = _find_agreed_position(sightings)
        if agreed is not None:
            maps[k][beacon] = agreed
    return maps


def _find_agreed_position(seen: Sequence[tuple[Array, float]]) -> BeaconPosition | None:
    """Return the position on which most of the newest position measurements of one beacon agree, or None."""
    newest = seen[-GRAPH.max_compared_sightings :]
    middle = np.median([place for place, _ in newest], axis=0)
    agreeing = [(place, near) for place, near in newest if np.hypot(*(place - middle)) <= near]
    if 2 * len(agreeing) <= len(newest):
        return None
    return BeaconPosition(
        np.mean([place for place, _ in agreeing], axis=0), max(near for _, near in agreeing), len(agreeing)
    )


def _align_maps(a: Mapping[SegmentKey, BeaconPosition], b: Mapping[SegmentKey, BeaconPosition]) -> Array | None:
    """Return the transform T_a_b (3,) that aligns most of the beacons in both maps, and at least two, or None.

    Beacons are weighted by how often they were measured. At least ``GRAPH.min_map_sightings`` measurements must fit, so
    that a single misidentified beacon cannot produce an alignment.
    """
    common = sorted(a.keys() & b.keys())
    in_a, in_b = (np.array([known[key].at for key in common]).reshape(-1, 2) for known in (a, b))
    near = np.array([max(a[key].near, b[key].near) for key in common])
    seen = np.array([min(a[key].sightings, b[key].sightings, GRAPH.min_agreeing_sightings) for key in common])
    best: Array | None = None
    fitting = np.zeros(len(common), bool)
    for i, j in combinations(range(len(common)), 2):
        if np.hypot(*(in_a[j] - in_a[i])) < GRAPH.min_baseline_m:
            continue
        T_a_b = _fit(in_a[[i, j]], in_b[[i, j]])
        fits = np.hypot(*(se2.transform(T_a_b, in_b) - in_a).T) <= near
        if fits[i] and fits[j] and seen[fits].sum() > seen[fitting].sum():
            best, fitting = T_a_b, fits
    if best is None or seen[fitting].sum() < max(GRAPH.min_map_sightings, (seen.sum() + 1) / 2):
        return None
    return _fit(in_a[fitting], in_b[fitting])


def _fit(in_a: Array, in_b: Array) -> Array:
    """Return the least-squares estimate of T_a_b (3,) from the same points (M, 2) in both frames."""
    middle_a, middle_b = in_a.mean(axis=0), in_b.mean(axis=0)
    p, q = in_a - middle_a, in_b - middle_b
    theta = float(np.arctan2(np.sum(q[:, 0] * p[:, 1] - q[:, 1] * p[:, 0]), np.sum(q * p)))
    x, y = middle_a - se2.rotation(theta) @ middle_b
    return np.array([x, y, theta])
