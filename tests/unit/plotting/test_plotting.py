"""Figures can be drawn without a display, with or without ground truth and a world frame."""

import builtins
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest

from dgorl import Scenario, localize, simulate
from dgorl.errors import MissingExtraError
from dgorl.estimate import Edge, Estimate, OptimizedGraph, PeerEstimate, PeerHypothesis, Status
from dgorl.measurements import WORLD
from dgorl.se2 import Array, between, compose
from dgorl.tools.evaluation.records import Records, collect
from dgorl.tools.plotting.errors import MAX_PEERS, ErrorPage, plot_errors
from dgorl.tools.plotting.figures import write_figures
from dgorl.tools.plotting.frames import team_view
from dgorl.tools.plotting.graph import draw_graph
from dgorl.tools.plotting.hypotheses import draw_ellipse
from dgorl.tools.plotting.labels import write_names
from dgorl.tools.plotting.notes import MAX_LINES, notes
from dgorl.tools.plotting.style import ROBOTS, STATUSES, colors_of, picture
from dgorl.tools.plotting.trajectories import plot_trajectories
from tests.support.pictures import pixels, shows_color
from tests.support.sweeps import slow

UPDATES = 12


def team(n: int) -> dict[str, Array]:
    """Return a (T, 4) array of t, x, y, theta for each of ``n`` robots that drive on circles."""
    t = 0.5 * np.arange(UPDATES)
    paths = {}
    for k in range(n):
        a = k + 0.2 * t
        paths[f"r{k + 1:02}"] = np.column_stack([t, 8 * k + 5 * np.cos(a), 5 * np.sin(a), a + np.pi / 2])
    return paths


def records(n: int = 3, *, world: bool = True, truth: bool = True, located: bool = True) -> Records:
    paths = team(n)
    ticks = []
    for k in range(UPDATES):
        poses = {robot: path[k, 1:] + [0.1, -0.1, 0.02] for robot, path in paths.items()}
        if world:
            poses[WORLD] = np.zeros(3)
        ticks.append(SimpleNamespace(
            stamp=0.5 * k, cpu_s=dict.fromkeys(paths, 0.001), exchanges=(),
            estimates={ego: estimate(ego, 0.5 * k, poses, located and k > 2) for ego in paths},
        ))  # fmt: skip
    return collect(ticks, paths if truth else {})  # type: ignore[arg-type]


def estimate(ego: str, stamp: float, poses: dict[str, Array], located: bool) -> Estimate:
    isolated = PeerEstimate(None, None, Status.ISOLATED, 0.0, np.inf, "no data")
    relative = {robot: between(poses[ego], pose) for robot, pose in poses.items()}
    peers = {
        robot: PeerEstimate(pose, 0.1 * np.eye(3), Status.TRACKED, 1.0, 0.0) if located else isolated
        for robot, pose in relative.items()
        if robot != ego
    }
    robots = sorted(robot for robot in poses if robot != WORLD)
    kinds = ("rssi", "range", "bearing", "pose")
    edges = tuple(Edge(robots[0], b, kinds[i % 4], stamp, 0.7 * i, 1.0) for i, b in enumerate(robots[1:]))
    known = relative if located else {ego: np.zeros(3)}
    graph = OptimizedGraph(known, edges, np.ones((len(robots), len(robots))))
    return Estimate(ego, stamp, peers, {}, lambda: graph)


def unresolved(records: Records, peer: str, until: int = UPDATES) -> Records:
    """Return the records with ``peer`` ambiguous between two poses until the update with index ``until``."""
    pairs, last = dict(records.pairs), dict(records.last)
    for (ego, other), record in records.pairs.items():
        if other != peer:
            continue
        hypotheses = {
            k: tuple(
                PeerHypothesis(p, record.pose[k] * [1, side, side], np.eye(3)) for p, side in ((0.8, 1.0), (0.2, -1.0))
            )
            for k in range(3, until)
        }
        status = tuple(Status.AMBIGUOUS if k in hypotheses else s for k, s in enumerate(record.status))
        pairs[ego, other] = replace(record, status=status, hypotheses=hypotheses)
        if until == UPDATES:
            pose, covariance = record.pose[-1], record.covariance[-1]
            ambiguous = PeerEstimate(
                pose, covariance, Status.AMBIGUOUS, 0.8, 0.0, "two poses", "turn", hypotheses[UPDATES - 1]
            )
            last[ego] = replace(last[ego], peers={**last[ego].peers, peer: ambiguous})
    return replace(records, pairs=pairs, last=last)


