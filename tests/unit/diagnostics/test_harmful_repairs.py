"""The doctor names missing heights, and writes only repairs that are plausible and explain the ranges."""

from collections.abc import Callable
from dataclasses import replace

import numpy as np
import pytest

from dgorl import Configuration, Range, Scenario, YawRate, simulate
from dgorl.logs.log import Log, in_order
from dgorl.tools.diagnostics.repairs.advice import FitReport, try_repairs
from dgorl.tools.diagnostics.repairs.candidates import list_repairs, raised_antenna
from dgorl.tools.diagnostics.repairs.excerpts import choose_windows
from dgorl.tools.diagnostics.repairs.proof import Proof, prove_by_replay
from dgorl.tools.diagnostics.repairs.search import Search
from dgorl.tools.diagnostics.repairs.streams import Change, Streams
from tests.support.wired_team import change, scaled_speed, wired_team, with_mistakes

CORNERS = {"a1": (-1.0, -5.0), "a2": (11.0, -5.0), "a3": (11.0, 5.0), "a4": (-1.0, 5.0)}
PLANAR = Configuration(beacons=CORNERS)
HEIGHTS = (4.4, 7.7, 7.7, 4.4)


def first_report_of_a_mistake(make_log: Callable[[int], Log], configuration: Configuration) -> FitReport:
    """Return the report on the first of several logs in which a mistake is found. Some paths do not reveal it."""
    for seed in range(8):
        if (report := try_repairs(make_log(seed), configuration)).mistakes:
            return report
        assert not report.settings
    pytest.fail("No mistake is found in any log.")


def hall(heights: tuple[float, ...], offset: float = 0.0, seed: int = 0) -> Log:
    """Return the log of one robot among four beacons."""
    log, random = wired_team(1, 40.0, seed), np.random.default_rng(seed)
    ranges = [
        Range("r1", name, t, float(random.normal(np.linalg.norm([x - u, y - v, z]) + offset, 0.05)), 0.05)
        for (name, (u, v)), z in zip(CORNERS.items(), heights, strict=True)
        for t, x, y, _ in log.truth["r1"][::5].tolist()
    ]
    return replace(log, measurements=in_order([*log.measurements, *ranges]), truth={})


@pytest.mark.slow
@pytest.mark.parametrize("heights", [HEIGHTS, (4.0,) * 4])
def test_missing_heights_of_beacons_are_named_and_nothing_is_written(heights: tuple[float, ...]) -> None:
    report = first_report_of_a_mistake(lambda seed: hall(heights, seed=seed), PLANAR)
    (finding,) = report.mistakes
    assert finding.what.startswith("the heights of the beacons are missing")
    assert f"about {np.mean(heights):.0f} m" in finding.what
    assert not report.settings


@pytest.mark.slow
def test_an_offset_among_beacons_on_the_floor_is_not_taken_for_their_heights() -> None:
    """Few paths of a single robot prove the offset, so it need not be found."""
    report = try_repairs(hall((0.0,) * 4, offset=2.0), PLANAR)
    assert not any("heights" in finding.what for finding in report.mistakes)
    assert report.settings in ({}, {"ranging": {"offset": pytest.approx(-2.0, abs=0.3)}})


@pytest.mark.slow
def test_missing_heights_of_three_drones_are_named() -> None:
    z = {"r1": 1.0, "r2": 3.5, "r3": 6.0}
    flying = change(Range, None, range=lambda m: float(np.hypot(m.range, z[m.robot] - z[m.peer])))
    report = first_report_of_a_mistake(lambda seed: with_mistakes(wired_team(3, 40.0, seed), flying), Configuration())
    (finding,) = report.mistakes
    assert finding.what == "the robots are not on one plane: the heights of r1 and r3 differ by about 5 m"
    assert not report.settings


