"""The map of a single estimate: its frame, labels and candidate poses."""

from math import pi

import numpy as np
import pytest
from matplotlib.backends.backend_agg import FigureCanvasAgg
from matplotlib.figure import Figure

from dgorl.estimate import PeerEstimate, PeerHypothesis, Status
from dgorl.measurements import WORLD
from dgorl.tools.plotting.live import MIN_EXTENT_M, draw_live

COVARIANCE = np.diag([0.04, 0.09, 0.01])


def peer(status: Status, *pose: float, candidates: tuple[tuple[float, float], ...] = ()) -> PeerEstimate:
    hypotheses = tuple(PeerHypothesis(0.5, np.array([x, y, 0.0]), COVARIANCE) for x, y in candidates)
    pose_and_covariance = (np.array(pose), COVARIANCE) if pose else (None, None)
    return PeerEstimate(*pose_and_covariance, status, 1.0, 0.0, hypotheses=hypotheses)


def draw_peers(peers: dict[str, PeerEstimate]) -> tuple:
    figure = Figure()
    FigureCanvasAgg(figure)
    axes = figure.add_subplot()
    for _ in range(2):  # The second call must replace the first drawing.
        draw_live(axes, "r1", peers, ("r1", "r2", "r3", "r4"), "note")
        figure.canvas.draw()
    robots = [line for line in axes.lines if line.get_marker() == "o"]
    points = {tuple(np.round([line.get_xdata()[0], line.get_ydata()[0]], 6)) for line in robots}
    return axes, points, {text.get_text() for text in axes.texts}


def test_in_the_robots_own_frame() -> None:
    peers = {"r2": peer(Status.TRACKED, 3.0, 1.0, 0.5), "r3": peer(Status.UNOBSERVABLE, -2.0, 0.0, 0.0)}
    axes, points, texts = draw_peers({**peers, "r4": peer(Status.ISOLATED)})
    assert points == {(0.0, 0.0), (3.0, 1.0), (-2.0, 0.0)}
    assert {"r1", "r2", "r3: unobservable", "note"} <= texts
    assert not any("r4" in text for text in texts)
    assert axes.get_xlabel() == "forward of r1 [m]"


def test_in_the_world_frame_where_it_is_known() -> None:
    # r1 is at (5, 0) and faces +y.
    world = peer(Status.TRACKED, 0.0, 5.0, -pi / 2)
    axes, points, texts = draw_peers({"r2": peer(Status.TRACKED, 1.0, 0.0, 0.0), WORLD: world})
    assert points == {(5.0, 0.0), (5.0, 1.0)}
    assert WORLD not in texts
    assert axes.get_xlabel() == "x [m]"


def test_all_candidate_poses_are_drawn() -> None:
    ambiguous = peer(Status.AMBIGUOUS, 1.0, 2.0, 0.0, candidates=((1.0, 2.0), (1.0, -2.0)))
    _, points, texts = draw_peers({"r2": ambiguous})
    assert points == {(0.0, 0.0), (1.0, 2.0), (1.0, -2.0)}
    assert "r2? 50 %" in texts


def test_the_map_has_a_minimum_size() -> None:
    axes, points, _ = draw_peers({})
    assert points == {(0.0, 0.0)}
    assert min(np.ptp(axes.get_xlim()), np.ptp(axes.get_ylim())) >= MIN_EXTENT_M


@pytest.mark.parametrize(
    ("status", "heading_variance", "is_drawn"),
    [
        (Status.TRACKED, 0.01, True),
        (Status.POSITION, 0.01, False),
        (Status.UNOBSERVABLE, 0.01, True),
        (Status.UNOBSERVABLE, 0.5, False),
        (Status.AMBIGUOUS, 0.5, False),
    ],
)
def test_a_heading_is_drawn_only_if_it_is_known(status: Status, heading_variance: float, is_drawn: bool) -> None:
    pose, covariance = np.array([3.0, 1.0, 0.5]), np.diag([0.04, 0.09, heading_variance])
    hypotheses = (PeerHypothesis(1.0, pose, covariance),) if status is Status.AMBIGUOUS else ()
    axes, _, _ = draw_peers({"r2": PeerEstimate(pose, covariance, status, 1.0, 0.0, hypotheses=hypotheses)})
    heading_starts = {tuple(line.get_xydata()[0]) for line in axes.lines if len(line.get_xydata()) == 2}
    assert ((3.0, 1.0) in heading_starts) == is_drawn
