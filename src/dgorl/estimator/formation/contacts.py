"""Counts the measurements between pairs of trajectory segments, and finds the components that they connect."""

from collections import Counter
from collections.abc import Mapping
from math import inf
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import _core
from dgorl.estimator.formation.connectivity import connected_sets
from dgorl.estimator.formation.tuning import OBSERVABILITY
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.optimization.residuals import distances
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.measurements import WORLD
from dgorl.se2 import Array


class Contact(NamedTuple):
    """A summary of the measurements between two robots' trajectory segments.

    It holds their number, their first and last timestamps in seconds, and their median range in meters. The median is
    None if no measurement gives a distance.
    """

    measurements: int
    first: float
    last: float
    median_range: float | None


def contacts(
    view: MeasurementView, low: float, high: float, valid_from: Mapping[SegmentKey, float] | None = None
) -> dict[tuple[SegmentKey, SegmentKey], Contact]:
    """Summarize the measurements from ``low`` to ``high`` seconds, inclusive, for each pair of trajectory segments.

    Both directions count together, and each pair is sorted. Measurements that no odometry covers and poses relative to
    the world are ignored. RSSI is converted to its most likely range, which does not bias a median. ``valid_from``
    gives, for some segments, the time before which their measurements are ignored.
    """
    keys = sorted(view.numbers)
    rank = np.full(len(keys) + 1, -1)  # The last entry is for measurements that belong to no trajectory segment.
    for order, key in enumerate(keys):
        rank[view.numbers[key]] = order
    begin = np.array([(valid_from or {}).get(key, -np.inf) for key in keys] + [-np.inf])
    pairs, stamps, ranges = _poses(view, keys, low, high)
    radio = view.configuration.radio
    path_loss = radio.rssi_at_1m_dbm, radio.path_loss_exponent
    for kind, table in view.tables.items():
        rows = view.rows(kind, low, high, ends=False) if len(table) else None
        if rows is None or not len(rows.stamp):
            continue
        a, b = rank[rows.segment_a], rank[rows.segment_b]
        attached = (a >= 0) & (b >= 0) & (rows.stamp >= np.maximum(begin[a], begin[b]))
        pairs.append(np.where(attached, np.minimum(a, b) * len(keys) + np.maximum(a, b), -1))
        stamps.append(rows.stamp)
        ranges.append(distances(kind, rows.value, path_loss))
    if not pairs:
        return {}
    found = _core.summarize_pairs(np.concatenate(pairs), np.concatenate(stamps), np.concatenate(ranges))
    return {(keys[pair // len(keys)], keys[pair % len(keys)]): Contact(*summary) for pair, summary in found}


def recent_contacts(view: MeasurementView, now: float) -> dict[tuple[SegmentKey, SegmentKey], Contact]:
    """Return the pairs that are within reach of each other at ``now`` seconds."""
    return contacts(view, max(now - OBSERVABILITY.contact_s, view.horizon(now)), now)


def _poses(
    view: MeasurementView, keys: list[SegmentKey], low: float, high: float
) -> tuple[list[NDArray[np.int64]], list[Array], list[Array]]:
    """Return the robot pairs, timestamps and distances of the relative poses from ``low`` to ``high`` seconds.

    A pair of trajectory segments with the indices a < b in ``keys`` is encoded as the integer a · len(keys) + b.
    """
    rows = []
    for pose in view.poses:
        if low <= pose.stamp <= high and pose.reference != WORLD:
            attached = view.place(pose)
            if attached is not None:
                a, b = sorted(keys.index(key) for key in attached[:2])
                rows.append((a * len(keys) + b, pose.stamp, float(np.hypot(pose.x, pose.y))))
    if not rows:
        return [], [], []
    pairs, stamps, ranges = zip(*rows, strict=True)
    return [np.array(pairs)], [np.array(stamps)], [np.array(ranges)]


def linked_sets(
    step: Step, members: Mapping[SegmentKey, int], valid_from: Mapping[SegmentKey, float], low: float
) -> list[tuple[list[int], float]]:
    """Find which components are connected by measurements since ``low`` seconds.

    Each result lists two or more groups, with the timestamp of their first connecting measurement. ``members`` maps
    each trajectory segment to the index of its group. ``valid_from`` gives, for some segments, the time before which
    their measurements are ignored.
    """
    found = {
        pair: contact
        for pair, contact in contacts(step.view, low, step.now, valid_from).items()
        if pair[0] in members and pair[1] in members and members[pair[0]] != members[pair[1]]
    }
    free_to_rotate = _find_free_rotations(members, {key for pair in found for key in pair})
    between: dict[tuple[int, int], tuple[int, float]] = {}
    for (a, b), contact in found.items():
        pair = min(members[a], members[b]), max(members[a], members[b])
        if not free_to_rotate & set(pair):
            measurements, first = between.get(pair, (0, inf))
            between[pair] = measurements + contact.measurements, min(first, contact.first)
    begins = {
        pair: first
        for pair, (measurements, first) in between.items()
        if measurements >= OBSERVABILITY.min_link_measurements
    }
    return [
        (sorted(linked), min(first for pair, first in begins.items() if pair[0] in linked))
        for linked in connected_sets(begins)
    ]


def _find_free_rotations(members: Mapping[SegmentKey, int], measured: set[SegmentKey]) -> set[int]:
    """Return the groups that consist of several beacons and no robot, and of which only one beacon is measured.

    The rotation of such a group is unobservable, so it would leave the position of every robot that measures this
    beacon undetermined.
    """
    robots = {k for key, k in members.items() if not key.beacon}
    beacons = Counter(k for key, k in members.items() if key.beacon)
    known = Counter(members[key] for key in measured if key.beacon)
    return {k for k, several in beacons.items() if several > 1 and k not in robots and known[k] == 1}
