"""The residuals of the ranges and bearings of tags, which are in no factor graph, against their estimates."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration
from dgorl.estimate import Edge, Status
from dgorl.estimator.store.heights import Heights, heights_of
from dgorl.measurements import BODY_ORIGIN, WORLD, Bearing, Measurement, Range
from dgorl.se2 import Array
from dgorl.sensing.kinds import kind_of, robots_of
from dgorl.sensing.radio import antennas_of
from dgorl.tools.evaluation.records import PairRecord, Records


def with_tag_readings(records: Records, measurements: Sequence[Measurement], configuration: Configuration) -> Records:
    """Return the records with the residual of each range and bearing of a tag, at times when it had one position."""
    if not (tags := configuration.tags):
        return records
    by_link = defaultdict[tuple[str, str, str, str | None], list[Range | Bearing]](list)
    antennas, passive = dict[tuple[float, str, str], str](), {*tags, *configuration.beacons}
    for m in measurements:
        if isinstance(m, Range) and (m.robot in tags) != (m.peer in tags):
            ends = (m.robot, m.peer, m.from_antenna) if m.peer in tags else (m.peer, m.robot, m.to_antenna)
            by_link[("range", *ends)].append(m)
            if ends[2] is not None:
                antennas[m.stamp, ends[0], ends[1]] = ends[2]
    for m in measurements:
        if isinstance(m, Bearing) and m.target in tags and m.observer not in passive:
            by_link["bearing", m.observer, m.target, antennas.get((m.stamp, m.observer, m.target))].append(m)
    geometry = _Geometry(records, heights_of(measurements), configuration)
    edges = (edge for key, own in by_link.items() for edge in geometry.compare(own, *key[1:]))
    return replace(records, tag_readings=tuple(sorted(edges, key=lambda edge: edge.stamp)))


class _Geometry:
    """Interpolates the published poses of tags and their observers."""

    def __init__(self, records: Records, heights: Mapping[str, Heights], configuration: Configuration) -> None:
        self._records, self._heights, self._configuration = records, heights, configuration
        self._paths: dict[tuple[str, str], Array] = {}

    def compare(self, rows: Sequence[Range | Bearing], observer: str, tag: str, antenna: str | None) -> Iterator[Edge]:
        """Yield the edges of one link's measurements. ``antenna`` is that of the ``observer``."""
        configuration, kind = self._configuration, kind_of(rows[0])
        mounted = antennas_of(configuration, observer)
        if antenna not in (None, BODY_ORIGIN, *mounted):
            return
        stamps = np.array([m.stamp for m in rows])
        values, sigmas = np.array([kind.calibrated(m, configuration) for m in rows]).T
        *arm, z = (0.0, 0.0, 0.0) if antenna == BODY_ORIGIN else mounted[antenna or ""]
        x, y = (self._relative(observer, tag, stamps)[:, :2] - arm).T
        if kind.name == "bearing":
            errors = se2.wrap(values - np.arctan2(y, x))
            if configuration.bearings.is_mirrored(observer):
                mirrored = se2.wrap(np.pi + 2.0 * configuration.bearings.offset - values - np.arctan2(y, x))
                errors = np.where(np.abs(mirrored) < np.abs(errors), -mirrored, errors)
        else:
            rise = (
                antennas_of(configuration, tag)[""][2] + self._height(tag, stamps) - z - self._height(observer, stamps)
            )
            errors = values - np.hypot(np.hypot(x, y), 0.0 if antenna == BODY_ORIGIN else rise)
        for m, error, sigma in zip(rows, errors.tolist(), sigmas.tolist(), strict=True):
            if np.isfinite(error):
                a, b = robots_of(m)
                yield Edge(a, b, kind.name, m.stamp, error / sigma, 1.0, error)

    def _height(self, name: str, stamps: Array) -> Array:
        return self._heights[name].at(stamps, np.inf)[0] if name in self._heights else np.zeros(len(stamps))

    def _relative(self, observer: str, tag: str, stamps: Array) -> Array:
        """Return a tag's poses (T, 3) in an observer's frame, from the first ego that has both, or else NaN."""
        pairs, found = self._records.pairs, np.full((len(stamps), 3), np.nan)
        surveyed = self._configuration.beacons.get(observer)
        for ego in sorted(self._records.egos, key=lambda ego: ego != observer):
            if (ego, tag) not in pairs or not np.isnan(found).any():
                continue
            if ego == observer:
                own = np.zeros(3)
            elif ego == WORLD and surveyed is not None:
                own = np.array([*surveyed, 0.0])
            elif (ego, observer) in pairs:
                own = self._poses(pairs[ego, observer], stamps)
            else:
                continue
            found = np.where(np.isnan(found), se2.between(own, self._poses(pairs[ego, tag], stamps)), found)
        return found

    def _poses(self, record: PairRecord, stamps: Array) -> Array:
        """Interpolate the poses of a record. A contradicted pose counts, because its residuals show what is wrong."""
        key = record.ego, record.peer
        if key not in self._paths:
            is_single = np.array([status not in (Status.AMBIGUOUS, Status.ISOLATED) for status in record.status])
            self._paths[key] = np.column_stack([record.t, np.where(is_single[:, None], record.pose, np.nan)])
        path = self._paths[key]
        x, y, theta = path[:, 1:].T
        heading = np.arctan2(*(np.interp(stamps, path[:, 0], each) for each in (np.sin(theta), np.cos(theta))))
        return np.column_stack([*(np.interp(stamps, path[:, 0], each, np.nan, np.nan) for each in (x, y)), heading])
