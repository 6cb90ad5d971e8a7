"""Tests the outputs that a controller uses: velocities, predictions, reason codes and the jump counter."""

import sys
import threading
from dataclasses import replace
from functools import partial
from pathlib import Path

import numpy as np
import pytest

from dgorl import (
    Configuration,
    Displacement,
    Fix,
    Localizer,
    Odometry,
    ReasonCode,
    Scenario,
    Status,
    YawRate,
    se2,
    simulate,
)
from dgorl.estimator.output.prediction import relative_velocity, twist_of
from dgorl.estimator.output.reasons import because
from dgorl.estimator.store.arrivals import RecentOdometry
from dgorl.measurements import Start, known_at, start_priors
from tests.support.steps import driving


@pytest.fixture
def localizer():
    """Two robots on exact circles."""
    result = Localizer("r1")
    for prior in start_priors({"r1": Start(0.0, (0.0, 0.0, 0.0)), "r2": Start(0.0, (3.0, 1.0, 2.0))}):
        result.add(prior)
    for k in range(50):
        result.add(Odometry("r1", k / 10, (k + 1) / 10, 0.4, 0.2))
        result.add(Odometry("r2", k / 10, (k + 1) / 10, 0.3, -0.3))
    return result


def test_the_velocity_is_the_derivative_of_the_relative_pose(localizer):
    before, middle, after = (localizer.update(now)["r2"] for now in (1.99, 2.0, 2.01))
    np.testing.assert_allclose(middle.velocity, (after.pose - before.pose) / 0.02, atol=1e-3)


def test_a_prediction_follows_constant_twists_and_widens_the_covariance(localizer):
    last = localizer.update(2.0)
    predicted = localizer.predict(2.3)
    assert predicted.stamp == 2.3
    assert localizer.predict(1.0) is last
    np.testing.assert_allclose(predicted["r2"].pose, localizer.update(2.3)["r2"].pose, atol=1e-6)
    assert np.linalg.det(predicted["r2"].covariance) > np.linalg.det(last["r2"].covariance)


def test_a_prediction_far_ahead_loses_its_status(localizer):
    assert localizer.update(2.0)["r2"].status is Status.TRACKED
    assert localizer.predict(5.0)["r2"].status is Status.TRACKED
    assert localizer.predict(9.0)["r2"].reason_code is ReasonCode.OWN_ODOMETRY_LATE
    assert localizer.predict(20.0)["r2"].reason_code is ReasonCode.ODOMETRY_TIMEOUT


def weaving(robot: str, since: int, until: int, *, form: type = Odometry, gyro: bool = False, epoch: int = 0) -> list:
    """Return tenths of a second of a drive that stands for 1 s and then changes its twist abruptly.

    With ``gyro``, the wheels report twice the true turn, and the gyro has a bias.
    """
    found: list = []
    for k in range(since, until):
        v, omega = (0.0, 0.0) if k < 10 else (0.4 + 0.2 * np.sin(k), 0.9 * np.cos(0.4 * k + len(robot)))
        wheels = 2 * omega if gyro else omega
        values = (v, wheels) if form is Odometry else se2.arc((v, 0.0, wheels), 0.1)
        found.append(form(robot, k / 10, (k + 1) / 10, *values, epoch=epoch))
        found += [YawRate(robot, k / 10 + n / 50, omega + 0.02) for n in range(5 * gyro)]
    return found


def started(measurements: list, configuration: Configuration | None = None) -> Localizer:
    result = Localizer("r1", configuration)
    for m in (*start_priors({"r1": Start(0.0, (0.0, 0.0, 0.0)), "peer": Start(0.0, (3.0, 1.0, 2.0))}), *measurements):
        result.add(m)
    return result


@pytest.mark.parametrize("late", [0, 4])
@pytest.mark.parametrize("gyro", [False, True])
@pytest.mark.parametrize("form", [Odometry, Displacement])
@pytest.mark.parametrize("motion", [{}, {"linear_scale": 1.2, "angular_scale": 0.7, "lag": 0.15}])
def test_a_prediction_with_new_odometry_equals_an_update(late, gyro, form, motion):
    drive = partial(weaving, form=form, gyro=gyro)
    # A prediction keeps the part of the covariance that comes from the calibration as it was at the update.
    configuration = Configuration(motion=motion, calibration=False)
    localizer = started([*drive("r1", 0, 32), *drive("peer", 0, 32 - late)], configuration)
    localizer.update(3.2)
    for m in (*drive("r1", 32, 41), *drive("peer", 32 - late, 41))[::-1] * 2:
        localizer.add(m)
    predicted, updated = localizer.predict(4.1), localizer.update(4.1)
    np.testing.assert_allclose(predicted.twist, updated.twist, atol=2e-3)
    np.testing.assert_allclose(predicted["peer"].pose, updated["peer"].pose, atol=5e-3)
    np.testing.assert_allclose(predicted["peer"].velocity, updated["peer"].velocity, atol=1e-2)
    np.testing.assert_allclose(np.diag(predicted["peer"].covariance), np.diag(updated["peer"].covariance), rtol=0.1)
    assert predicted["peer"].age == pytest.approx(updated["peer"].age, abs=1e-9)


