"""Causal replay of real recordings with known initial poses. Every update is scored, whatever its status."""

from dataclasses import replace

import pytest

from dgorl import Configuration
from dgorl.configuration import load, merge
from dgorl.logs import formats
from dgorl.logs.log import Log, select
from dgorl.logs.truth import read_truth
from dgorl.measurements import known_at
from dgorl.replay import replay
from dgorl.tools.evaluation.metrics import summarize
from dgorl.tools.evaluation.records import collect
from tests.support.recordings import ROOT, recording

pytestmark = pytest.mark.long


def settings(platform: str) -> Configuration:
    path = ROOT / "configs" / f"{platform}.yaml"
    return merge(Configuration(), load(path), str(path))


def shortened(log: Log, seconds: float) -> Log:
    end = min(known_at(m) for m in log.measurements) + seconds
    return replace(log, measurements=tuple(m for m in log.measurements if known_at(m) <= end))


@pytest.fixture(scope="module")
def mrclam() -> Log:
    return formats.read(recording("mrclam6"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kinds", "position", "heading"), [({"range", "bearing"}, 0.42, 10.5), ({"range"}, 0.70, 17.5)]
)
@pytest.mark.parametrize("seconds", [150.0, pytest.param(1000.0, marks=pytest.mark.slow)])
def test_mrclam(mrclam, kinds, position, heading, seconds):
    """After 589 s, two cameras misjudge r2 within 4 s, which looks like a push. Many of its poses are then not located.

    Their errors show only how far a push may turn a robot, so only the located poses of that episode are judged.
    """
    log = shortened(select(mrclam, kinds), seconds)
    ticks = list(replay(log, settings("mrclam")))
    whole = summarize(collect(ticks, log.truth))["team"]
    assert whole["position_rmse_m"] <= position
    assert whole["coverage_95"] >= 0.8
    rest = summarize(collect((t for t in ticks if not 588 < t.stamp - ticks[0].stamp < 620), log.truth))["team"]
    assert rest["all_ticks_position_rmse_m"] <= position
    assert rest["all_ticks_heading_rmse_deg"] <= heading


@pytest.mark.slow
def test_tiers():
    log = formats.read(recording("tiers/tiers.pyfg"))
    truth = read_truth(recording("tiers/tiers_truth.csv"), log.robots)
    ticks = replay(log, settings("tiers"), egos=["A", "B", "C", "D"])
    team = summarize(collect(ticks, truth))["team"]  # L has no ground truth, so only A–D are scored
    assert team["all_ticks_position_rmse_m"] <= 0.12
    assert team["coverage_95"] >= 0.9
