"""A robot whose odometry has only 1 or 2 Hz locates its peers, at a time that its odometry covers."""

import shutil
from collections.abc import Iterable
from contextlib import closing
from dataclasses import replace
from functools import cache, reduce
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import Configuration, Displacement, Estimate, Localizer, Log, Scenario, se2
from dgorl.cli.main import main
from dgorl.live.transport.faults import Faults
from dgorl.logs.log import in_order
from dgorl.logs.odometry_timeline import as_displacement
from dgorl.measurements import Movement, known_at, start_priors
from dgorl.tools.evaluation.records import LOCATED, truth_at
from tests.support.live.virtual_team import VirtualTeam
from tests.support.recordings import recording

OFFSET_S = 0.05
"""Every step ends this long after an update, which is the worst phase."""


@cache
def slow_log(rate_hz: int) -> Log:
    log = dgorl.simulate(
        Scenario(robots=3, area=20.0, steps=60, seed=3, sensors=("range", "bearing"), route="warehouse")
    )
    measurements = [replace(m, stamp=m.stamp + OFFSET_S) for m in log.measurements if not isinstance(m, Movement)]
    for robot in log.robots:
        own = [as_displacement(m) for m in log.measurements if isinstance(m, Movement) and m.robot == robot]
        for steps in zip(*[iter(own)] * (2 // rate_hz), strict=False):
            motion = reduce(se2.compose, (np.array([m.dx, m.dy, m.dtheta]) for m in steps)).tolist()
            measurements.append(Displacement(robot, steps[0].start + OFFSET_S, steps[-1].end + OFFSET_S, *motion))
    truth = {robot: rows + np.array([OFFSET_S, 0, 0, 0]) for robot, rows in log.truth.items()}
    return replace(log, measurements=in_order(measurements), truth=truth)


def score(log: Log, estimates: Iterable[Estimate]) -> tuple[float, float]:
    """Return the share of r1's peers that are located after 5 s, and their RMSE at each estimate's own time."""
    errors = []
    for estimate in (each for each in estimates if each.stamp > 5.0):
        own, *others = (truth_at(log.truth, robot, np.array([estimate.stamp]))[0] for robot in log.robots)
        for name, true in zip(log.robots[1:], others, strict=True):
            is_located = estimate[name].status in LOCATED
            errors.append(np.hypot(*(estimate[name].pose - se2.between(own, true))[:2]) if is_located else np.nan)
    return float(np.mean(np.isfinite(errors))), float(np.sqrt(np.nanmean(np.square(errors))))


def fed(log: Log, until: float = np.inf) -> Localizer:
    """Return a localizer of r1, whose own odometry ends at ``until`` seconds."""
    localizer = Localizer("r1", log.settings())
    for m in (*start_priors(log.starts), *log.measurements):
        if not (isinstance(m, Movement) and m.robot == "r1" and known_at(m) > until):
            localizer.add(m)
    return localizer


@pytest.mark.long
@pytest.mark.parametrize("rate_hz", [1, 2])
def test_an_update_is_dated_at_the_newest_step(rate_hz: int) -> None:
    log = slow_log(rate_hz)
    localizer = fed(log)
    estimates = [localizer.update(k / 2) for k in range(1, 61)]
    assert estimates[-1].stamp == pytest.approx(30.0 + OFFSET_S - 1 / rate_hz)
    assert estimates[-1] == fed(log).update(30.0)
    located, rmse = score(log, estimates)
    assert located > 0.95
    assert rmse < 1.5  # This only excludes a gross error. The gate judges the accuracy.


@pytest.mark.parametrize("rate_hz", [1, 2])
def test_a_replay_waits_for_the_next_step(rate_hz: int) -> None:
    ticks = list(dgorl.localize(slow_log(rate_hz), initial="known", egos=["r1"]))
    assert all(tick.stamp == tick.estimates["r1"].stamp and tick.stamp % 0.5 == 0 for tick in ticks)
    located, rmse = score(slow_log(rate_hz), (tick.estimates["r1"] for tick in ticks))
    assert located > 0.95
    assert rmse < 1.5  # This only excludes a gross error. The gate judges the accuracy.


def test_a_step_that_is_overdue_is_late() -> None:
    estimate = fed(slow_log(1), until=20.1).update(21.5)
    assert (estimate.stamp, estimate["r2"].reason_code) == (21.5, "own_odometry_late")


@pytest.mark.slow
@pytest.mark.parametrize("clock", ["shared", "estimated"])
def test_an_agent_dates_its_reports_and_its_journal_repeats_them(tmp_path: Path, clock: str) -> None:
    log = slow_log(1)
    with closing(VirtualTeam(log, Configuration(clock=clock), tmp_path, Faults())) as team:
        reports = [report for report in team.run(20.0) if report.robot == "r1"]
    assert [report.updated for report in reports[-2:]] == pytest.approx([19.5, 20.0])
    assert [report.stamp for report in reports[-2:]] == pytest.approx([19.0 + OFFSET_S] * 2)
    assert not any(report.faults for report in reports)
    assert not [r for r in reports if r.stamp > 5 and r.peers["r2"].reason_code == "own_odometry_late"]
    estimates = [tick.estimates["r1"] for tick in dgorl.localize(dgorl.open(tmp_path / "r1.journal"))]
    assert estimates[-1].peers == reports[-1].peers
    if clock == "shared":
        assert score(log, estimates)[0] > 0.9
        assert main(["run", str(tmp_path / "r1.journal"), "--no-report", "--out", str(tmp_path / "out")]) == 0


@pytest.mark.slow
def test_real_robots_with_odometry_at_1_hz_are_located(tmp_path: Path) -> None:
    shutil.unpack_archive(recording("archives/4robots_data_01.tar.xz"), tmp_path, filter="data")
    ticks = dgorl.localize(dgorl.open(tmp_path / "4robots_data_01"), egos=["t1"])
    assert np.mean([peer.status in LOCATED for tick in ticks for peer in tick.estimates["t1"].values()]) > 0.8


def test_one_long_step_of_a_peer_does_not_spoil_the_others() -> None:
    """Its path between the ends of that step is far from the arc that joins them."""
    log = dgorl.simulate(Scenario(robots=3, area=20.0, steps=120, seed=1, sensors=("range",), route="warehouse"))
    merged = [m for m in log.measurements if isinstance(m, Movement) and m.robot == "r2" and 30 <= m.start < 50]
    whole = reduce(se2.compose, (np.array([m.dx, m.dy, m.dtheta]) for m in map(as_displacement, merged))).tolist()
    rest = [m for m in log.measurements if m not in merged]
    localizer = fed(replace(log, measurements=in_order([*rest, Displacement("r2", 30.0, 50.0, *whole)])))
    located, rmse = score(log, [localizer.update(k / 2) for k in range(100, 121)])
    assert located > 0.9
    assert rmse < 0.7
