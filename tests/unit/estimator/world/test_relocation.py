"""A source corrects a parked robot's pose only by a real step."""

from math import pi, tau

import pytest

from dgorl import Fix, Localizer
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.world.fixes.relocation import _has_stepped, find_correction
from tests.support.steps import driving, step_with


@pytest.mark.parametrize(
    ("before", "after", "is_step"),
    [(pi - 0.01, 0.01 - pi, False), (0.01 - pi, pi - 0.01, False), (0.01, tau - 0.01, False), (2.0, -2.0, True)],
)
def test_headings_are_compared_on_the_circle(before: float, after: float, is_step: bool) -> None:
    assert _has_stepped(Fix("r1", 1.0, 3.0, 2.0, before), Fix("r1", 2.0, 3.0, 2.0, after)) == is_step


@pytest.mark.parametrize(("sigma", "least_m"), [(0.05, 0.5), (1.0, 2.0)])
def test_a_step_exceeds_both_half_a_meter_and_two_sigmas(sigma: float, least_m: float) -> None:
    before = Fix("r1", 1.0, 0.0, 0.0, 0.0, sigma)
    assert not _has_stepped(before, Fix("r1", 2.0, 0.9 * least_m, 0.0, 0.0, sigma))
    assert _has_stepped(before, Fix("r1", 2.0, 1.1 * least_m, 0.0, 0.0, sigma))


@pytest.mark.parametrize(("sigma", "least_rad"), [(0.01, 0.2), (0.4, 0.8)])
def test_a_turn_exceeds_both_a_fifth_of_a_radian_and_two_sigmas(sigma: float, least_rad: float) -> None:
    before = Fix("r1", 1.0, 0.0, 0.0, 0.0, 0.1, sigma)
    assert not _has_stepped(before, Fix("r1", 2.0, 0.0, 0.0, 0.9 * least_rad, 0.1, sigma))
    assert _has_stepped(before, Fix("r1", 2.0, 0.0, 0.0, 1.1 * least_rad, 0.1, sigma))


@pytest.mark.parametrize(("is_distrusted", "speed", "corrects"), [(True, 0, True), (False, 0, False), (True, 1, False)])
def test_without_a_track_only_the_distrusted_source_of_a_parked_robot_corrects_itself(
    is_distrusted: bool, speed: float, corrects: bool
) -> None:
    fixes = [Fix("r1", 1.0, 0.0, 0.0, 0.0), Fix("r1", 5.0, 8.0, 2.0, 1.0)]
    step = step_with([*driving("r1", 0.0, 5.0, speed), *fixes], 5.0)
    distrusted = {"r1"} if is_distrusted else set()
    found = find_correction(step, [], SegmentKey("r1", 0, 0.0), distrusted, lambda track: track)
    assert found == (fixes[-1] if corrects else None)


@pytest.mark.parametrize(("by_operator", "x"), [(False, 8.0), (True, 0.0)])
def test_a_source_takes_back_its_own_pose_of_a_parked_robot_but_not_an_operator_s(by_operator: bool, x: float) -> None:
    localizer = Localizer("r1")
    first = Fix("r1", 0.5, 0.0, 0.0, 0.0, by_operator=by_operator)
    later = (Fix("r1", k / 2, 0.0 if k < 6 else 8.0, 0.0, 0.0) for k in range(3, 9))
    for measurement in (*driving("r1", 0.0, 4.0, 0.0), first, *later):
        localizer.add(measurement)
    assert localizer.update(4.0).world_verdict.pose.pose[0] == pytest.approx(x, abs=0.1)
