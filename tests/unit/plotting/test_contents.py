"""The report's data match the records of the run."""

import json
import sys
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl.errors import MissingExtraError
from dgorl.estimate import Edge, FormationEdge, LinkState, TeamFormation, WorldStatus
from dgorl.tools.evaluation.metrics import bound_95, position_error, summarize
from dgorl.tools.evaluation.records import collect
from dgorl.tools.plotting.page import contents as module
from dgorl.tools.plotting.page.contents import contents, ellipse
from dgorl.tools.plotting.page.html import ASSETS, write_report
from dgorl.tools.plotting.page.verdicts import STYLES
from tests.unit.plotting.test_plotting import UPDATES, records, unresolved

SIGMA = st.floats(0.01, 50.0)


@given(SIGMA, SIGMA, st.floats(-0.99, 0.99))
def test_an_ellipse_has_the_axes_of_its_covariance(x: float, y: float, correlation: float) -> None:
    covariance = np.diag([x * x, y * y, 0.1])
    covariance[0, 1] = covariance[1, 0] = correlation * x * y
    major, minor, angle = ellipse(covariance)
    c, s = np.cos(angle), np.sin(angle)
    rotation = np.array([[c, -s], [s, c]])
    assert rotation @ np.diag([major**2, minor**2]) @ rotation.T == pytest.approx(
        5.991464547 * covariance[:2, :2], rel=1e-6, abs=1e-6 * major**2
    )


def test_pair_columns_match_the_records() -> None:
    run = unresolved(records(), "r02", 6)
    data = contents(run, summarize(run))
    pair, record = data["pairs"]["r01"]["r02"], run.pairs["r01", "r02"]
    assert data["t"] == [0.5 * k for k in range(UPDATES)]
    assert pair["status"] == "000111" + "4" * 6
    assert pair["position_error"][3:] == pytest.approx(np.hypot(*position_error(record).T)[3:], abs=1e-3)
    assert pair["ellipse"][0][3:] == pytest.approx(bound_95(record)[3:], abs=1e-3)
    assert pair["position_error"][:3] == [None] * 3
    assert sorted(pair["candidates"]) == [3, 4, 5]
    assert [candidate["probability"] for candidate in pair["candidates"][3]] == [0.8, 0.2]
    assert pair["has_heading"] == "000111" + "1" * 6
    assert not any(candidate["has_heading"] for candidate in pair["candidates"][3])
    json.dumps(data, allow_nan=False)


def test_robots_with_different_update_times_share_one_time_axis() -> None:
    """r02 updates 0.2 s after the other robots and stops reporting at 2 s."""
    complete = records()
    first_updates = slice(0, 4)
    pairs = dict(complete.pairs)
    for (ego, peer), each in complete.pairs.items():
        if ego == "r02":
            names = ("pose", "covariance", "status", "probability", "age", "reason", "resolve_by", "truth")
            fields = {name: getattr(each, name)[first_updates] for name in names}
            pairs[ego, peer] = replace(each, t=each.t[first_updates] + 0.2, tangent=None, **fields)
    staggered = replace(complete, pairs=pairs, tick_s={**complete.tick_s, "r02": complete.tick_s["r02"][first_updates]})
    data = contents(staggered, summarize(staggered))
    assert data["pairs"]["r02"]["r01"]["status"] == "0000" + "4" * 6 + "00"
    assert data["update_ms"]["r02"][0] is None
    assert data["update_ms"]["r02"][1] == 1.0
    assert data["pairs"]["r01"]["r02"]["status"] == "000" + "4" * 9


def test_links_show_the_estimators_state_or_else_their_residuals() -> None:
    run = records(4)
    pairs = [("r01", "r02"), ("r01", "r03"), ("r01", "r04"), ("r02", "r03"), ("r02", "r04")]
    formation = TeamFormation(5.0, run.egos, tuple(FormationEdge(a, b, 1.0, True) for a, b in pairs), 1, 9, 9)
    edges = (Edge("r04", "r01", "rssi", 5.0, 0.5, 1.0), Edge("r02", "r03", "bearing", 5.0, -4.0, 0.1))
    states = {("r01", "r02"): LinkState.LINE_OF_SIGHT, ("r01", "r03"): LinkState.NLOS, ("r03", "r04"): LinkState.STALE}
    run = replace(run, formations=(formation,), links=(edges,), link_states=(states,))
    (checkpoint,) = contents(run, summarize(run))["checkpoints"]
    styles = [style for _, _, style in checkpoint["links"]]
    assert styles == ["line_of_sight", "nlos", "consistent", "outlier", "unused", "stale"]
    assert all(f"  {style}: {{" in (ASSETS / "map.js").read_text("utf-8") for style in [*styles, *LinkState])


def test_a_link_has_the_state_of_its_newest_range_at_every_update() -> None:
    run = records()
    t = run.stamps.tolist()
    used = tuple(Edge("r02", "r01", "range", t[k], 0.0, 1.0) for k in (1, 7))
    left_out = ((t[4], "r01", "r02", LinkState.NLOS), (t[10], "r02", "r01", LinkState.STALE))
    run = replace(run, readings=(*used, Edge("r01", "r03", "rssi", t[2], 0.0, 1.0)), left_out=left_out)
    data = contents(run, summarize(run))["range_links"]
    assert data == {"states": ["line_of_sight", "nlos", "stale"], "links": [["r01", "r02", "-00011100022"]]}


def test_the_report_has_the_share_of_blocked_ranges_of_the_summary() -> None:
    data = contents(records(), {**summarize(records()), "blocked_ranges": {"blocked": 887, "judged": 3600}})
    assert data["blocked_note"] == "887 of 3,600 ranges between located robots (25 %) look blocked (NLOS)."


def test_each_verdict_is_shown_until_it_changes() -> None:
    run = records()
    statuses = [WorldStatus.NO_POSE] * 2 + [WorldStatus.USABLE] * 6 + [WorldStatus.MAP_DISPUTED] * 3
    run = replace(run, verdicts={"r02": dict(zip(run.stamps.tolist()[1:], statuses, strict=True))})
    data = contents(run, summarize(run))["verdicts"]
    assert data["robots"] == {"r02": {"statuses": [None, *statuses], "usable": 0.5}}
    assert list(data["legend"]) == ["usable", "no_pose", "map_disputed"]
    assert len({STYLES[status][0] for status in WorldStatus}) == len(WorldStatus)


def test_long_runs_are_subsampled(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "MAX_SAMPLES", 30)
    data = contents(records(), summarize(records()))
    assert data["stride"] == 3
    assert data["t"] == [0.0, 1.5, 3.0, 4.5]


def test_control_characters_are_escaped() -> None:
    run = records()
    data = contents(run, {**summarize(run), "log": "a\x1b[2J\u202eb", "skipped": {"\x07": 1}})
    assert data["summary"]["log"] == "a\\u001b[2J\\u202eb"
    assert data["summary"]["skipped"] == {"\\u0007": 1}


def test_a_run_without_updates_writes_no_report(tmp_path: Path) -> None:
    empty = collect([], {})
    assert write_report(empty, {}, tmp_path / "report.html") is None
    assert not list(tmp_path.iterdir())


def test_without_bokeh(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in sys.modules if name.partition(".")[0] == "bokeh"]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(sys.modules, "bokeh", None)
    with pytest.raises(MissingExtraError, match=r"needs Bokeh: .* pip install bokeh"):
        write_report(records(), summarize(records()), tmp_path / "report.html")
