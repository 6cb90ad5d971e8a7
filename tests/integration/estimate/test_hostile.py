"""For any valid measurement from a peer, ``update`` returns promptly and its results are finite."""

from threading import Thread

import numpy as np
import pytest
from hypothesis import HealthCheck, Phase, example, given
from hypothesis import settings as hypothesis_settings
from hypothesis import strategies as st

from dgorl import (
    Bearing,
    Configuration,
    Displacement,
    Localizer,
    Odometry,
    Range,
    RelativePose,
    Rssi,
    Scenario,
    simulate,
)
from dgorl.configuration import Motion
from dgorl.errors import MeasurementError
from dgorl.estimator.store.tuning import STORE
from dgorl.measurements import LARGEST, WORLD
from tests.integration.estimate.test_edges import PRIOR, drive, ranges, start
from tests.support.sweeps import slow
from tests.support.work import count_calls

ROBOTS = st.sampled_from(["r1", "r2", "r3"])
PAIRS = st.permutations(["r1", "r2", "r3"]).map(lambda names: names[:2])
STAMPS = st.one_of(st.floats(-5, 45), st.floats(-LARGEST, LARGEST))
ANY = st.one_of(st.floats(-10, 10), st.floats(-LARGEST, LARGEST))
SIGMAS = st.one_of(st.none(), st.floats(1e-6, 10), st.floats(1e-6, LARGEST))
COVARIANCES = st.tuples(*[st.floats(1e-12, LARGEST)] * 3).map(lambda v: (v[0], 0.0, 0.0, v[1], 0.0, v[2]))


def arbitrary_measurements():
    span = st.tuples(STAMPS, st.floats(1e-3, 60))
    return st.one_of(
        st.builds(lambda r, s, v, w, e: ("o", r, s, v, w, e), ROBOTS, span, ANY, ANY, st.integers(0, 2)),
        st.builds(lambda r, s, x, y, t, c: ("d", r, s, x, y, t, c), ROBOTS, span, ANY, ANY, ANY, COVARIANCES),
        st.builds(lambda p, s, v: ("s", p, s, v), PAIRS, STAMPS, ANY),
        st.builds(lambda p, s, v, g: ("r", p, s, abs(v), g), PAIRS, STAMPS, ANY, SIGMAS),
        st.builds(lambda p, s, v, g: ("b", p, s, v, g), PAIRS, STAMPS, ANY, SIGMAS),
        st.builds(lambda p, s, x, y, t, c: ("p", p, s, x, y, t, c), PAIRS, STAMPS, ANY, ANY, ANY, COVARIANCES),
    )


def build_measurement(description):
    kind, robots, timing, *rest = description
    if kind in "od":
        begin, duration = timing
        if kind == "o":
            return Odometry(robots, begin, begin + duration, *rest)
        return Displacement(robots, begin, begin + duration, *rest)
    make = {"s": Rssi, "r": Range, "b": Bearing, "p": RelativePose}[kind]
    return make(*robots, timing, *rest)


@pytest.mark.long
@hypothesis_settings(
    deadline=None,
    max_examples=15,
    suppress_health_check=[HealthCheck.too_slow],
    phases=[Phase.explicit, Phase.reuse, Phase.generate],
)
@given(st.lists(arbitrary_measurements(), max_size=12))
@example([("d", "r3", (0.0, 19.0), 0.0, 0.0, -0.1, (3e9, 0.0, 0.0, 1e-12, 0.0, 3e8))])
def test_update_returns_finite_estimates_for_arbitrary_measurements(hostile):
    localizer = Localizer("r1")
    for robot, x in (("r1", 0.0), ("r2", 3.0), ("r3", 5.0)):
        localizer.add(start(robot, x, 0.0, 0.0))
        for odometry in drive(robot, 0, 40):
            localizer.add(odometry)
    for measurement in ranges("r1", "r2", 0.5, 40, 3.0):
        localizer.add(measurement)
    for description in hostile:
        try:
            localizer.add(build_measurement(description))
        except MeasurementError:
            continue
    for now in (10.0, 25.0, 40.0):
        for peer in localizer.update(now).values():
            assert peer.pose is None or np.isfinite(peer.pose).all()
            assert peer.covariance is None or np.isfinite(peer.covariance).all()


@pytest.mark.parametrize("window", [30.0, "all"])
def test_large_clock_jump_does_not_slow_the_update(window):
    """A computer without a clock battery boots in 1970 and then receives the date."""
    localizer = Localizer("r1", Configuration(window=window))
    for robot in ("r1", "r2"):
        localizer.add(start(robot, 0.0 if robot == "r1" else 3.0, 0.0, 0.0))
        for odometry in drive(robot, 0, 20):
            localizer.add(odometry)
    with count_calls() as baseline:
        assert localizer.update(20.0)["r2"].pose is not None
    today = 1.7e9
    for robot in ("r1", "r2"):
        for odometry in drive(robot, today, today + 20):
            localizer.add(odometry)
        localizer.add(start(robot, 0.0 if robot == "r1" else 3.0, 0.0, 0.0, stamp=today))
    with count_calls(limit=50 * baseline.count):
        peer = localizer.update(today + 20.0)["r2"]
    np.testing.assert_allclose(peer.pose[:2] ** 2 @ [1, 1], 9.0, rtol=0.05)