@pytest.mark.long
@pytest.mark.parametrize(
    ("world", "truth", "located"),
    [
        *((True, True, False), (False, False, False), (True, False, True)),
        *slow(
            (True, True, True), (False, True, True), (False, True, False), (False, False, True), (True, False, False)
        ),
    ],
)
def test_figures_are_not_blank(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, world: bool, truth: bool, located: bool
) -> None:
    monkeypatch.delenv("DISPLAY", raising=False)
    paths = write_figures(records(2, world=world, truth=truth, located=located), tmp_path)
    assert [p.name for p in paths] == ["trajectories.png", "error_r01.png", "error_r02.png"]
    for path in paths:
        assert (pixels(path).min(axis=2) < 0.9).mean() > 0.005


@pytest.mark.slow
@pytest.mark.parametrize(("until", "truth"), [(8, False), (UPDATES, True), *slow((8, True), (UPDATES, False))])
def test_ambiguous_peers_are_drawn(tmp_path: Path, until: int, truth: bool) -> None:
    plain = records(2, world=False, truth=truth)
    paths = write_figures(unresolved(plain, "r02", until), tmp_path / "a")
    for path, before in zip(paths, write_figures(plain, tmp_path / "b"), strict=True):
        assert path.name == "error_r02.png" or path.read_bytes() != before.read_bytes()
    assert shows_color(tmp_path / "a/error_r01.png", STATUSES[Status.AMBIGUOUS])


def test_all_hypotheses_are_drawn_where_the_ego_sees_them(tmp_path: Path) -> None:
    ambiguous = unresolved(records(world=False), "r02")
    view = team_view(ambiguous, "r01")
    assert not np.isfinite(view.estimates["r02"]).any()
    assert np.isfinite(view.candidates["r02"][3:]).all()
    with picture(tmp_path / "graph.png", 5, 5) as figure:
        axes = figure.subplots()
        draw_graph(figure, axes, ambiguous.last["r01"], view, colors_of(list(team(3))))
        rings = {
            tuple(line.get_xydata()[0]): line.get_alpha()
            for line in axes.lines
            if line.get_marker() == "o" and line.get_markerfacecolor() == "white"
        }
        texts = {text.get_text() for text in axes.texts}
        label = axes.get_legend().get_texts()[-1].get_text()
    hypotheses = ambiguous.last["r01"]["r02"].hypotheses
    positions = [tuple(compose(view.ego_pose[-1], h.pose)[:2].tolist()) for h in hypotheses]
    assert set(rings) == set(positions)
    assert rings[positions[0]] > rings[positions[1]]
    assert "r02? 80 %" in texts
    assert "candidate pose" in label


def test_huge_ellipses_do_not_enlarge_the_map(tmp_path: Path) -> None:
    with picture(tmp_path / "ellipse.png", 4, 4) as figure:
        axes = figure.subplots()
        axes.plot([0, 10], [0, 10])
        draw_ellipse(axes, np.array([5.0, 5.0, 0.0]), np.eye(2), np.diag([1e4, 1.0]), "k")
        assert axes.get_xlim()[1] < 12
        draw_ellipse(axes, np.array([5.0, 5.0, 0.0]), np.eye(2), np.diag([9.0, 1.0]), "k")
        axes.autoscale_view()
        assert axes.get_xlim()[1] > 12


def test_footnotes_give_the_reason_and_the_suggestion() -> None:
    ambiguous = unresolved(records(), "r02")
    assert notes("r01", ambiguous.last["r01"]) == ["r01 → r02 ambiguous: two poses — suggestion: turn"]
    assert notes("r01", records().last["r01"]) == []
    assert notes("r01", records(located=False).last["r01"]) == ["r01 → r02, r03 isolated: no data"]
    many = {f"r{k:02}": PeerEstimate(None, None, Status.ISOLATED, 0.0, 0.0, f"reason {k}") for k in range(20)}
    lines = notes("r99", many)
    assert len(lines) == MAX_LINES
    assert lines[-1] == f"… and {20 - MAX_LINES + 1} more"


