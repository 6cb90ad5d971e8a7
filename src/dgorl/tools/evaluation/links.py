"""Residual statistics of each link between two robots, and counts of the ranges that were left out.

The measurements of a tag are compared with its published positions, without online calibration.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from dgorl.estimate import Edge, LinkState
from dgorl.measurements import Measurement, Scalar
from dgorl.sensing.kinds import BY_NAME, kind_of
from dgorl.tools.evaluation.blocked_ranges import BlockedRanges
from dgorl.tools.evaluation.sensors import plural_name

OUTLIER_SIGMAS = 4.0
"""A measurement is an outlier if its residual exceeds this many standard deviations."""

REPORTED_OUTLIER_FRACTION = 0.15
"""A link is reported to the user if its fraction of outliers exceeds this."""

MIN_MEASUREMENTS = 20
"""A link with fewer measurements than this is not reported."""

FROM_MAD = 1.4826
"""The standard deviation of a Gaussian, divided by its median absolute deviation."""

UNITS: Mapping[str, tuple[str, str, str]] = {"range": ("m", "long", "short"), "rssi": ("dB", "strong", "weak")}

MAX_LISTED_LINKS = 3
"""The account of a run names at most this many links for each reason to leave ranges out."""

Link = tuple[str, str, str]
"""A kind of measurement and two robots. The names are sorted unless the direction of the measurement matters."""


def _link(kind: str, a: str, b: str) -> Link:
    return (kind, a, b) if BY_NAME[kind].directed else (kind, min(a, b), max(a, b))


def count_recorded(measurements: Iterable[Measurement]) -> Counter[Link]:
    """Count the ranges, RSSI values and bearings of each link."""
    kinds = ((kind_of(m), m) for m in measurements if isinstance(m, Scalar))
    return Counter(_link(kind.name, *kind.values(m)[:2]) for kind, m in kinds)


def links(
    readings: Iterable[Edge],
    left_out: Iterable[tuple[float, str, str, LinkState]] = (),
    recorded: Mapping[Link, int] | None = None,
) -> list[dict[str, Any]]:
    """Return the statistics of each pair of robots and kind of measurement, as one dictionary each.

    ``readings`` are the measurements that the estimator used, and ``left_out`` are the ranges that it did not use, as
    in ``OptimizedGraph``. ``recorded`` comes from :func:`count_recorded`.

    In the result, ``unfit`` is the fraction of outliers among the used measurements, and ``unfit_error`` is their
    median error. ``error`` and ``sigma`` are the median and the standard deviation of the inliers. Errors are the
    reported minus the expected value after calibration, in meters, dB or radians. ``nlos`` and ``stale`` count the
    ranges that were left out, and ``recorded`` is the link's number of measurements in the log, or None if unknown.
    """
    unused = Counter((_link("range", a, b), state) for _, a, b, state in set(left_out))
    found: dict[Link, dict[tuple[str, float], Edge]] = {link: {} for link, _ in unused}
    for edge in readings:
        found.setdefault(_link(edge.kind, edge.a, edge.b), {})[edge.a, edge.stamp] = edge
    rows = []
    for link, edges in sorted(found.items()):
        kind, robot, peer = link
        error = np.array([edge.error for edge in edges.values()])
        is_inlier = np.array([abs(edge.residual) <= OUTLIER_SIGMAS for edge in edges.values()], dtype=bool)
        median = float(np.median(error[is_inlier])) if is_inlier.any() else None
        spread = None if median is None else FROM_MAD * float(np.median(np.abs(error[is_inlier] - median)))
        outlier_error = None if is_inlier.all() else float(np.median(error[~is_inlier]))
        rows.append({
            "robot": robot, "peer": peer, "kind": kind, "readings": len(error),
            "unfit": float(np.mean(~is_inlier)) if edges else 0.0, "unfit_error": outlier_error,
            "error": median, "sigma": spread,
            "nlos": unused[link, LinkState.NLOS], "stale": unused[link, LinkState.STALE],
            "recorded": None if recorded is None else recorded.get(link),
        })  # fmt: skip
    return rows


def describe_outlier_links(rows: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return a sentence for each link whose used measurements have many outliers, given the rows of :func:`links`."""
    found = []
    for row in rows:
        if row["readings"] < MIN_MEASUREMENTS or row["unfit"] <= REPORTED_OUTLIER_FRACTION:
            continue
        count = f"{row['readings']:,}" + (f" of the {row['recorded']:,}" if row.get("recorded") else "")
        subject = f"{plural_name(row['kind'])} between {row['robot']} and {row['peer']}"
        sentence = f"Residuals are known for {count} {subject}, and {100 * row['unfit']:.0f} % of those are outliers"
        if row["kind"] in UNITS:
            unit, more, less = UNITS[row["kind"]]
            sentence += f": {abs(row['unfit_error']):.1f} {unit} too {more if row['unfit_error'] > 0 else less}"
        found.append(sentence)
    return found


def describe_left_out(rows: Sequence[Mapping[str, Any]], ranges: BlockedRanges) -> Iterator[str]:
    """Yield a sentence on the ranges that were left out as blocked, and one on repeats of an old value, if any.

    ``rows`` come from :func:`links`.
    """
    if ranges.blocked:
        verb = "was" if ranges.blocked == 1 else "were"
        yield f"{ranges.describe()} and {verb} left out: {_list_links(rows, 'nlos')}."
    if stale := sum(row["stale"] for row in rows):
        count = f"{stale:,} range{'' if stale == 1 else 's'}"
        yield f"The estimator left out {count} as stale repeats of an earlier value: {_list_links(rows, 'stale')}."


def _list_links(rows: Sequence[Mapping[str, Any]], column: str) -> str:
    """Name the links with the highest counts in a column."""
    counts = Counter({f"{row['robot']} and {row['peer']}": row[column] for row in rows if row[column]})
    listed = ", ".join(f"{count:,} between {pair}" for pair, count in counts.most_common(MAX_LISTED_LINKS))
    return f"{listed}; links.csv lists the others" if len(counts) > MAX_LISTED_LINKS else listed