@pytest.mark.long
@pytest.mark.parametrize(("window", "silence"), [("all", 22.0), (30.0, 380.0), *slow((30.0, 22.0), ("all", 380.0))])
def test_skipping_a_silent_period_equals_computing_every_checkpoint(window, silence):
    measurements = [start("r1", 0, 0, 0), start("r2", 3, 0, 0), *drive("r1", 0, 20), *drive("r2", 0, 20)]
    resumed_at = 20.0 + silence
    again = [start("r1", 0, 0, 0, resumed_at), start("r2", 4, 0, 0, resumed_at)]
    again += [*drive("r1", resumed_at, resumed_at + 30), *drive("r2", resumed_at, resumed_at + 30)]
    result = []
    for update_times in ((resumed_at + 30,), np.arange(1.0, resumed_at + 30.5, 1.0)):
        localizer = Localizer("r1", Configuration(history=1000, window=window))
        for measurement in (*measurements, *again):
            localizer.add(measurement)
        for now in update_times:
            estimate = localizer.update(float(now))
        result.append(estimate["r2"])
    np.testing.assert_array_equal(result[0].pose, result[1].pose)
    np.testing.assert_array_equal(result[0].covariance, result[1].covariance)


def test_noise_free_odometry_does_not_make_the_problem_singular():
    zero_noise = {f"{name}": 0.0 for name in vars(Motion()) if "_per_" in name}
    localizer = Localizer("r1", Configuration(motion=Motion(**zero_noise)))
    for measurement in [start("r1", 0, 0, 0), start("r2", 3, 0, 0), *drive("r1", 0, 10), *drive("r2", 0, 10)]:
        localizer.add(measurement)
    estimate = localizer.update(10.0)
    np.testing.assert_allclose(np.hypot(*estimate["r2"].pose[:2]), 3.0, atol=1e-3)


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: Odometry("r1", 1.7e18, 1.7e18 + 1e9, 0.5, 0.0), "start must be within"),
        (lambda: Odometry("r1", 0.0, 3600.0, 0.5, 0.0), "one odometry measurement spans 3600 s"),
        (lambda: Range("r1", "r2", 0.0, 1.0, 1e-9), "sigma must be at least"),
        (lambda: RelativePose(WORLD, "r1", 0, 0, 0, 0, (1e-30, 0, 0, 1, 0, 1), prior=True), "variances must be"),
        (lambda: RelativePose("r1", WORLD, 0, 0, 0, 0, PRIOR), "the world has no pose"),
        (lambda: RelativePose(WORLD, "r1", 0, 0, 0, 0, PRIOR), "only a prior"),
    ],
)
def test_impossible_values_are_rejected(make, message):
    with pytest.raises(MeasurementError, match=message):
        make()


@pytest.mark.parametrize("now", [float("nan"), float("inf"), 1.7e18])
def test_update_rejects_an_invalid_time(now):
    with pytest.raises(ValueError, match="now must be a time"):
        Localizer("r1").update(now)


@pytest.mark.long
@pytest.mark.parametrize("exchange", [False, True])
def test_high_rate_ranges_are_subsampled_independently_of_order(exchange):
    """Ranges at 1000 Hz are limited to 50 Hz, and any arrival order gives a bit-identical estimate."""

    def run_in_order(order: list[int]) -> tuple[Localizer, list[bytes]]:
        localizer = Localizer("r1")
        for robot, x in (("r1", 0.0), ("r2", 3.0), ("r3", 5.0)):
            localizer.add(start(robot, x, 0.0, 0.0))
            for odometry in drive(robot, 0, 12):
                localizer.add(odometry)
        for measurement in (*ranges("r1", "r2", 0.5, 12, 3.0), *ranges("r1", "r3", 0.5, 12, 5.0)):
            localizer.add(measurement)
        result = []
        for now in (8.0, 12.0):
            for k in order:
                stamp = 5.0 + k / 1000
                if now - 4.0 < stamp <= now:
                    localizer.add(Range("r2", "r1", stamp, 3.0 + 0.1 * (k % 7), 0.1, k // 3 if exchange else None))
            result += [estimate.pose.tobytes() for estimate in localizer.update(now).values()]
        return localizer, result

    numbers = list(range(1, 5001))
    localizer, expected = run_in_order(numbers)
    table = localizer.team.history.tables["range"]
    assert len(table) <= 2 * 24 + 5 * STORE.max_rate_per_pair
    shuffled = np.random.default_rng(3).permutation(numbers).tolist()
    assert run_in_order(shuffled)[1] == expected


def test_measurements_added_by_another_thread_during_an_update_are_kept() -> None:
    measurements = list(simulate(Scenario(robots=3, area=10.0, steps=8, sensors=("range",))).measurements)
    shared, alone = Localizer("r1"), Localizer("r1")
    store, threads = shared.team.history, []
    has = store._has

    def interrupted(measurement) -> bool:
        if not threads:
            threads.append(Thread(target=lambda: [shared.add(m) for m in measurements[1:]]))
            threads[0].start()
            threads[0].join(0.2)
        return has(measurement)

    store._has = interrupted
    shared.add(measurements[0])
    shared.update(3.0)
    threads[0].join()
    for m in measurements:
        alone.add(m)
    assert shared.update(6.0) == alone.update(6.0)
