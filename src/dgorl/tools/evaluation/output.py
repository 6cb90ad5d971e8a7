"""Writes the result files of a run. ``docs/reference/outputs.md`` describes them.

The same log and configuration give byte-identical CSV and TUM files. Numbers are written so that they read back
exactly, and timing measurements appear only in summary.json.

``--smooth`` smooths the team poses too, except while another robot propagates the frame. ``run`` keeps the ``live``
folder of a fleet.
"""

import json
import platform
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict
from functools import cache
from itertools import islice
from math import nan
from pathlib import Path
from typing import Any

import msgspec
import numpy as np

import dgorl
from dgorl.configuration import Configuration, find_removals, overlay, site_map_of, supplied_settings
from dgorl.errors import DgorlError
from dgorl.estimate import TeamCalibration, TeamFormation, TeamPose
from dgorl.estimator.events import Event
from dgorl.estimator.pipeline.trace import Innovation, Weight
from dgorl.io.text import as_dict
from dgorl.logs.convert.tum import tum_stem
from dgorl.occupancy.setting import with_map_path
from dgorl.runtime.resources import peak_rss_mb
from dgorl.se2 import Array
from dgorl.tools.evaluation.blocked_ranges import count_blocked
from dgorl.tools.evaluation.exchanges import summarize_exchanges
from dgorl.tools.evaluation.links import Link, links
from dgorl.tools.evaluation.metrics import summarize
from dgorl.tools.evaluation.outages import describe_outages
from dgorl.tools.evaluation.overturned import find_overturned
from dgorl.tools.evaluation.records import PairRecord, Records
from dgorl.tools.evaluation.sensors import (
    as_rows,
    describe_wrong_settings,
    find_usual_odometry,
    list_judged_rows,
    suggest_settings,
)
from dgorl.tools.evaluation.stalls import find_stalls
from dgorl.tools.evaluation.suspicions import find_suspicions
from dgorl.tools.evaluation.world_scores import find_lone_truth, score_world_poses

HEADER = "t,x,y,theta,var_xx,var_xy,var_xt,var_yy,var_yt,var_tt,status,probability,age,reason,resolve_by"
HYPOTHESES_HEADER = "t,rank,probability,x,y,theta,var_xx,var_xy,var_xt,var_yy,var_yt,var_tt"
CALIBRATION_HEADER = "t,robot,peer,parameter,value,sigma,released"
LINKS_HEADER = "robot,peer,kind,readings,unfit,unfit_error,error,sigma"
LINK_COUNTS_HEADER = "nlos,stale,recorded"
EVENTS_HEADER = "t,robots,kind,cause,result,numbers"
FORMATION_HEADER = "t,robot_a,robot_b,weight,erpmg,components,rank,needed_rank"
TANGENT_HEADER = "var_tangent_xx,var_tangent_xy,var_tangent_xt,var_tangent_yy,var_tangent_yt,var_tangent_tt"
HEIGHT_HEADER = "z,z_sigma"
CONTROL_HEADER = "vx,vy,omega,reason_code,jumps,measurement_age,distance,distance_sigma,bearing,bearing_sigma"
STALL_HEADER = "stalled,ego_stalled"
TEAM_FRAME_HEADER = "t,robot,frame,x,y,theta,var_xx,var_xy,var_xt,var_yy,var_yt,var_tt,jumps"
_LINES_PER_WRITE = 1000
_UPPER = np.triu_indices(3)


