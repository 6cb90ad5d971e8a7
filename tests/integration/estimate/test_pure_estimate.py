"""The estimate is a pure function of the accepted measurements and the update time."""

import random
from collections import deque
from itertools import pairwise

import numpy as np
import pytest

from dgorl import Localizer, RelativePose, Rssi, Team, se2
from dgorl.estimator.times import IMMEDIATE_RECOMPUTATIONS
from dgorl.measurements import WORLD, known_at
from tests.support.teams import all_measurements, causal_estimates, exact_estimates, settings, simulated, team_of, ticks


def final_times(log):
    """Return two times after the end of the log by which all measurements have arrived and been accepted."""
    last = float(ticks(log)[-1])
    return [last + 30.0, last + 36.0]


@pytest.fixture(scope="module")
def expected(log, configuration):
    """Return the estimates at every update and after the end of the log, when no measurement is delayed."""
    return causal_estimates(log, configuration, [*ticks(log), *final_times(log)])


def test_all_at_once_and_shuffled_equals_in_order(log, configuration, expected):
    team, localizers = team_of(log, configuration)
    measurements = all_measurements(log)
    random.Random(1).shuffle(measurements)
    for measurement in measurements:
        team.add(measurement)
    for now in ticks(log):
        result = exact_estimates(localizers, now)
        assert result == {key: value for key, value in expected.items() if key[0] == now}


@pytest.mark.long
def test_late_measurements_give_the_same_estimate(log, configuration, expected):
    seed = 0
    rng = random.Random(seed)
    measurements = all_measurements(log)
    late = {k: known_at(measurements[k]) + rng.uniform(0, 25) for k in rng.sample(range(len(measurements)), 60)}
    stamps = ticks(log)
    result = causal_estimates(log, configuration, [*stamps, *final_times(log)], late)
    for now in final_times(log):
        assert {k: v for k, v in result.items() if k[0] == now} == {k: v for k, v in expected.items() if k[0] == now}


