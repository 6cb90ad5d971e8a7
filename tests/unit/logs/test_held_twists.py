"""A twist without an end time is held until the next row. Missing rows give the same gaps as explicit intervals do."""

from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from dgorl.estimator.times import MAX_ODOMETRY_GAP_S
from dgorl.findings import Level
from dgorl.logs import formats
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Odometry, Range
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.diagnostics.log import check_log

RANGES = "t,from,to,range,sigma\n0.5,a,b,3,0.1\n"
NO_RANGES = "t,from,to,range,sigma\n"


def read(odometry: str, ranges: str = RANGES) -> Log:
    with TemporaryDirectory() as folder:
        for name, text in (("team.yaml", "robots: [a, b]\n"), ("odometry.csv", odometry), ("ranges.csv", ranges)):
            (Path(folder) / name).write_text(text)
        return formats.read(folder)


def gaps(log: Log, robot: str = "a") -> list[tuple[float, float]]:
    own = sorted((m.start, m.end) for m in log.measurements if isinstance(m, Odometry) and m.robot == robot)
    return [(end, start) for (_, end), (start, _) in pairwise(own) if start - end > MAX_ODOMETRY_GAP_S]


@pytest.mark.long
@settings(max_examples=25, deadline=None, derandomize=True)
@given(
    period=st.sampled_from([0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0]),
    silences=st.lists(st.floats(1.2, 8.0), min_size=1, max_size=4),
    begin=st.sampled_from([0.0, 1.7e9]),
)
@example(period=0.1, silences=[2.0], begin=0.0)
def test_missing_rows_give_the_same_gap_in_every_form(period: float, silences: list[float], begin: float) -> None:
    """Each gap begins after the row's own duration, which is at least 0.1 s."""
    row = max(period, 0.1)
    held, explicit, t = "t,robot,v,omega\n", "start,end,robot,v,omega\n", begin
    for silence in [*silences, 0.0]:
        for k in range(12):
            last = k == 11
            held += f"{t!r},a,0.5,0.1\n{t!r},b,0.5,0.1\n"
            end = t + (row if last and silence else period)
            explicit += f"{t!r},{end!r},a,0.5,0.1\n{t!r},{end!r},b,0.5,0.1\n"
            t = end + (silence if last else 0.0)
    result, expected = gaps(read(held, NO_RANGES)), gaps(read(explicit, NO_RANGES))
    assert len(result) == len(silences)
    assert [value for gap in result for value in gap] == pytest.approx([v for gap in expected for v in gap], abs=1e-5)


def test_a_robot_that_repeats_its_twist_once_a_second_has_no_gaps() -> None:
    """Such rows may be slightly late, as they are in MRCLAM."""
    stamps = [0.01 * k for k in range(300)] + [4.02, 5.05, 6.05]
    log = read("t,robot,v,omega\n" + "".join(f"{t!r},{robot},0.5,0.1\n" for t in stamps for robot in "ab"))
    own = sorted((m.start, m.end) for m in log.measurements if isinstance(m, Odometry) and m.robot == "a")
    assert all(end == start for (_, end), (start, _) in pairwise(own))
    assert own[-1][1] == 6.05


def test_doctor_reports_the_whole_gap() -> None:
    stamps = [0.1 * k for k in range(50)] + [7.0 + 0.1 * k for k in range(50)]
    log = read("t,robot,v,omega\n" + "".join(f"{t!r},{robot},0.5,0.1\n" for t in stamps for robot in "ab"))
    warnings = [f.what for f in check_log(log) if f.level == Level.WARNING]
    assert warnings == [
        f"{r}: the odometry has 1 gap of more than 1 s; the longest lasts 2.0 s from t = 5 s" for r in "ab"
    ]


@pytest.mark.slow
def test_doctor_detects_a_clock_step() -> None:
    """The gap must be exactly as long as the clock step, or the ranges would not fit after closing it."""
    log = simulate(Scenario(robots=2, area=12.0, sensors=("range",), steps=180, odometry_noise=0.1, seed=4))
    odometry, ranges = "t,robot,v,omega\n", NO_RANGES
    for m in log.measurements:
        if isinstance(m, Displacement):
            stamp, robot = m.start + (3.0 if m.robot == "r1" and m.start > 29.9 else 0.0), "ab"[m.robot == "r2"]
            odometry += f"{stamp!r},{robot},{m.dx / 0.5},{m.dtheta / 0.5}\n"
        elif isinstance(m, Range):
            ranges += f"{m.stamp!r},a,b,{m.range},0.1\n"
    (result,) = (f.what for f in check_log(read(odometry, ranges)) if f.level == Level.PROBLEM)
    assert result.startswith("odometry of a and the ranges that involve a disagree in time by 3.0 s from t = 30 s")