def write(
    records: Records,
    configuration: Configuration,
    about: Mapping[str, Any],
    directory: Path,
    recorded: Mapping[Link, int] | None = None,
    base: Configuration | None = None,
) -> dict[str, Any]:
    """Write summary.json and all CSV and TUM files into a directory, and return the summary.

    Existing files are overwritten, so commands pass the staging folder of :func:`dgorl.io.output_files.output_folder`.
    ``about`` holds the first entries of the summary, such as ``log``, ``robots`` and ``initial``. ``recorded`` holds
    the number of measurements that the log has for each link, and ``base`` the log's own settings.
    Raises DgorlError if a robot's name is not a valid file name.
    """
    make_folder(directory)
    heights = any(record.height is not None for record in records.pairs.values())
    for record in (*records.pairs.values(), *records.world_positions.values()):
        ego = record.ego
        folder = make_folder(directory / "relative" / file_name(ego))
        name = file_name(record.peer)
        write_lines(folder / f"{name}.csv", csv_lines(record, heights))
        write_lines(folder / f"{tum_stem(name)}.tum", tum_lines(record.t[record.located], record.pose[record.located]))
        known = np.isfinite(record.truth).all(axis=1)
        if known.any():
            write_lines(folder / f"{tum_stem(name)}.truth.tum", tum_lines(record.t[known], record.truth[known]))
        if record.hypotheses:
            folder = make_folder(directory / "hypotheses" / file_name(ego))
            write_lines(folder / f"{name}.csv", hypotheses_lines(record))
    if records.team_poses:
        write_lines(directory / "team_frame.csv", team_frame_lines(records.team_poses))
    if records.formations:
        write_lines(directory / "formation.csv", formation_lines(records.formations))
    if records.calibrations:
        write_lines(directory / "calibration.csv", calibration_lines(records.calibrations))
    if records.events:
        write_lines(directory / "events.csv", events_lines(records.events))
    if records.trace and records.trace.innovations:
        write_lines(directory / "innovations.csv", trace_lines(records.trace.innovations))
    if records.trace and records.trace.weights:
        write_lines(directory / "weights.csv", trace_lines(records.trace.weights))
    overturned = find_overturned(records.events)
    link_rows = links((*records.readings, *records.tag_readings), records.left_out, recorded)
    if link_rows:
        write_lines(directory / "links.csv", links_lines(link_rows))
    calibration = as_rows(records.calibrations[-1]) if records.calibrations else []
    judged = list_judged_rows(records)
    supplied = supplied_settings(configuration)
    removals = {} if base is None else find_removals(supplied_settings(base), supplied)
    summary = {
        **about,
        **summarize(records),
        "calibration": calibration,
        **({"wrong_settings": wrong} if (wrong := describe_wrong_settings(judged, configuration)) else {}),
        **({"suggested_settings": suggest_settings(judged, configuration)} if wrong else {}),
        "odometry": find_usual_odometry(records.calibrations),
        "suspected": find_suspicions(records.between_robots()),
        "faulty": find_suspicions(records.between_robots(), overturned, with_cleared=False),
        "stalls": find_stalls(records.between_robots(), overturned, records.clear_links),
        **({"overturned": overturned} if overturned else {}),
        "links": link_rows,
        **_distribution(records, configuration),
        "process": {"cpu_s": time.process_time(), "peak_rss_mb": peak_rss_mb()},
        "configuration": with_map_path(as_dict(configuration), site_map_of(configuration)),
        "supplied_settings": with_map_path(overlay(supplied, removals), site_map_of(configuration)),
        "versions": versions(),
        **score_world_poses(records),
        "blocked_ranges": asdict(count_blocked(records.readings, records.left_out)),
    }
    if alone := find_lone_truth(records):
        summary["truth_without_peers"] = alone
    if records.outages:
        summary["faults"] = [*about.get("faults", ()), *describe_outages(records.outages)]
    text = json.dumps(summary, indent=2, ensure_ascii=False, allow_nan=False)
    write_lines(directory / "summary.json", [text])
    return summary


def _distribution(records: Records, configuration: Configuration) -> dict[str, Any]:
    """Return the summary entry on distributed optimization, or no entry if it was not used."""
    if not records.exchanges:
        return {}
    return {"distribution": summarize_exchanges(records.exchanges, configuration.distribution)}


def versions() -> dict[str, str]:
    """Return the versions of the software that computed the results."""
    return {"dgorl": dgorl.__version__, "python": platform.python_version(), "numpy": np.__version__}