def test_duplicated_measurements_give_the_same_estimate(log, configuration, expected):
    measurements, stamps = all_measurements(log), ticks(log)
    team, localizers = team_of(log, configuration)
    for measurement in measurements * 2:
        team.add(measurement)
    now = float(stamps[len(stamps) // 2])
    assert exact_estimates(localizers, now) == {k: v for k, v in expected.items() if k[0] == now}


def test_estimate_does_not_depend_on_the_update_rate(log, configuration, expected):
    infrequent = causal_estimates(log, configuration, ticks(log)[::7])
    assert infrequent == {key: expected[key] for key in infrequent}


@pytest.mark.slow
def test_precomputing_checkpoints_incrementally_does_not_change_the_estimate(log, configuration):
    rng = random.Random(3)
    stamps = [float(now) for now in ticks(log)]
    measurements = all_measurements(log)
    # A tenth arrive up to 25 s late, which affects both precomputed and old checkpoints.
    lateness = {m: rng.uniform(0, 25) if rng.random() < 0.1 else 0.0 for m in measurements}
    arriving = sorted(measurements, key=lambda m: known_at(m) + lateness[m])
    result = []
    for ahead in (False, True):
        team, localizers = team_of(log, configuration)
        waiting, estimates = deque(arriving), {}
        for now, following in pairwise(stamps):
            while waiting and known_at(waiting[0]) + lateness[waiting[0]] <= now:
                team.add(waiting.popleft())
            while ahead and team.prepare(now):
                pass
            estimates |= exact_estimates(localizers, now)
            if ahead:
                team.anticipate(following)
        result.append(estimates)
    assert result[0] == result[1]


def without_interval(log, since, until):
    """Return the log's measurements without those between ``since`` and ``until``."""
    return [m for m in all_measurements(log) if known_at(m) <= since or getattr(m, "start", known_at(m)) >= until]


def estimates_after_updates(log, configuration, measurements, stamps, now, incremental=False):
    """Update at ``stamps`` with the data available then, add the rest, and return the estimates at ``now``."""
    team, localizers = team_of(log, configuration)
    waiting = deque(measurements)
    for stamp in stamps:
        while waiting and known_at(waiting[0]) <= stamp:
            team.add(waiting.popleft())
        team.update(stamp)
    for measurement in waiting:
        team.add(measurement)
    while incremental and team.prepare(now):
        pass
    return exact_estimates(localizers, now)


@pytest.mark.long
def test_odometry_that_resumes_at_a_checkpoint_time_is_not_part_of_that_checkpoint():
    log = simulated(sensors=("range",), steps=94)
    configuration = settings(log, window="all")
    measurements, now = without_interval(log, 12.0, 30.0), 46.0
    measurements = [m for m in measurements if known_at(m) <= now]
    assert estimates_after_updates(
        log, configuration, measurements, np.arange(1.0, now), now
    ) == estimates_after_updates(log, configuration, measurements, (), now)


@pytest.mark.slow
@pytest.mark.parametrize("incremental", [False, True])
def test_pause_longer_than_history_gives_the_same_estimate_with_or_without_updates(incremental):
    log = simulated(sensors=("range",), steps=140)
    configuration = settings(log, history=20.0)
    measurements, now = without_interval(log, 30.0, 50.0), 68.0
    measurements = [m for m in measurements if known_at(m) <= now]
    expected = estimates_after_updates(log, configuration, measurements, np.arange(1.0, now), now)
    assert estimates_after_updates(log, configuration, measurements, np.arange(1.0, 32.0), now, incremental) == expected


@pytest.mark.slow
def test_late_measurement_is_replayed_with_all_data_behind_the_hypotheses():
    """While a robot is ambiguous, a checkpoint that is ``history`` seconds old needs data that is twice as old."""
    log = simulated(robots=2, steps=170, motion="straight", area=60.0, comm_range=400.0)
    configuration = settings(log, window=5.0, history=35.0)
    now = 84.0
    measurements = sorted((m for m in log.measurements if known_at(m) <= now), key=known_at)
    late = next(m for m in measurements if isinstance(m, Rssi) and m.stamp >= now - 34.0)
    stamps = np.arange(2.0, now, 2.0)
    expected = estimates_after_updates(log, configuration, measurements, stamps, now)
    assert {status for status, *_ in expected.values()} == {"ambiguous"}
    measurements = [*(m for m in measurements if m != late), late]
    assert estimates_after_updates(log, configuration, measurements, stamps, now) == expected


@pytest.mark.long
def test_every_robot_computes_the_same_team_estimate(log, configuration):
    """Robots that receive the same data in different orders agree bit for bit, and their poses compose."""
    measurements = all_measurements(log)
    now = float(ticks(log)[-1])
    result = {}
    for robot in log.robots:
        random.Random(robot).shuffle(measurements)
        localizer = Localizer(robot, team=Team(configuration))
        for measurement in measurements:
            localizer.add(measurement)
        result[robot] = localizer.update(now)
    _, together = team_of(log, configuration)
    for measurement in measurements:
        together[0].add(measurement)
    for localizer in together:
        shared = localizer.update(now)
        for peer in shared:
            np.testing.assert_array_equal(shared[peer].pose, result[localizer.robot][peer].pose)
            np.testing.assert_array_equal(shared[peer].covariance, result[localizer.robot][peer].covariance)
    a, b, c = log.robots
    has_suspect = any("inconsistent" in peer.reason for estimate in result.values() for peer in estimate.values())
    if has_suspect:  # excluding a suspect gives two graphs, whose poses do not compose
        return
    composed = se2.compose(result[a][b].pose, result[b][c].pose)
    np.testing.assert_allclose(composed, result[a][c].pose, atol=1e-9)
    np.testing.assert_allclose(se2.inverse(result[a][b].pose), result[b][a].pose, atol=1e-9)


@pytest.mark.long
@pytest.mark.parametrize("shift", [(100.0, -40.0, 2.5), (500e3, 5400e3, -1.0)], ids=["100 m", "map"])
def test_estimate_is_invariant_to_the_frame_of_the_initial_poses(log, configuration, shift):
    """Gauge invariance: transforming all initial poses together changes no relative pose."""
    now = float(ticks(log)[-1])
    estimates = []
    for T in ((0.0, 0.0, 0.0), shift):
        team, localizers = team_of(log, configuration)
        for measurement in all_measurements(log):
            if isinstance(measurement, RelativePose):
                x, y, theta = se2.compose(T, (measurement.x, measurement.y, measurement.theta))
                moved = (float(x), float(y), float(theta))
                measurement = RelativePose(
                    WORLD, measurement.robot, measurement.stamp, *moved, measurement.covariance, prior=True
                )
            team.add(measurement)
        estimates.append(localizers[0].update(now))
    for peer in log.robots[1:]:
        np.testing.assert_allclose(estimates[0][peer].pose, estimates[1][peer].pose, atol=1e-6)
        np.testing.assert_allclose(estimates[0][peer].covariance, estimates[1][peer].covariance, atol=1e-6)


def test_measurements_older_than_history_are_rejected_and_counted():
    log = simulated(steps=100)
    team, localizers = team_of(log, settings(log, history=20.0))
    measurements = all_measurements(log)
    for measurement in measurements[10:]:
        team.add(measurement)
    before = exact_estimates(localizers, 50.0)
    for measurement in measurements[:10]:
        team.add(measurement)
    assert exact_estimates(localizers, 50.0) == before
    estimate = localizers[0].update(50.0)
    assert estimate.rejected["too late"] >= 10


@pytest.mark.long
def test_repeatedly_late_data_is_deferred_to_the_next_checkpoint():
    """Data more than 10 s late is accepted immediately six times, as after a network partition, then deferred."""
    log = simulated(steps=80)
    configuration = settings(log)
    measurements = all_measurements(log)
    missing = [m for m in measurements if isinstance(m, Rssi) and 10 < m.stamp < 12]
    team, localizers = team_of(log, configuration)
    for measurement in measurements:
        if measurement not in missing:
            team.add(measurement)
    exact_estimates(localizers, 36.5)
    now, first, rest = 36.6, missing[: 2 * IMMEDIATE_RECOMPUTATIONS], missing[2 * IMMEDIATE_RECOMPUTATIONS :]
    assert rest
    for two in zip(first[::2], first[1::2], strict=True):
        before = exact_estimates(localizers, now)
        for measurement in two:
            team.add(measurement)
        assert exact_estimates(localizers, now) != before
        now += 0.1
    before = exact_estimates(localizers, now)
    for measurement in rest:
        team.add(measurement)
    assert exact_estimates(localizers, now) == before
    later = exact_estimates(localizers, 41.5)
    assert later == causal_estimates(log, configuration, [41.5])


@pytest.mark.long
def test_ground_truth_does_not_leak_into_the_estimate(tmp_path):
    """Corrupting the ground truth after the initial poses leaves the estimates unchanged."""
    from dgorl.logs.formats import read
    from dgorl.logs.writer import write_folder

    log = simulated(sensors=("rssi", "range", "bearing"))
    write_folder(log, tmp_path / "log")
    corrupted = tmp_path / "log" / "groundtruth.csv"
    lines = corrupted.read_text().splitlines()
    rows = [line.split(",") for line in lines[1:]]
    wrong = [
        f"{t},{r},{float(x) + 50},{-float(y)},1.0" if float(t) > 0 else f"{t},{r},{x},{y},{th}"
        for t, r, x, y, th in rows
    ]
    original = read(tmp_path / "log")
    corrupted.write_text("\n".join([lines[0], *wrong]) + "\n")
    altered = read(tmp_path / "log")
    assert any((original.truth[r][1:] != altered.truth[r][1:]).any() for r in log.robots)
    stamps = ticks(log)
    configuration = settings(log)
    assert causal_estimates(original, configuration, stamps) == causal_estimates(altered, configuration, stamps)