@pytest.mark.parametrize(("own", "peer"), [(32, 32), (32, 27), (29, 31)])
def test_a_prediction_without_new_odometry_equals_an_update(own, peer):
    localizer = started([*weaving("r1", 0, own), *weaving("peer", 0, peer)], Configuration(calibration=False))
    localizer.update(3.2)
    predicted, updated = localizer.predict(3.6)["peer"], localizer.update(3.6)["peer"]
    np.testing.assert_allclose(predicted.pose, updated.pose, atol=1e-6)
    np.testing.assert_allclose(predicted.covariance, updated.covariance, rtol=1e-4)
    assert predicted.status is updated.status


def test_a_prediction_applies_the_estimated_calibration():
    log = simulate(Scenario(robots=4, area=12.0, steps=130, sensors=("range",), odometry_noise=0.3, seed=1))
    localizer = Localizer("r1")
    for m in (*start_priors(log.starts), *log.measurements):
        if isinstance(m, Displacement):
            localizer.add(replace(m, dx=1.2 * m.dx, dy=1.2 * m.dy))
        elif known_at(m) <= 61.0:
            localizer.add(m)
    scales = [p.value for p in localizer.update(61.5).calibration.parameters if p.name == "speed_scale"]
    assert max(scales) < 0.9
    predicted, updated = localizer.predict(64.5), localizer.update(64.5)
    # A prediction uses the likeliest odometry model, and an update all of them. The raw odometry of each robot
    # is 0.3 m off. Headings do not change a distance, so the odometry models' turn scales do not matter much for it.
    distances = [[np.hypot(*each[name].pose[:2]) for name in log.robots[1:]] for each in (predicted, updated)]
    np.testing.assert_allclose(*distances, atol=0.08)


@pytest.mark.parametrize("gyro", [False, True])
@pytest.mark.parametrize("shuffled", [0, 12])
@pytest.mark.parametrize("motion", [{}, {"lag": 0.15}])
def test_a_prediction_does_not_depend_on_earlier_ones(gyro, shuffled, motion):
    """Each prediction extends the odometry that the one before has integrated, unless a late measurement changes it."""
    before = [*weaving("r1", 0, 32, gyro=gyro), *weaving("peer", 0, 29, gyro=gyro)]
    later = sorted([*weaving("r1", 32, 45, gyro=gyro), *weaving("peer", 29, 45, gyro=gyro)], key=known_at)
    ranks = np.arange(len(later)) + np.random.default_rng(0).uniform(0, shuffled, len(later))
    later = [later[k] for k in np.argsort(ranks)]
    continuing = started(before, Configuration(motion=motion))
    continuing.update(3.2)
    for count, m in enumerate(later, 1):
        continuing.add(m)
        now = max(3.21, *map(known_at, later[:count]))
        predicted = continuing.predict(now)["peer"]
        if count % 7 == 0:
            fresh = started(before, Configuration(motion=motion))
            fresh.update(3.2)
            for each in later[:count]:
                fresh.add(each)
            np.testing.assert_allclose(predicted.pose, fresh.predict(now)["peer"].pose, atol=1e-9)
            np.testing.assert_allclose(predicted.covariance, fresh.predict(now)["peer"].covariance, atol=1e-9)


def test_predictions_do_not_change_later_updates():
    measurements = [*weaving("r1", 0, 60, gyro=True), *weaving("peer", 0, 60)]
    predicting = started(measurements)
    for now in (1.0, 3.0):
        predicting.update(now)
        predicting.predict(now + 2.5)
    assert predicting.update(5.0) == started(measurements).update(5.0)


@pytest.mark.parametrize("moved", ["r1", "peer"])
def test_a_prediction_has_no_pose_after_a_robots_odometry_restarts(moved):
    localizer = started([*weaving("r1", 0, 20), *weaving("peer", 0, 20), *weaving(moved, 20, 23, epoch=1)])
    assert localizer.update(1.9)["peer"].status is Status.TRACKED
    peer = localizer.predict(2.3)["peer"]
    assert (peer.pose, peer.status) == (None, Status.AMBIGUOUS)


def test_recent_odometry_is_kept_only_within_its_span_on_each_robots_clock():
    recent = RecentOdometry()
    for m in (*weaving("r1", 0, 100), *weaving("peer", 0, 100)):
        recent.add(m)
    recent.keep(5.0, 7.5, {"peer": 3.0})
    for robot, span in (("r1", (5.0, 7.9)), ("peer", (2.0, 4.9))):
        ends = [m.end for m in recent.between(robot, 0.0, 10.0)[0]]
        assert (min(ends), max(ends)) == span