def csv_lines(record: PairRecord, heights: bool = False) -> Iterator[str]:
    """Yield the lines of ``relative/EGO/PEER.csv``. The pose fields are empty for updates without a pose.

    ``heights`` adds the columns ``z`` and ``z_sigma``.
    """
    optional = [] if record.data is None else ["data"], [HEIGHT_HEADER] if heights else []
    yield ",".join([HEADER, *optional[0], TANGENT_HEADER, *optional[1], CONTROL_HEADER, STALL_HEADER])
    count = len(record.t)
    tangent = None if record.tangent is None else record.tangent[:, _UPPER[0], _UPPER[1]]
    columns: list[Iterable[str]] = [
        _rows(np.column_stack([record.t, record.pose, record.covariance[:, _UPPER[0], _UPPER[1]]]), missing=""),
        map(str, record.status),
        _rows(np.column_stack([record.probability, record.age])),
        _quoted(record.reason),
        _quoted(record.resolve_by),
        *([] if record.data is None else [record.data]),
        _whole_rows(tangent, count, 6),
        *([_whole_rows(record.height, count, 2)] if heights else []),
        [",,"] * count if record.velocity is None else _rows(record.velocity, missing=""),
        *([""] * count if column is None else map(str, column) for column in (record.reason_code, record.jumps)),
        [""] * count if record.measurement_age is None else _rows(record.measurement_age[:, None], missing=""),
        [",,,"] * count if record.polar is None else _rows(record.polar, missing=""),
        ["0,0"] * count if record.stalled is None else (f"{peer:d},{ego:d}" for peer, ego in record.stalled.tolist()),
    ]
    yield from map(",".join, zip(*columns, strict=True))


def hypotheses_lines(record: PairRecord) -> Iterator[str]:
    """Yield the lines of ``hypotheses/EGO/PEER.csv``: the candidate poses of a peer, the most probable one first."""
    yield f"{HYPOTHESES_HEADER},{TANGENT_HEADER}"
    ranked = [(k, *each) for k, own in sorted(record.hypotheses.items()) for each in enumerate(own, 1)]
    numbers = _rows(np.array([[h.probability, *h.pose, *h.covariance[_UPPER]] for _, _, h in ranked]))
    tangents = [[nan] * 6 if h.tangent_covariance is None else h.tangent_covariance[_UPPER] for _, _, h in ranked]
    columns = numbers, _whole_rows(np.array(tangents).reshape(-1, 6), len(ranked), 6)
    for (k, rank, _), *fields in zip(ranked, *columns, strict=True):
        yield ",".join([_number(record.t[k]), str(rank), *fields])


def team_frame_lines(poses: Mapping[str, Mapping[float, TeamPose]]) -> Iterator[str]:
    """Yield the lines of ``team_frame.csv``: each robot's pose in the team frame, whenever it has one."""
    rows, quoted = sorted((t, robot) for robot, own in poses.items() for t in own), cache(quote)
    found = [poses[robot][t] for t, robot in rows]
    numbers = _rows(np.array([[*each.pose, *each.covariance[_UPPER]] for each in found]))
    has_heights = any(each.z is not None for each in found)
    heights = _rows(np.array([(each.z, each.z_sigma) for each in found], dtype=float), missing="")
    yield f"{TEAM_FRAME_HEADER},{HEIGHT_HEADER}" if has_heights else TEAM_FRAME_HEADER
    for (t, robot), each, fields, height in zip(rows, found, numbers, heights, strict=True):
        line = f"{_number(t)},{quoted(robot)},{quoted(each.frame)},{fields},{each.jumps}"
        yield f"{line},{height}" if has_heights else line


def formation_lines(formations: Iterable[TeamFormation]) -> Iterator[str]:
    """Yield the lines of ``formation.csv``: which robots measure each other, and the observability test, every 5 s."""
    yield FORMATION_HEADER
    for formation in formations:
        verdict = [str(formation.components), str(formation.rank), str(formation.needed_rank)]
        for edge in formation.edges:
            robots = [quote(edge.a), quote(edge.b)]
            yield ",".join([_number(formation.stamp), *robots, _number(edge.weight), str(int(edge.kept)), *verdict])


def events_lines(events: Iterable[Event]) -> Iterator[str]:
    """Yield the lines of ``events.csv``: the estimator's decisions."""
    yield EVENTS_HEADER
    for event in events:
        numbers = " ".join(f"{name}={value:.4g}" for name, value in event.numbers)
        yield ",".join([_number(event.stamp), _field(event.robots), *event.words, numbers])


def trace_lines(rows: Sequence[Innovation | Weight]) -> Iterator[str]:
    """Yield the lines of ``innovations.csv`` or ``weights.csv``, whose columns are the fields of the rows."""
    yield ",".join(rows[0]._fields)
    yield from (",".join(map(_field, row)) for row in rows)


def _field(value: object) -> str:
    if isinstance(value, tuple):
        return quote(" ".join(value))
    return quote(value) if isinstance(value, str) else str(value)