@pytest.mark.long
def test_every_robot_is_drawn_in_its_color(tmp_path: Path) -> None:
    plot_trajectories(records(), tmp_path / "paths.png")
    trajectories = pixels(tmp_path / "paths.png")
    for color in colors_of(list(team(3))).values():
        expected = np.array([int(color[k : k + 2], 16) for k in (1, 3, 5)]) / 255
        assert (np.abs(trajectories - expected).max(axis=2) < 0.02).sum() > 50


@pytest.mark.slow
def test_large_teams_and_single_robots(tmp_path: Path) -> None:
    large = records(MAX_PEERS + 3)
    plot_trajectories(large, tmp_path / "paths.png")
    plot_errors([ErrorPage("r01", large.of("r01"), tmp_path / "errors.png")])
    assert pixels(tmp_path / "errors.png").shape[0] > 1000
    assert [p.name for p in write_figures(records(1), tmp_path / "one")] == ["trajectories.png"]
    assert write_figures(collect([], {}), tmp_path / "none") == []


def test_estimates_and_truth_share_a_frame() -> None:
    in_world = team_view(records(), "r01")
    in_ego_frame = team_view(records(world=False), "r01")
    assert in_world.estimates["r02"][5] == pytest.approx(in_world.truth["r02"][5] + [0.1, -0.1, 0.02])
    assert in_ego_frame.ego_pose == pytest.approx(in_ego_frame.truth["r01"])
    assert np.linalg.norm(in_ego_frame.estimates["r02"][5] - in_ego_frame.truth["r02"][5]) < 0.6
    assert "r01" not in in_ego_frame.estimates


def test_names_do_not_overlap(tmp_path: Path) -> None:
    positions = {f"r{k}": np.array([0.02 * k, 0.0]) for k in range(4)}
    with picture(tmp_path / "names.png", 4, 4) as figure:
        axes = figure.subplots()
        axes.plot([0, 1], [0, 1])
        write_names(axes, positions, dict.fromkeys(positions, "k"), np.array([[0.0, 0.0], [1.0, 1.0]]))
        figure.draw_without_rendering()
        boxes = [text.get_window_extent() for text in axes.texts]
        assert not any(a.overlaps(b) for i, a in enumerate(boxes) for b in boxes[:i])


def test_missing_matplotlib_says_how_to_get_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    real = builtins.__import__

    def without(name: str, *args: Any, **kwargs: Any) -> Any:
        if name.startswith("matplotlib"):
            raise ImportError(name)
        return real(name, *args, **kwargs)

    monkeypatch.setattr(builtins, "__import__", without)
    with pytest.raises(MissingExtraError, match=r"-m pip install matplotlib"):
        write_figures(records(), tmp_path)


def test_only_the_end_of_a_long_run_is_drawn(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dgorl.tools.plotting.frames.MAX_DURATION_S", 2.0)
    view = team_view(records(), "r01")
    assert view.t.tolist() == [3.5, 4.0, 4.5, 5.0, 5.5]
    assert view.start == 0.0
    assert {len(poses) for poses in (*view.estimates.values(), *view.truth.values())} == {5}


def test_no_color_means_both_a_robot_and_a_status() -> None:
    assert not set(ROBOTS) & set(STATUSES.values())


def test_a_tag_is_drawn_in_the_last_estimate_and_has_no_heading_error(tmp_path: Path) -> None:
    log = simulate(Scenario(robots=3, people=1, route="warehouse", area=14.0, period=0.2, steps=40, sensors=("range",)))
    found = collect(localize(log, initial="known", egos=["r1"]), log.truth)
    assert [peer for peer, record in found.of("r1").items() if record.is_tag] == ["p1"]
    view = team_view(found, "r1")
    with picture(tmp_path / "graph.png", 5, 5) as figure:
        draw_graph(figure, axes := figure.subplots(), found.last["r1"], view, colors_of(log.members))
    assert "p1" in [text.get_text() for text in axes.texts]
    assert not [line for line in notes("r1", found.last["r1"]) if "heading" in line]
