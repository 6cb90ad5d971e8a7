"""The summary of a run lists the peers that are not located, with a reason and a remedy."""

from io import StringIO
from typing import Any

import pytest
from rich.console import Console

from dgorl.cli.table import MAX_ROWS, print_summary
from dgorl.cli.watch_table import remarks

FIGURES = dict.fromkeys(("position_rmse_m", "heading_rmse_deg", "tracked_fraction", "coverage_95"), 0.5)


def printed(peers: dict[str, dict[str, dict[str, str]]], **changes: Any) -> str:
    egos = {ego: {**FIGURES, "tick_ms": {"median": 1.0}, "truth_fraction": 1.0, "peers": p} for ego, p in peers.items()}
    summary = {"robots": ["r1", "r2"], "ticks": 3, "initial": "unknown", "measurements": ["rssi"], "team": FIGURES}
    out = StringIO()
    print_summary({**summary, "egos": egos, **changes}, Console(file=out, width=120))
    return out.getvalue()


def peer_state(status: str, reason: str = "", resolve_by: str = "") -> dict[str, str]:
    return {"status": status, "reason": reason, "resolve_by": resolve_by}


def test_located_peers_are_not_listed() -> None:
    assert "Not located" not in printed(
        {"r1": {"r2": peer_state("tracked"), "r3": peer_state("position", "heading 30°")}}
    )


def test_peers_with_the_same_reason_share_a_row() -> None:
    two = peer_state("ambiguous", "two places [left, right]", "turn")
    text = printed(
        {
            "r1": {
                "r2": two,
                "r3": two,
                "r4": peer_state("isolated", "silent", "come closer"),
                "r5": peer_state("tracked"),
            }
        }
    )
    (row,) = [line for line in text.splitlines() if "ambiguous" in line]
    assert " ".join(row.split()) == "r1 r2, r3 ambiguous two places [left, right] turn"
    (row,) = [line for line in text.splitlines() if "isolated" in line]
    assert " ".join(row.split()) == "r1 r4 isolated silent come closer"
    assert "r5" not in text


def test_long_lists_are_truncated() -> None:
    many = {f"r{k}": peer_state("ambiguous", f"reason {k}") for k in range(2, MAX_ROWS + 5)}
    text = printed({"r1": many})
    assert text.count("ambiguous") == MAX_ROWS
    assert "and 3 more" in text


def test_missing_ground_truth_and_measurements_are_reported() -> None:
    text = printed({}, measurements=[])
    assert "no peer can be located" in text
    unscored = {"r1": {**FIGURES, "tick_ms": {"median": 1.0}, "truth_fraction": 0.0, "peers": {}}}
    assert "No ground truth" in printed({}, egos=unscored)


def test_monitor_reports_large_calibration_errors() -> None:
    robot = {
        "says": {"s_ago": 0.5, "odd": {"range_bias": 0.31, "speed_scale": 0.88, "turn_scale": 1.2}},
        "same_team_file": True, "present": True, "heard_s_ago": 0.5, "rejected_here": {}, "lives_twice": [],
    }  # fmt: skip
    assert remarks({"robots": {"r1": robot}, "strangers": [], "nameless": 0}) == [
        "r1: its ranges are 0.31 m too long; it drives 12 % less than its odometry reports; "
        "it turns 20 % more than its odometry reports"
    ]


def test_unexpected_noise_is_reported() -> None:
    row = {"robot": "r1", "peer": "r2", "parameter": "range_noise", "value": 2.1, "sigma": 0.1, "released": True}
    assert "The noise of ranges is higher than assumed (2.1 times). The estimator adapts" in printed(
        {}, calibration=[row]
    )


def test_the_seconds_of_wrong_poses_need_ground_truth() -> None:
    text = printed({"r1": {}, "r2": {}}, team={**FIGURES, "wrong_s": 12.5})
    assert "wrong" in text
    assert "team 0.50 0.5 50.0 50.0 12.5 –" in " ".join(text.split())
    assert "wrong" not in printed({"r1": {}, "r2": {}}, team={**FIGURES, "wrong_s": None})


GOOD = {**FIGURES, "tracked_fraction": 0.9, "coverage_95": 0.95, "wrong_s": 0.0}
WITHOUT_TRUTH = {**GOOD, "coverage_95": None, "wrong_s": None}
NOISY = {"robot": "r1", "peer": "r2", "parameter": "range_noise", "value": 4.0, "sigma": 0.1, "released": True}


@pytest.mark.parametrize(
    ("team", "blocked", "is_advised"),
    [
        (GOOD, 50, False),
        (WITHOUT_TRUTH, 25, False),
        (WITHOUT_TRUTH, 50, True),
        ({**GOOD, "tracked_fraction": 0.3}, 25, True),
        ({**GOOD, "coverage_95": 0.5}, 25, True),
        ({**GOOD, "wrong_s": 3.0}, 25, True),
    ],
)
def test_only_a_run_that_has_not_gone_well_gets_advice(team: dict[str, Any], blocked: int, is_advised: bool) -> None:
    ranges = {"blocked": blocked, "judged": 100}
    text = printed({}, team=team, blocked_ranges=ranges, calibration=[NOISY], configuration={"site_map": "hall.yaml"})
    text = " ".join(text.split())
    assert f"{blocked} of 100 ranges" in text
    assert text.count("higher than assumed (4.0 times)") == 1
    assert ("check that the site map" in text) == is_advised
    assert ("dgorl calibrate" in text) == is_advised


def test_a_fault_is_reported_after_a_run_that_has_gone_well() -> None:
    fault = {"what": "the radio of r2 was silent", "advice": "check its cable", "until": 3.0}
    assert "Warning: the radio of r2 was silent. Check its cable." in printed({}, team=GOOD, faults=[fault])


SCORES = {**GOOD, "position_rmse_m": 0.16}
WORLD = {**SCORES, "robots": {"r1": SCORES, "r2": SCORES}}


@pytest.mark.parametrize("source", [{"used": {"fixes": 9}}, {"configuration": {"beacons": {"a1": [0.0, 0.0]}}}])
def test_world_poses_from_fixes_or_anchors_come_first(source: dict[str, Any]) -> None:
    text = printed({"r1": {}, "r2": {}}, world=WORLD, **source)
    assert text.startswith("World poses")
    assert text.rindex("0.16") < text.index("Relative poses") < text.index("0.50")


def test_world_poses_from_initial_poses_alone_come_second() -> None:
    text = printed({"r1": {}, "r2": {}}, world=WORLD, configuration={"beacons": {"crate": None}})
    assert text.rindex("0.50") < text.index("World poses") < text.index("0.16")
