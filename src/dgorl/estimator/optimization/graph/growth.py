"""Extends the trajectories by odometry, and merges components that a known or measured relative pose connects."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization.graph.beacon_maps import agreement_distance, align_by_beacons
from dgorl.estimator.optimization.graph.component import (
    WORLD_POSES,
    Component,
    Link,
    extend,
    find_links,
    links_within,
    pose_at,
    reaches_back_to,
    single_component,
)
from dgorl.estimator.optimization.graph.heading import has_unknown_heading
from dgorl.estimator.optimization.graph.merging import Alignment, align, merge_components
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.store.segments import WORLD_KEY, Segment, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array


def grow(
    view: MeasurementView,
    components: Iterable[Component],
    low: float,
    limit: float,
    valid_from: Mapping[SegmentKey, float] | None = None,
) -> list[Component]:
    """Extend each component by odometry, and merge those with known relative poses.

    The sliding window runs from ``low`` to ``limit`` seconds. Every trajectory segment with odometry in the window ends
    up in exactly one returned component, which is its own if nothing links it. For each segment that must be
    relocalized, ``valid_from`` gives the time from which its data is used.
    """
    segments = view.segments_within(low, limit)
    grown = [extend(component, segments, limit) for component in components]
    taken = {key for component in grown for key in component.sequences}
    grown += [
        single_component(segment, max(low, (valid_from or {}).get(key, low)), limit)
        for key, segment in segments.items()
        if key not in taken
    ]
    if WORLD_KEY not in taken:  # Known initial poses are poses relative to the world.
        grown.append(Component({WORLD_KEY: WORLD_POSES}))

    # One known pose is enough to merge two components. Measured ones must agree with each other.
    found = find_links(view, segments, low, limit)
    known, measured = _select_known_poses(found, grown), [link for link in found if not link.pose.prior]
    for link in known:
        a, b = (next(each for each in grown if key in each.sequences) for key in (link.reference, link.robot))
        if a is b or (T_a_b := _transform_from_link(link, a, b, segments)) is None:
            continue
        if not any(_can_rotate_about(view, *end, known, limit) for end in ((a, link.reference), (b, link.robot))):
            grown = merge_components(grown, [align(a, b, T_a_b)], is_known=True)
    grown = [component for component in grown if component.segments]
    grown = merge_components(grown, _align_by_measured_poses(grown, measured, segments))
    grown = merge_components(grown, align_by_beacons(view, grown, low, limit))
    if found:
        grown = [replace(each, links=links_within(each, (*known, *measured))) for each in grown]
    return sorted(grown, key=lambda component: component.segments[0])


def _can_rotate_about(
    view: MeasurementView, component: Component, key: SegmentKey, known: Sequence[Link], limit: float
) -> bool:
    """Return whether the rest of a group can rotate freely about robot ``key``, given the data up to ``limit``."""
    if component.has_world or len(component.sequences) < 2 or key.beacon:
        return False
    return has_unknown_heading(view, replace(component, links=links_within(component, known)), key, limit)


def _select_known_poses(found: Iterable[Link], components: Iterable[Component]) -> list[Link]:
    """Return those relative poses in ``found`` that are known, such as initial poses, rather than measured.

    If a single beacon is the only member with a known world position, its pose is left out. One point does not fix the
    orientation, so the beacon is located by the robots that measure it instead.
    """
    known = [link for link in found if link.pose.prior]
    in_world = {link.robot for link in known if link.reference == WORLD_KEY}
    in_world |= {key for component in components if component.has_world for key in component.segments}
    only_one_beacon = len({key.robot for key in in_world}) == 1 and all(key.beacon for key in in_world)
    return [link for link in known if not (only_one_beacon and link.reference == WORLD_KEY)]


def _transform_from_link(
    link: Link, a: Component, b: Component, segments: Mapping[SegmentKey, Segment]
) -> Array | None:
    """Return the transform T_a_b (3,) between the frames of two components, given one relative pose.

    The result is None if that pose is older than the groups' sliding windows.
    """
    ends = (a, link.reference, link.stamp_reference), (b, link.robot, link.stamp_robot)
    if not all(reaches_back_to(*end) for end in ends):
        return None
    T_a_reference, T_b_robot = (pose_at(*end, segments) for end in ends)
    measured = np.array([link.pose.x, link.pose.y, link.pose.theta])
    return se2.compose(se2.compose(T_a_reference, measured), se2.inverse(T_b_robot))


def _align_by_measured_poses(
    components: Sequence[Component], measured: Sequence[Link], segments: Mapping[SegmentKey, Segment]
) -> Iterator[Alignment]:
    """Yield the transform between two components if most of their newest relative poses agree on it."""
    index = {key: k for k, component in enumerate(components) for key in component.segments}
    between: dict[tuple[int, int], list[tuple[Array, float]]] = {}
    for link in sorted(measured, key=lambda each: each.stamp_robot):
        a, b = index.get(link.reference), index.get(link.robot)
        if (
            a is None
            or b is None
            or a == b
            or (T_a_b := _transform_from_link(link, components[a], components[b], segments)) is None
        ):
            continue
        tolerance = agreement_distance(float(np.hypot(link.pose.x, link.pose.y)))
        between.setdefault((min(a, b), max(a, b)), []).append((T_a_b if a < b else se2.inverse(T_a_b), tolerance))
    for (a, b), found in sorted(between.items()):
        transforms, tolerances = zip(*found[-GRAPH.max_compared_sightings :], strict=True)
        there = se2.compose(np.array(transforms), components[b].sequences[components[b].segments[0]].poses[-1])
        apart = np.hypot(*(there[:, None, :2] - there[None, :, :2]).transpose(2, 0, 1))
        turned = np.abs(se2.wrap(there[:, None, 2] - there[None, :, 2]))
        votes = ((apart <= max(tolerances)) & (turned <= GRAPH.agreement_angle_rad)).sum(axis=1)
        best = int(np.argmax(votes))
        if votes[best] >= GRAPH.min_agreeing_sightings and 2 * votes[best] > len(transforms):
            yield align(components[a], components[b], transforms[best])