def test_a_prediction_does_not_wait_for_an_update_in_another_thread(localizer):
    localizer.update(2.0)
    results = []
    thread = threading.Thread(target=lambda: results.append(localizer.predict(2.1)), daemon=True)
    with localizer.team.lock:
        thread.start()
        thread.join(60)
        assert [estimate.stamp for estimate in results] == [2.1]


def test_the_tracker_lets_other_threads_run():
    log, localizer = simulate(Scenario(robots=3, steps=20, sensors=("range",))), Localizer("r1")
    for m in (*start_priors(log.starts), *log.measurements):
        localizer.add(m)
    localizer.update(10.0)
    (track,) = localizer.team.checkpoint.tracks
    loaded, go, woken, interval = (
        track.load(localizer.team.history.view, ()),
        threading.Event(),
        [],
        sys.getswitchinterval(),
    )
    sys.setswitchinterval(1000.0)  # Python itself then never hands over the GIL.
    try:
        threading.Thread(target=lambda: woken.append(go.wait()), daemon=True).start()
        go.set()
        for _ in range(500):
            if not woken:
                track.core.forget()
                track.core.run(loaded, 10.0)
        assert woken
    finally:
        sys.setswitchinterval(interval)


def test_before_the_first_update_every_peer_is_isolated():
    assert Localizer("r1", robots=["r2"]).predict(0.0)["r2"].reason_code is ReasonCode.NO_DATA


def test_the_jump_counter_rises_only_for_the_robot_that_is_relocalized():
    """The robot reports its move. Otherwise the fault test might first blame another one, which would jump too."""
    log = simulate(Scenario(robots=4, area=15.0, steps=100, sensors=("range",), route="warehouse", teleport="r2@20:8"))
    result = Localizer("r1")
    for m in (*start_priors(log.starts), *log.measurements):
        result.add(replace(m, epoch=1) if isinstance(m, Odometry) and m.robot == "r2" and m.start >= 19.5 else m)
    assert result.update(19.0)["r2"].jumps == 0
    last = result.update(50.0)
    assert last["r2"].jumps > 0
    assert last["r3"].jumps == last["r4"].jumps == 0


@pytest.mark.parametrize("code", ReasonCode)
def test_every_reason_code_has_a_text_and_is_documented(code):
    numbers = dict.fromkeys(("seconds", "speed", "turn", "sigma", "limit", "factor"), 1.0)
    reason = because(code, robot="r1", other="r2", directions="its heading", **numbers)
    assert bool(reason.text) is (code is not ReasonCode.NONE)
    assert f"`{code}`" in (Path(__file__).parents[4] / "docs/reference/statuses.md").read_text("utf-8")


def test_a_peer_s_twist_is_recovered_from_its_relative_velocity():
    pose, own, peer = np.array([3.0, -1.0, 2.0]), (0.4, 0.1, 0.2), (0.3, -0.2, -0.5)
    assert twist_of(pose, relative_velocity(pose, own, peer), own) == pytest.approx(peer)


def test_a_prediction_that_lowers_a_status_says_for_how_long_and_what_to_do(localizer):
    localizer.update(5.0)
    late, lost = (localizer.predict(now)["r2"] for now in (9.0, 20.0))
    assert (late.reason_code, lost.reason_code) == (ReasonCode.OWN_ODOMETRY_LATE, ReasonCode.ODOMETRY_TIMEOUT)
    for peer, robot, seconds in ((late, "r1", 4.0), (lost, "r2", 15.0)):
        expected = because(peer.reason_code, robot=robot, seconds=seconds)
        assert (peer.reason, peer.resolve_by) == (expected.text, expected.remedy)


def test_a_short_prediction_barely_changes_the_covariance_of_the_team_pose():
    localizer = Localizer("r1")
    for measurement in (Fix("r1", 0.5, 3.0, 2.0, 1.0), *driving("r1", 0.0, 4.0)):
        localizer.add(measurement)
    known = localizer.update(3.0).team_pose
    assert localizer.predict(3.001).team_pose.covariance == pytest.approx(known.covariance, abs=1e-4)


def test_a_prediction_follows_late_odometry_up_to_a_gap_whose_rest_may_still_arrive():
    localizer = started([*driving("r1", 0.0, 8.0, 0.0), *driving("peer", 0.0, 2.0, 0.0)])
    before = localizer.update(2.0)["peer"].pose
    for odometry in (*driving("peer", 2.0, 2.5, 0.0), *driving("peer", 6.0, 6.5, 0.0)):
        localizer.add(odometry)
    assert localizer.predict(6.5)["peer"].pose == pytest.approx(before)
