"""Simulates teams that follow given velocity commands with little noise, and checks their estimates."""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from itertools import combinations
from pathlib import Path

import numpy as np

from dgorl import Configuration, Displacement, Localizer, Range, Rssi, Status, Team, se2
from dgorl.configuration import Priors, merge
from dgorl.estimate import Estimate, PeerEstimate
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Measurement, known_at
from dgorl.sensing.radio import range_to_rssi

Array = np.ndarray
InRange = Callable[[str, str, float], bool]
PERIOD = 0.5
STEP_SIGMA = np.array([0.01, 0.01, 0.01])
"""Standard deviation of the odometry noise per step [m, m, rad]."""
RANGE_SIGMA = 0.1
CHI2_95 = 5.991
"""95 % quantile of χ²(2)."""
EXACT = {"motion": {"linear_scale": 1.0, "angular_scale": 1.0}, "ranging": {"offset": 0.0}}
"""These logs have no scale errors or offsets. A stated noise does not say that, so they supply their calibration."""
CALIBRATED = Priors(range_bias=0.02, speed_scale=0.005, turn_scale=0.015, yaw_rate_bias=0.001, lag=0.02)
"""Priors for sensors without systematic errors. The defaults allow for them even if a log states its noise."""
LOCATED = (Status.POSITION, Status.TRACKED)


def always(a: str, b: str, stamp: float) -> bool:
    return True


def log_of(starts: Array, twists: Array, *, sensor: str = "range", in_range: InRange = always, seed: int = 0) -> Log:
    """Return a log of robots that start at ``starts`` (n, 3) and follow ``twists`` (steps, n, 2) [m/s, rad/s].

    The robots ``a`` and ``b`` measure each other with ``sensor`` whenever ``in_range(a, b, stamp)`` is true.
    """
    rng = np.random.default_rng([seed, 1])
    names = tuple(f"r{k + 1}" for k in range(len(starts)))
    xx, yy, tt = STEP_SIGMA**2
    poses, measurements = [np.asarray(starts, dtype=float)], []
    radio = Configuration().radio
    for k, twist in enumerate(twists):
        reported = np.column_stack([twist[:, 0], np.zeros(len(names)), twist[:, 1]]) * PERIOD
        poses.append(se2.compose(poses[-1], se2.exp(reported + STEP_SIGMA * rng.normal(size=reported.shape))))
        start, end = k * PERIOD, (k + 1) * PERIOD
        for name, motion in zip(names, se2.exp(reported).tolist(), strict=True):
            measurements.append(Displacement(name, start, end, *motion, (xx, 0.0, 0.0, yy, 0.0, tt)))
        for (i, a), (j, b) in combinations(enumerate(names), 2):
            noise, d = rng.normal(), float(np.hypot(*(poses[-1][i] - poses[-1][j])[:2]))
            if not in_range(a, b, end):
                continue
            if sensor == "range":
                measurements.append(Range(a, b, end, max(d + RANGE_SIGMA * noise, 0.0), RANGE_SIGMA))
            else:
                measurements.append(Rssi(a, b, end, float(range_to_rssi(d, radio)) + 2.0 * noise))
    stamps = PERIOD * np.arange(len(poses))
    truth = {name: np.column_stack([stamps, np.array(poses)[:, i]]) for i, name in enumerate(names)}
    return Log(Path("driven"), names, in_order(measurements), truth, configuration=EXACT if sensor == "range" else {})


def walks(centers: Array, steps: int, *, radius: float = 6.0, seed: int = 0) -> tuple[Array, Array]:
    """Return initial poses (n, 3) and twists (steps, n, 2) of random walks around ``centers`` (n, 2) [m]."""
    rng = np.random.default_rng([seed, 2])
    centers = np.asarray(centers, dtype=float)
    n = len(centers)
    starts = np.column_stack([centers + rng.uniform(-3, 3, (n, 2)), rng.uniform(-np.pi, np.pi, n)])
    poses, omega, twists = starts, np.zeros(n), []
    for _ in range(steps):
        omega = np.clip(0.8 * omega + 0.3 * rng.normal(size=n), -0.8, 0.8)
        to_center = centers - poses[:, :2]
        turn = np.clip(se2.wrap(np.arctan2(to_center[:, 1], to_center[:, 0]) - poses[:, 2]), -0.8, 0.8)
        omega = np.where(np.hypot(*to_center.T) > radius, turn, omega)
        twists.append(np.column_stack([np.full(n, 0.5), omega]))
        poses = se2.compose(poses, se2.exp(np.column_stack([np.full(n, 0.5), np.zeros(n), omega]) * PERIOD))
    return starts, np.array(twists)


def random_walk_log(centers: Sequence[Sequence[float]], seconds: float, *, seed: int = 0, **options: object) -> Log:
    """Return a log in which one robot wanders around each of the ``centers``. ``options`` go to :func:`log_of`."""
    return log_of(*walks(np.array(centers), int(seconds / PERIOD), seed=seed), seed=seed, **options)


