"""Convert the records of a run into the plain, rounded data that report.js draws."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from math import inf, isfinite
from typing import Any

import numpy as np
from numpy.typing import NDArray

from dgorl.estimate import Edge, LinkState, PeerHypothesis, Status, TeamFormation, TeamPose, WorldCandidate, WorldStatus
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.geometry.ellipse import major_sigma
from dgorl.io.text import printable
from dgorl.measurements import WORLD
from dgorl.occupancy.grid import OccupancyMap
from dgorl.se2 import Array
from dgorl.tools.evaluation.blocked_ranges import BlockedRanges
from dgorl.tools.evaluation.metrics import CHI2_95_2DOF, heading_error, position_error
from dgorl.tools.evaluation.obstacles import describe_nlos_bias, find_mapped_links
from dgorl.tools.evaluation.records import PairRecord, Records, truth_at
from dgorl.tools.evaluation.sensors import describe_odometry, find_usual_odometry
from dgorl.tools.evaluation.stalls import find_stalls
from dgorl.tools.evaluation.summary_findings import find_incidents, read_findings
from dgorl.tools.evaluation.world_scores import has_measured_world
from dgorl.tools.plotting.frames import has_world_estimate, team_view
from dgorl.tools.plotting.page.decisions import encode_events, encode_innovations
from dgorl.tools.plotting.page.range_links import encode_range_links
from dgorl.tools.plotting.page.site_map import SiteMap, draw_site_map
from dgorl.tools.plotting.page.timeline import encode_incidents, encode_zones, longest_silence, time_axis
from dgorl.tools.plotting.page.verdicts import encode_verdicts
from dgorl.tools.plotting.sensors import panel_labels, parameter_series
from dgorl.tools.plotting.style import OUTLIER_SIGMA, ROBOTS, STATUSES, colors_of, has_heading, on_dark

MAX_SAMPLES = 100_000
"""Limit on pairs × updates in one report. Longer runs are subsampled in time."""
MAX_CANDIDATES = 5
"""Number of candidate poses shown for an ambiguous peer."""
LEAST_PROBABILITY = 0.02
"""A less probable candidate on the site map is not drawn."""
MAX_SERIES = 40
"""The largest number of lines that are drawn for one calibration parameter. More could not be told apart."""
SILENCE_MESSAGE = "The selected robot reported no estimate at this time.", ""
UNUSED_SITE_MAP = (
    "Warning: the site map is not drawn, and its walls are not used, because nothing has a world pose; "
    "add fixes or surveyed anchors, or remove the map."
)
STATUS_DIGITS = {status: str(digit) for digit, status in enumerate(Status)}

Losses = Sequence[tuple[float, Sequence[tuple[str, str, float]]]]
"""Message loss over time: timestamps in seconds, each with a list of (sender, receiver, fraction lost)."""
Rows = NDArray[np.int64]
"""For each time in the report, an index into one robot's updates, or -1 if there is no matching update."""