def calibration_lines(calibrations: Iterable[TeamCalibration]) -> Iterator[str]:
    """Yield the lines of ``calibration.csv``: the sensor calibration that was estimated online, every 5 s."""
    yield CALIBRATION_HEADER
    quoted = cache(quote)
    for calibration in calibrations:
        stamp, rows = _number(calibration.stamp), as_rows(calibration)
        for row, numbers in zip(rows, _rows(np.array([(row["value"], row["sigma"]) for row in rows])), strict=True):
            names = f"{quoted(row['robot'])},{quoted(row['peer'])},{row['parameter']}"
            yield f"{stamp},{names},{numbers},{int(row['released'])}"


def links_lines(rows: Iterable[Mapping[str, Any]]) -> Iterator[str]:
    """Yield the lines of ``links.csv``: residual statistics for each pair of robots and kind of measurement."""
    yield f"{LINKS_HEADER},{LINK_COUNTS_HEADER}"
    for row in rows:
        fields = [quote(row["robot"]), quote(row["peer"]), row["kind"], str(row["readings"])]
        numbers = (row[name] for name in ("unfit", "unfit_error", "error", "sigma"))
        fields += ("" if number is None else _number(number) for number in numbers)
        fields += ("" if row[name] is None else str(row[name]) for name in LINK_COUNTS_HEADER.split(","))
        yield ",".join(fields)


def tum_lines(t: Array, pose: Array) -> Iterator[str]:
    """Yield planar poses of shape (T, 3) as lines of a TUM trajectory file: ``t x y z qx qy qz qw``."""
    half = pose[:, 2] / 2
    positions = _rows(np.column_stack([t, pose[:, :2]]))
    rotations = _rows(np.column_stack([np.sin(half), np.cos(half)]))
    for position, rotation in zip(positions, rotations, strict=True):
        yield f"{position},0,0,0,{rotation}".replace(",", " ")


def make_folder(path: Path) -> Path:
    """Create a folder unless it exists, and return it."""
    path.mkdir(parents=True, exist_ok=True)
    return path


def write_lines(path: Path, lines: Iterable[str]) -> None:
    """Write a text file with Unix line endings."""
    with path.open("w", encoding="utf-8", newline="\n") as file:
        remaining = iter(lines)
        while chunk := list(islice(remaining, _LINES_PER_WRITE)):
            file.write("\n".join(chunk) + "\n")


def _number(value: float) -> str:
    """Return the shortest text that reads back as exactly this number."""
    return repr(float(value))


def _rows(values: Array, missing: str = "nan") -> list[str]:
    """Return each row of an array (N, M) as the fields that :func:`_number` gives, with ``missing`` for NaN."""
    if not len(values):
        return []
    values = np.asarray(values, dtype=float)
    # msgspec finds the same digits as repr many times faster, but it spells exponents and infinity differently.
    sizes, cells = np.abs(values), values.astype(object)
    is_special = ((sizes < 1e-4) & (sizes > 0)) | (sizes >= 1e16)
    cells[is_special] = list(map(repr, values[is_special].tolist()))
    text = msgspec.json.encode(cells.tolist()).translate(None, b'"').decode()
    return text[2:-2].replace("null", missing).split("],[")


def _whole_rows(values: Array | None, count: int, width: int) -> list[str]:
    """Return ``count`` rows of ``width`` fields. A row is empty unless all its values are finite."""
    if values is None:
        return ["," * (width - 1)] * count
    return _rows(np.where(np.isfinite(values).all(axis=1, keepdims=True), values, nan), missing="")


def _quoted(texts: Sequence[str]) -> Iterator[str]:
    return map(cache(quote), texts)


def quote(text: str) -> str:
    """Return text as a CSV field. A leading apostrophe stops spreadsheets from evaluating it as a formula."""
    if text.startswith(("=", "+", "-", "@", "\t", "\r")):
        text = f"'{text}"
    return '"' + text.replace('"', '""') + '"' if any(c in text for c in ',"\r\n') else text


def file_name(robot: str) -> str:
    """Return a robot's name for use in a path. Raises DgorlError if it would leave the folder."""
    if robot in (".", "..") or any(c in robot for c in "/\\\0"):
        raise DgorlError(f"robot {robot!r}: this name cannot be used as a file name; rename the robot in the log")
    return robot