@pytest.mark.long
@pytest.mark.parametrize(
    ("repair", "is_proved"),
    [
        (Change(heights=tuple(zip(CORNERS, HEIGHTS, strict=True))), True),
        (Change(range_offsets=((None, -4.0),)), False),
    ],
    ids=["the true heights", "an offset"],
)
def test_a_replay_proves_only_a_repair_that_explains_the_ranges(repair: Change, is_proved: bool) -> None:
    (window,) = choose_windows(Streams(hall(HEIGHTS).measurements, PLANAR))
    assert prove_by_replay(window, repair, must_improve=False) is (Proof.CONFIRMED if is_proved else Proof.REFUTED)


def test_an_antenna_is_raised_only_against_known_heights_and_within_reason() -> None:
    def raised(streams: Streams) -> set[str]:
        return {name for r in list_repairs(streams, 40.0, {}) if r.kind == "height" for name in r.robots}

    surveyed = Configuration(beacons={name: (*at, 2.0) for name, at in CORNERS.items()})
    unknown, known = (Streams(hall(HEIGHTS).measurements, each) for each in (PLANAR, surveyed))
    assert raised(known) - raised(unknown) == {"r1"}
    assert [raised_antenna(known, "r1").describe(meters).is_approximate for meters in (3.0, 8.0)] == [False, True]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("size", "settings"),
    [(11.0, {"maximum_speed": pytest.approx(7.3, abs=0.3)}), (1.0, {"linear_scale": pytest.approx(1 / 11, rel=0.1)})],
    ids=["real", "a wrong scale"],
)
def test_a_high_speed_is_written_as_the_limit_only_if_the_ranges_confirm_it(size: float, settings: object) -> None:
    def scaled(m: Range) -> float:
        a, b = (log.truth[name][round(10 * m.stamp), 1:3] for name in (m.robot, m.peer))
        return m.range + (size - 1) * float(np.linalg.norm(a - b))

    log = wired_team(2, 30.0)
    fast = with_mistakes(log, scaled_speed("r1", 11.0), scaled_speed("r2", 11.0), change(Range, None, range=scaled))
    assert try_repairs(fast, Configuration()).settings == {"motion": settings}


@pytest.mark.slow
def test_a_skid_steer_driver_that_corrects_its_turns_is_no_mistake() -> None:
    log = wired_team(seconds=40.0)
    wheels = replace(log, measurements=tuple(m for m in log.measurements if not isinstance(m, YawRate)))
    report = try_repairs(wheels, Configuration(odometry={"default": "skid_steer"}))
    assert not report.mistakes
    assert not report.settings


def test_a_replay_that_locates_nobody_confirms_nothing() -> None:
    unreachable = Configuration(status={"accuracy": 1e-6, "accuracy_per_metre": 0.0})
    (window,) = choose_windows(Streams(wired_team(2, 30.0, 0).measurements, unreachable))
    assert prove_by_replay(window, Change(), must_improve=False) is Proof.OPEN


@pytest.mark.long
@pytest.mark.parametrize(("offset", "expected"), [(0.0, None), (2.6, pytest.approx(2.6, abs=1.2))])
def test_an_offset_of_all_ranges_is_suspected_without_a_repair(offset: float, expected: object) -> None:
    log = with_mistakes(wired_team(3, 60.0, 0), change(Range, None, range=lambda m: m.range + offset))
    streams = Streams(log.measurements, Configuration())
    assert Search(choose_windows(streams), list_repairs(streams, 60.0, {})).find_suspected_offset() == expected


@pytest.mark.long
def test_an_antenna_delay_of_zero_is_repaired() -> None:
    log = with_mistakes(wired_team(3, 60.0, 0), change(Range, None, range=lambda m: m.range + 154.0))
    assert try_repairs(log, Configuration()).settings == {"ranging": {"offset": pytest.approx(-154.0, abs=1.0)}}


@pytest.mark.long
def test_a_kidnapping_gets_no_range_offset():
    team = Scenario(robots=3, sensors=("range",), area=12, steps=120, seed=1, teleport="r3@30:4")
    log = simulate(replace(team, odometry_type="differential", declare_odometry=True))
    assert "devices" not in try_repairs(log, log.settings()).settings
