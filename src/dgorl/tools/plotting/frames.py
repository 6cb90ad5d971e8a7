"""Transform one robot's relative estimates into a common frame for drawing."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from dgorl.estimate import Status
from dgorl.measurements import WORLD
from dgorl.se2 import Array, compose, inverse
from dgorl.tools.evaluation.records import Records, truth_at
from dgorl.tools.plotting.style import GREY, has_heading

if TYPE_CHECKING:
    from matplotlib.axes import Axes

MAX_DURATION_S = 120.0
"""The seconds at the end of a run that are drawn. Longer trajectories become unreadable."""


@dataclass(frozen=True)
class TeamView:
    """One robot's (the ego's) estimates and the ground truth, in a common frame at the times ``t`` (T,).

    ``ego_pose`` is T_frame_ego with shape (T, 3). ``estimates`` and ``truth`` map robots to (T, 3) poses that are NaN
    where unknown. While a peer is ambiguous, its best candidate pose is in ``candidates`` instead of ``estimates``.
    ``located`` maps robots to (T,) booleans.

    ``note`` describes the frame, and ``labels`` are the axis labels. ``start`` is the timestamp of the run's first
    update. ``unknown_headings`` names the peers whose heading is unknown at the last update, and ``tags`` those of
    them that are estimated as tags.
    """

    ego: str
    t: Array
    ego_pose: Array
    estimates: Mapping[str, Array]
    located: Mapping[str, NDArray[np.bool_]]
    candidates: Mapping[str, Array]
    truth: Mapping[str, Array]
    note: str
    labels: tuple[str, str]
    start: float
    is_body_frame: bool = False
    unknown_headings: frozenset[str] = frozenset()
    tags: frozenset[str] = frozenset()
    is_world_frame: bool = False


def has_world_estimate(records: Records, ego: str) -> bool:
    """Return whether the ego is the world or has ever estimated it, however uncertainly."""
    world = records.pairs.get((ego, WORLD))
    return ego == WORLD or (world is not None and bool(np.isfinite(world.pose).any()))


def team_view(records: Records, ego: str, longest: float | None = None) -> TeamView:
    """Return the team as the robot ``ego`` estimated it in the last ``longest`` seconds of a run (default: 120).

    The frame is the world frame if the ego is the world or has estimated it. Otherwise it is the ground-truth frame,
    with the ego at its true pose. Without ground truth, it is the ego's body frame.
    """
    stamps = records.stamps
    recent = stamps >= stamps[-1] - (MAX_DURATION_S if longest is None else longest)
    t = stamps[recent]
    peers = records.of(ego)
    robots = [robot for robot in sorted({ego, *peers}) if robot in records.truth]
    truth = {robot: truth_at(records.truth, robot, t) for robot in robots}
    ambiguous = {peer: record.having(Status.AMBIGUOUS)[recent] for peer, record in peers.items()}
    relative = {peer: np.where(ambiguous[peer][:, None], np.nan, record.pose[recent]) for peer, record in peers.items()}
    relative_candidates = {
        peer: np.where(ambiguous[peer][:, None], record.pose[recent], np.nan) for peer, record in peers.items()
    }
    world = records.pairs.get((ego, WORLD))
    labels, is_body_frame = ("x [m]", "y [m]"), False
    knows_world = has_world_estimate(records, ego)
    if ego == WORLD:
        ego_pose, note, known = np.zeros((len(t), 3)), "world frame", dict[str, Array]()
    elif world is not None and knows_world:
        ego_pose = inverse(world.pose[recent])
        note, known = f"world frame, as estimated by {ego}", {ego: ego_pose}
    elif np.isfinite(truth_at(records.truth, ego, t)).any():
        ego_pose = truth[ego]
        note, known = f"ground-truth frame, with {ego} at its true pose", {}
    else:
        is_body_frame = True
        ego_pose, truth = np.zeros((len(t), 3)), {}
        note, known = f"body frame of {ego}", {ego: ego_pose}
        labels = f"forward of {ego} [m]", f"left of {ego} [m]"
    estimates = known | {peer: compose(ego_pose, pose) for peer, pose in relative.items()}
    candidates = {peer: compose(ego_pose, pose) for peer, pose in relative_candidates.items()}
    located = {peer: record.located[recent] for peer, record in peers.items()}
    located[ego] = np.ones(len(t), dtype=bool)
    unknown = frozenset(
        peer for peer, record in peers.items() if not has_heading(record.covariance[-1], record.status[-1])
    )
    start, tags = float(stamps[0]), frozenset(peer for peer, record in peers.items() if record.as_tag[-1])
    return TeamView(
        ego,
        t,
        ego_pose,
        estimates,
        located,
        candidates,
        truth,
        note,
        labels,
        start,
        is_body_frame,
        unknown,
        tags,
        is_world_frame=knows_world,
    )


def decorate(axes: Axes, view: TeamView, title: str) -> None:
    """Give a map equal scales, axis labels, a title and a note that names its frame."""
    axes.set_aspect("equal", adjustable="datalim")
    axes.margins(0.08)
    axes.set(xlabel=view.labels[0], ylabel=view.labels[1])
    axes.set_title(title, pad=18)
    axes.annotate(view.note, (0, 1), (0, 5), "axes fraction", "offset points", fontsize=8, color=GREY)
