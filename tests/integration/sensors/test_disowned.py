"""A robot that disowns its path costs its team only what rests on that path."""

from __future__ import annotations

from dataclasses import replace

import pytest

from dgorl import Scenario, simulate
from dgorl.estimator.evidence.disowned import report_disowned
from dgorl.estimator.life_cycle.robots import Record, State
from dgorl.estimator.life_cycle.sources import SourceEvidence
from dgorl.replay import replay


@pytest.fixture(scope="module")
def checkpoint():
    scenario = Scenario(robots=4, area=12.0, steps=24, sensors=("range",), odometry_type="differential")
    log = simulate(scenario)
    ticks = replay(log, log.settings({"period": 5.0 / 3}), initial="known")
    list(ticks)
    assert set(ticks.checkpoint.learned) == set(scenario.names)
    return ticks.checkpoint


def test_the_team_keeps_what_it_knows_about_the_other_robots(checkpoint):
    (track,) = checkpoint.tracks
    r1, r2, r3, r4 = track.component.segments
    before = replace(
        checkpoint,
        tracks=(track.part_with({r1, r2}),),
        coasting=(track.coast(),),
        robots=checkpoint.robots.updated({r3: Record(parted_at=5.0), r4: Record(State.EXCLUDED, 2.0)}),
        sources=checkpoint.sources.after(SourceEvidence.OUTVOTED, ["r3"], 1.0),
    )

    after = report_disowned(before, {r1})

    assert after.tracks == ()
    assert set(after.learned) == {"r2", "r3", "r4"}
    owners = {robot for each in after.calibration.parameters for robot in each.robots}
    assert owners == {"r2", "r3", "r4"}
    assert after.robots.among({r3, r4}) == before.robots.among({r3, r4})
    for name in ("coasting", "sources", "noise", "radios", "jumps"):
        assert getattr(after, name) == getattr(before, name), name


def test_known_initial_poses_only_lose_that_robot(checkpoint):
    r1, *others = checkpoint.tracks[0].component.segments

    (track,) = report_disowned(checkpoint, {r1}).tracks

    assert list(track.component.segments) == others
    assert track.component.has_world