def contents(
    records: Records,
    summary: Mapping[str, Any],
    losses: Losses = (),
    site_map: SiteMap | None = None,
    used_map: OccupancyMap | None = None,
) -> dict[str, Any]:
    """Return everything that the report shows, ready for JSON. ``summary`` is the content of summary.json.

    Times are in seconds since the first update. Live robots update at different times, so each robot's latest estimate
    is shown on a common time axis. Control characters in all text are escaped.
    ``used_map`` is the estimator's map, which is drawn unless ``site_map`` gives another picture.
    """
    summary = {
        **summary,
        "stalls": find_stalls(records.between_robots(), summary.get("overturned"), records.clear_links),
    }
    in_graph = {robot for formation in records.formations for robot in formation.robots if robot != WORLD}
    pairs = {ego: records.of(ego) for ego in records.egos}
    robots = sorted({*pairs, *(peer for peers in pairs.values() for peer in peers), *records.truth, *in_graph})
    stamps = {ego: next((record.t for record in peers.values()), records.stamps) for ego, peers in pairs.items()}
    longest = max(stamps.values(), key=len)
    stride = max(-(-sum(map(len, pairs.values())) * len(longest) // MAX_SAMPLES), 1)
    silence_s = longest_silence(summary.get("configuration", {}).get("period", 0.0))
    t = time_axis(stamps.values(), stride, silence_s)
    start = float(t[0])
    common_rows = _latest_rows(records.stamps, t, silence_s)
    rows = {ego: _latest_rows(own, t, silence_s) for ego, own in stamps.items()}
    messages: dict[tuple[str, str], int] = {SILENCE_MESSAGE: 0}
    edges = records.links or [()] * len(records.formations)
    link_states: Sequence[Mapping[tuple[str, str], LinkState]] = records.link_states or [{}] * len(records.formations)
    blocked = [set[tuple[str, str]]()] * len(records.formations)
    if used_map is not None:
        site_map = site_map or draw_site_map(used_map)
        blocked = list(find_mapped_links(records, used_map))
    warnings = _list_warnings(summary)
    if site_map and not has_world_frame(records):
        warnings.append(UNUSED_SITE_MAP)
    return {
        "robots": robots,
        "colors": palette(robots),
        "statuses": status_palette(),
        "start": start,
        "stride": stride,
        "zones": encode_zones(t),
        "incidents": sanitize(encode_incidents(summary, start, float(t[-1]))),
        "events": sanitize(encode_events(records.events, start)),
        "innovations": sanitize(encode_innovations(records.trace.innovations if records.trace else (), start)),
        "warnings": sanitize(warnings),
        "reported": {ego: "".join("01"[row >= 0] for row in own.tolist()) for ego, own in rows.items()},
        "t": column(t - start),
        "truth": {robot: _columns(truth_at(records.truth, robot, t)) for robot in records.truth},
        "views": {ego: _encode_view(replace(records, stamps=stamps[ego]), ego, rows[ego]) for ego in records.egos},
        "site_map": site_map and asdict(site_map),
        "obstacle_note": " ".join(describe_nlos_bias(summary.get("calibration", ()))),
        "world_shares": _find_world_shares(records, stamps, is_expected="no_world_pose" in summary),
        "is_world_first": has_measured_world(summary),
        "verdicts": encode_verdicts({ego: _list_verdicts(records, ego, stamps[ego], rows[ego]) for ego in stamps}),
        "world_positions": {
            ego: {
                "pose": _columns(_take(each.pose, rows[ego])),
                "ellipse": _columns(_take(ellipse(each.covariance), rows[ego])),
            }
            for ego, each in records.world_positions.items()
        },
        "trajectories": {
            method: {robot: _columns(_take(positions, common_rows)) for robot, positions in each.items()}
            for method, each in records.trajectories.items()
        },
        "pairs": {
            ego: {peer: _encode_pair(record, rows[ego], messages) for peer, record in peers.items()}
            for ego, peers in pairs.items()
        },
        "messages": sanitize(list(messages)),
        "checkpoints": [
            _encode_checkpoint(*each, robots, start)
            for each in zip(records.formations, edges, link_states, blocked, strict=True)
        ],
        "range_links": encode_range_links(records, t),
        "blocked_note": f"{ranges.describe()}." if (ranges := BlockedRanges.from_summary(summary)).blocked else "",
        "tag_links": _encode_tag_links(records.tag_readings, start),
        "losses": [{"t": round(stamp - start, 3), "links": links} for stamp, links in losses],
        "calibration": _encode_calibration(records, start),
        "update_ms": {ego: column(_take(1e3 * seconds, rows[ego]), 2) for ego, seconds in records.tick_s.items()},
        "summary": sanitize(summary),
    }


def has_world_frame(records: Records) -> bool:
    """Return whether any estimate of a run is in the world frame."""
    frames = (pose.frame for own in records.team_poses.values() for pose in own.values())
    return (
        WORLD in frames
        or bool(records.world_positions)
        or any(records.world_candidates.values())
        or any(has_world_estimate(records, ego) for ego in records.egos)
    )


def _list_warnings(summary: Mapping[str, Any]) -> list[str]:
    """Return the sentences for the top of the page."""
    found = [*find_incidents(summary), *read_findings(summary, "diagnosis"), *read_findings(summary, "no_world_pose")]
    return [
        *(f"Fault: {fault.what}. To fix it, {fault.advice}." for fault in read_findings(summary, "faults")),
        *(f"Warning: {each.what}; {each.advice}." if each.advice else f"Warning: {each.what}." for each in found),
        *(f"Warning: {what}." for what in summary.get("wrong_settings", ())),
    ]


def _find_world_shares(records: Records, stamps: Mapping[str, Array], *, is_expected: bool) -> dict[str, float]:
    """Return the share of its updates in which each robot had a world pose, or nothing for a team without a world."""
    shares = {}
    for ego in records.egos:
        if ego != WORLD:
            count = sum(pose.frame == WORLD for pose in records.team_poses.get(ego, {}).values())
            shares[ego] = count / max(len(stamps[ego]), 1)
    return shares if is_expected or any(shares.values()) else {}


def _list_verdicts(records: Records, ego: str, stamps: Array, rows: Rows) -> list[WorldStatus | None]:
    """Return the status of a robot's world pose at each time of the report, given the times of its updates."""
    own = records.verdicts.get(ego, {})
    return [own.get(float(stamps[row])) if row >= 0 else None for row in rows.tolist()]


def _latest_rows(stamps: Array, t: Array, silence_s: float) -> Rows:
    """Return the index of the latest timestamp at or before each time in ``t``, or -1 if there is no recent one."""
    rows = np.searchsorted(stamps, t + 1e-6, side="right") - 1
    rows[(rows >= 0) & (t - stamps[rows] > silence_s)] = -1
    return rows


def _take(values: Array, rows: Rows) -> Array:
    """Select rows of an array. The index -1 gives NaN."""
    selected = np.array(values[rows], dtype=float)
    selected[rows < 0] = np.nan
    return selected


def palette(robots: Sequence[str]) -> dict[str, list[str]]:
    """Return each robot's colors for the light and the dark theme."""
    return {robot: [color, on_dark(color)] for robot, color in colors_of(robots).items()}


def status_palette() -> dict[str, list[str]]:
    """Return each status's colors for the light and the dark theme. The same color is legible in both."""
    return {str(status): [color, color] for status, color in STATUSES.items()}


def sanitize(value: Any) -> Any:
    """Return a copy of nested data in which the control characters of every string are escaped."""
    if isinstance(value, str):
        return printable(value)
    if isinstance(value, Mapping):
        return {printable(str(key)): sanitize(item) for key, item in value.items()}
    return [sanitize(item) for item in value] if isinstance(value, list | tuple) else value


def column(values: Array, digits: int = 3) -> list[float | None]:
    """Round an array into a list for JSON. NaN and infinity become None."""
    return [value if isfinite(value) else None for value in np.round(values, digits).tolist()]


def ellipse(covariance: Array) -> Array:
    """Return the 95 % position ellipses of pose covariances with shape (..., 3, 3).

    The result has shape (..., 3): the major and minor semi-axes in meters, and the major axis's direction in radians.
    """
    a, b, c = covariance[..., 0, 0], covariance[..., 0, 1], covariance[..., 1, 1]
    middle, half = (a + c) / 2, np.hypot((a - c) / 2, b)
    axes = np.sqrt(CHI2_95_2DOF * np.clip([middle + half, middle - half], 0.0, None))
    return np.stack([*axes, np.arctan2(2 * b, a - c) / 2], axis=-1)


def heading_bound(covariance: Array) -> Array:
    """Return the 95 % bound on the heading error in degrees, for pose covariances with shape (..., 3, 3)."""
    return np.asarray(np.degrees(1.96 * np.sqrt(np.clip(covariance[..., 2, 2], 0.0, None))))


def world_candidates(found: Sequence[WorldCandidate]) -> list[dict[str, Any]]:
    """Encode the candidates of a robot that is searched for on the site map, except for the improbable ones."""
    return candidates([each for each in found if each.probability >= LEAST_PROBABILITY])


def candidates(hypotheses: Sequence[PeerHypothesis | WorldCandidate]) -> list[dict[str, Any]]:
    """Encode the most probable of some candidate poses for the map."""
    return [
        {
            "probability": round(float(hypothesis.probability), 3),
            "pose": column(hypothesis.pose),
            "ellipse": column(ellipse(hypothesis.covariance)),
            "has_heading": has_heading(hypothesis.covariance),
        }
        for hypothesis in hypotheses[:MAX_CANDIDATES]
    ]


def _columns(table: Array) -> list[list[float | None]]:
    return [column(values) for values in table.T]


def _encode_view(records: Records, ego: str, rows: Rows) -> dict[str, Any]:
    """Return, for the report, the frame in which the map of the robot ``ego`` is drawn, and its pose there over time.

    ``rows`` selects the update to show at each time of the report.
    """
    view = team_view(records, ego, inf)
    own = records.team_poses.get(ego, {})
    in_world = np.array([site_pose(own.get(stamp)) or (np.nan,) * 4 for stamp in records.stamps.tolist()])
    searched = records.world_candidates.get(ego, {})
    shown = {k: float(records.stamps[row]) for k, row in enumerate(rows.tolist()) if row >= 0}
    return {
        "note": view.note,
        "is_body_frame": view.is_body_frame,
        "is_world_frame": view.is_world_frame,
        "pose": _columns(_take(view.ego_pose, rows)),
        "world_pose": _columns(_take(in_world, rows)) if np.isfinite(in_world).any() else None,
        "world_candidates": {k: world_candidates(searched[stamp]) for k, stamp in shown.items() if stamp in searched},
    }


def site_pose(own: TeamPose | None) -> tuple[float, ...] | None:
    """Return a robot's x, y, heading and position standard deviation in the world frame, if it knows them."""
    if own is None or own.frame != WORLD:
        return None
    (xx, xy), (_, yy) = own.covariance[:2, :2].tolist()
    return *own.pose.tolist(), major_sigma(xx, xy, yy)


def _encode_pair(record: PairRecord, rows: Rows, messages: dict[tuple[str, str], int]) -> dict[str, Any]:
    """Encode one robot's estimates of one peer as columns for the report.

    Its (reason, advice) texts are added to the shared index ``messages``. ``status``, ``has_heading``, ``as_tag`` and
    ``stalled`` are strings with one digit per update. ``message_changes`` holds a pair of update index and message
    index for every change of the message.
    """
    message_changes: list[list[int]] = []
    for k, row in enumerate(rows):
        message = (record.reason[row], record.resolve_by[row]) if row >= 0 else SILENCE_MESSAGE
        index = messages.setdefault(message, len(messages))
        if not message_changes or message_changes[-1][1] != index:
            message_changes.append([k, index])
    covariance = _take(record.covariance, rows)
    statuses = [record.status[row] if row >= 0 else Status.ISOLATED for row in rows]
    as_tag = record.as_tag[rows] & (rows >= 0)
    stalled = (rows >= 0) & (record.stalled is not None and record.stalled[rows, 0])
    return {
        "pose": _columns(_take(record.pose, rows)),
        "ellipse": _columns(ellipse(covariance)),
        "heading_bound": column(np.where(as_tag, np.nan, heading_bound(covariance)), 1),
        "as_tag": "".join("01"[each] for each in as_tag.tolist()),
        "stalled": "".join("01"[each] for each in stalled.tolist()),
        "is_tag": record.is_tag,
        "has_heading": "".join("01"[known] for known in map(has_heading, covariance, statuses, strict=True)),
        "position_error": column(_take(np.hypot(*position_error(record).T), rows)),
        "heading_error": column(np.where(as_tag, np.nan, _take(np.degrees(heading_error(record)), rows)), 1),
        "height": None if record.height is None else _columns(_take(record.height, rows)),
        "true_height": None if record.true_height is None else column(_take(record.true_height, rows)),
        "status": "".join(STATUS_DIGITS[status] for status in statuses),
        "message_changes": message_changes,
        "candidates": {
            k: candidates(record.hypotheses[row]) for k, row in enumerate(rows.tolist()) if row in record.hypotheses
        },
    }


def _encode_checkpoint(
    formation: TeamFormation,
    edges: Sequence[Edge],
    states: Mapping[tuple[str, str], LinkState],
    blocked: set[tuple[str, str]],
    robots: Sequence[str],
    start: float,
) -> dict[str, Any]:
    """Return, for the report, which robots measure each other at one checkpoint.

    Each such pair becomes [robot index, robot index, line style]. The site map has an obstacle on those ``blocked``,
    which are listed as ``mapped``.
    """
    by_pair: dict[tuple[str, str], list[Edge]] = {}
    for edge in edges:
        by_pair.setdefault(_sorted_pair(edge.a, edge.b), []).append(edge)
    pairs = sorted({*(_sorted_pair(link.a, link.b) for link in formation.edges), *states})
    styles = {pair: _link_style(states.get(pair), by_pair.get(pair, [])) for pair in pairs}
    return {
        "t": round(formation.stamp - start, 3),
        "links": [[robots.index(a), robots.index(b), style] for (a, b), style in styles.items()],
        "mapped": [[robots.index(a), robots.index(b)] for a, b in sorted(blocked & states.keys())],
        "moving": sum(link.kept for link in formation.edges),
        "rank": [formation.rank, formation.needed_rank],
    }


def _encode_tag_links(edges: Sequence[Edge], start: float) -> list[dict[str, Any]]:
    """Return the links of tags in each interval between checkpoints, as [name, name, line style].

    A link is an outlier if most of its measurements in the interval are. An interval without any ends the links.
    """
    bins = defaultdict[int, dict[tuple[str, str], list[bool]]](dict)
    for edge in edges:
        links = bins[int((edge.stamp - start) // CHECKPOINT_INTERVAL)]
        links.setdefault(_sorted_pair(edge.a, edge.b), []).append(abs(edge.residual) > OUTLIER_SIGMA)
    last = max(bins, default=0)
    return [
        {
            "t": k * CHECKPOINT_INTERVAL,
            "links": [
                [*pair, "outlier" if 2 * sum(flags) > len(flags) else "fits"] for pair, flags in sorted(bins[k].items())
            ],
        }
        for k in sorted({*bins, *(k + 1 for k in bins if k < last)})
    ]


def _sorted_pair(a: str, b: str) -> tuple[str, str]:
    return min(a, b), max(a, b)


def _link_style(state: LinkState | None, edges: Sequence[Edge]) -> str:
    """Return the line style (a key of LINK_STYLES in map.js) for the link between two robots on the map.

    A link with range measurements has a ``state`` from the estimator, which is used. Other links are classified by the
    latest residuals of their measurements, ``edges``.
    """
    if state is not None:
        return str(state)
    if not edges:
        return "unused"
    return "outlier" if any(abs(edge.residual) > OUTLIER_SIGMA for edge in edges) else "consistent"


def _encode_calibration(records: Records, start: float) -> dict[str, Any]:
    """Encode each calibration parameter for the report, with its labels and one time series per robot, pair or team."""
    parameters = {}
    for name, series in parameter_series(records.calibrations).items():
        title, unit, nominal = panel_labels(name)
        shown = {", ".join(owners) or "team": _columns(table) for owners, table in sorted(series.items())[:MAX_SERIES]}
        parameters[name] = {"title": title, "unit": unit, "nominal": nominal, "series": shown}
    notes = describe_odometry(find_usual_odometry(records.calibrations))
    return {
        "t": [round(calibration.stamp - start, 3) for calibration in records.calibrations],
        "parameters": parameters,
        "notes": sanitize(notes),
        "palette": [[color, on_dark(color)] for color in ROBOTS],
    }