def localizers(log: Log, **changes: object) -> tuple[Team, list[Localizer]]:
    """Return a Team with the log's settings and ``changes``, and a Localizer on that Team for each robot."""
    team = Team(merge(merge(Configuration(), log.configuration, "log"), changes, "test"))
    return team, [Localizer(robot, team=team) for robot in log.robots]


def estimates_by_ego(
    log: Log, stamps: Iterable[float], egos: Sequence[str], **changes: object
) -> dict[str, list[Estimate]]:
    """Return each ego's estimates at the timestamps, with no measurement delay and unknown initial poses.

    The egos share one Team, so the estimator runs only once.
    """
    team, _ = localizers(log, **changes)
    ego_localizers = [Localizer(ego, team=team) for ego in egos]
    waiting = deque(sorted(log.measurements, key=known_at))
    result: dict[str, list[Estimate]] = {ego: [] for ego in egos}
    for now in stamps:
        while waiting and known_at(waiting[0]) <= now:
            team.add(waiting.popleft())
        for localizer in ego_localizers:
            result[localizer.robot].append(localizer.update(float(now)))
    return result


def estimates_of(log: Log, stamps: Iterable[float], ego: str = "r1", **changes: object) -> list[Estimate]:
    """Return the estimates of one ego. See :func:`estimates_by_ego`."""
    return estimates_by_ego(log, stamps, [ego], **changes)[ego]


def update_times(period: float, until: float, since: float = 0.0) -> Array:
    """Return times at intervals of ``period``, after ``since`` and up to ``until``, in seconds."""
    return np.arange(since + period, until + 1e-9, period)


def true_relative(log: Log, ego: str, peer: str, stamp: float) -> Array:
    """Return the true pose of ``peer`` in the body frame of ``ego``."""
    row = round(stamp / PERIOD)
    return se2.between(log.truth[ego][row, 1:], log.truth[peer][row, 1:])


def position_error(log: Log, estimate: Estimate, peer: str) -> tuple[float, float, float]:
    """Return a peer's position error [m], its Mahalanobis distance, and the largest standard deviation [m]."""
    result = estimate[peer]
    e = result.pose[:2] - true_relative(log, estimate.robot, peer, estimate.stamp)[:2]
    covariance = result.covariance[:2, :2]
    sigma = float(np.sqrt(np.linalg.eigvalsh(covariance)[-1]))
    return float(np.hypot(*e)), float(np.sqrt(e @ np.linalg.solve(covariance, e))), sigma


def is_accurate(log: Log, estimate: Estimate, peer: str, tolerance_m: float = 1.0) -> bool:
    """Return whether a peer's position error is below both ``tolerance_m`` and five standard deviations."""
    error, normalized, _ = position_error(log, estimate, peer)
    return error < tolerance_m and normalized < 5.0


def is_complete(peer: PeerEstimate) -> bool:
    """Return whether a peer's estimate is complete for its status.

    A located peer needs a finite pose and covariance. Any other peer needs a reason, and the probabilities of its
    candidate poses must sum to 1 − OUTPUT.missed_mode_probability.
    """
    if peer.status in LOCATED:
        return peer.pose is not None and bool(np.isfinite(peer.pose).all() and np.isfinite(peer.covariance).all())
    total = sum(position.probability for position in peer.hypotheses)
    return bool(peer.reason) and (not peer.hypotheses or abs(total - (1.0 - OUTPUT.missed_mode_probability)) < 1e-9)


def exact_values(estimate: Estimate) -> dict[str, object]:
    """Return the peers of an estimate in a form that can be compared bit for bit."""

    def raw(array: Array | None) -> bytes:
        return b"" if array is None else array.tobytes()

    return {
        peer: (
            result.status, raw(result.pose), raw(result.covariance), result.probability, result.age, result.reason,
            result.resolve_by, tuple((h.probability, raw(h.pose), raw(h.covariance)) for h in result.hypotheses),
        )
        for peer, result in estimate.items()
    }  # fmt: skip


def delayed_estimates(
    measurements: Sequence[Measurement],
    arrival_times: Sequence[float],
    log: Log,
    stamps: Iterable[float],
    **changes: object,
) -> list[dict[str, object]]:
    """Return every robot's estimates at the timestamps when measurement k arrives at ``arrival_times[k]`` [s]."""
    team, egos = localizers(log, **changes)
    order = sorted(range(len(measurements)), key=lambda k: (arrival_times[k], k))
    result, added = [], 0
    for now in stamps:
        while added < len(order) and arrival_times[order[added]] <= now:
            team.add(measurements[order[added]])
            added += 1
        result.append({ego.robot: exact_values(ego.update(float(now))) for ego in egos})
    return result
