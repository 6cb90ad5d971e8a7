"""Scores the tracker by itself from known poses, which is several times as fast as a replay."""

from dataclasses import dataclass, replace
from math import floor
from pathlib import Path
from typing import NamedTuple

import numpy as np

import dgorl
from benchmarks.scoring import log_losses
from dgorl import _core, se2
from dgorl.estimator.optimization.graph.component import WORLD_POSES, Component, PoseSequence
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.graph.window import load_into_core
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.sensors.statistics import TrackerStatistics
from dgorl.estimator.store.segments import WORLD_KEY
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.model import build_model, judge_sensors
from dgorl.estimator.tracking.track import Run, Track
from dgorl.localizer import Team
from dgorl.measurements import known_at
from dgorl.se2 import Array
from dgorl.tools.evaluation.metrics import CHI2_95_2DOF, WRONG_M, WRONG_SIGMAS

PERIOD_S = 1.0
START_SIGMA = 0.01
"""The standard deviation of the initial poses, in meters and radians."""
MISLED_PRICE = 10.0
"""The loss of a team that is misled all the time, in nats. One second in a hundred then costs as much as 5 % of σ."""


@dataclass(frozen=True)
class Case:
    """The measurements of a log, its initial poses, and its true relative poses (T, n, n, 3) at the ``times``."""

    platform: str
    view: MeasurementView
    start: Component
    times: Array
    truth: Array


class Result(NamedTuple):
    """The figures of one team. The loss is the log score plus the price of being misled, in nats."""

    loss: float
    median_error_m: float
    located: float
    coverage: float
    misled_s: float
    score: float


def load(folder: Path) -> Case:
    """Read a log with ground truth. Its parent folder names its platform."""
    return prepare(dgorl.open(folder), folder.resolve().parent.name)


def prepare(log: dgorl.Log, platform: str) -> Case:
    """Return the case of a log with ground truth, up to the first restart of any odometry."""
    if len(log.robots) < 2 or not log.truth.keys() >= set(log.robots):
        raise dgorl.DgorlError(
            f"{log.path}: the fit needs two or more robots, each with ground truth. Leave this log out."
        )
    begin, end = known_at(log.measurements[0]), known_at(log.measurements[-1])
    team = Team(log.settings({"history": max(end - begin, 0.0) + 60.0}))
    for measurement in log.measurements:
        team.add(measurement)
    team.receive(end)
    view = team.history.view.with_sensors(Checkpoint(begin).sensors(team.configuration))
    segments = [view.trajectories[robot].segments[0] for robot in sorted(log.robots) if robot in view.trajectories]
    truths = [log.truth[each.key.robot].T for each in segments]
    first = np.ceil(max([*(each.key.begin for each in segments), *(t[0] for t, *_ in truths)], default=end))
    times = np.arange(
        first, min([*(each.end for each in segments), *(t[-1] for t, *_ in truths)], default=end), PERIOD_S
    )
    if len(segments) < 2 or len(times) < 3:
        raise dgorl.DgorlError(
            f"{log.path}: the robots have no odometry and ground truth in common. Leave this log out."
        )
    poses = np.array([[np.interp(times, t, each) for each in (x, y, np.unwrap(theta))] for t, x, y, theta in truths])
    poses, keyframe = poses.transpose(2, 0, 1), floor(first * KEYFRAMES_PER_SECOND)
    paths = {each.key: PoseSequence(keyframe, poses[:1, k]) for k, each in enumerate(segments)}
    relative = se2.between(poses[1:, :, None], poses[1:, None])
    return Case(platform, view, Component({**paths, WORLD_KEY: WORLD_POSES}), times[1:], relative)


def score(case: Case, statistics: TrackerStatistics) -> Result:
    """Track a team with these statistics, and score the position of each robot as each other one sees it."""
    poses, covariances = _track(case, statistics)
    is_peer, limits = ~np.eye(poses.shape[1], dtype=bool), case.view.given.status
    error, covariance = (poses - case.truth)[:, is_peer, :2], covariances[:, is_peer, :2, :2]
    distance, spreads = np.linalg.norm(error, axis=-1), np.linalg.eigvalsh(covariance)
    squared = np.einsum("...i,...ij,...j", error, np.linalg.inv(covariance), error)
    limit = np.maximum(limits.accuracy, limits.accuracy_per_metre * np.linalg.norm(poses[:, is_peer, :2], axis=-1))
    is_located = spreads[..., 1] <= limit**2
    is_misled = (is_located & (squared > WRONG_SIGMAS**2) & (distance > WRONG_M)).any(axis=1)
    log_score = float(log_losses(squared, covariance).mean())
    return Result(
        log_score + MISLED_PRICE * float(is_misled.mean()),
        float(np.median(distance)),
        float(is_located.mean()),
        float(np.mean(squared <= CHI2_95_2DOF)),
        PERIOD_S * float(is_misled.sum()),
        log_score,
    )


def _track(case: Case, statistics: TrackerStatistics) -> tuple[Array, Array]:
    """Return the published relative poses (T, n, n, 3) and their covariances (T, n, n, 3, 3)."""
    view, start, keys = case.view, case.start, case.start.segments
    circumstances = judge_sensors(view, start.start + CHECKPOINT_INTERVAL)
    model = build_model(view.given, keys, circumstances, {}, statistics=statistics)
    loaded, count = load_into_core(view, start), len(keys)
    poses = np.concatenate([path.poses[0] for path in start.sequences.values()])
    covariance = np.diag([START_SIGMA**2] * 3 * count + [0.0] * 3)
    core = _core.Tracker(model.core, loaded, model.roles, poses, covariance, start.start)
    track, seen = Track(start.start, model, core, start.sequences, 0, (), view.sensors.left_out), []
    for now in case.times.tolist():
        run = Run(track, now, loaded, track.core.run(loaded, now))
        mean, joint = run.core.publish(loaded)[0]
        seen.append([_core.relative(mean, run.widening * joint, k, GRAPH.second_order_inflation) for k in range(count)])
        if now % CHECKPOINT_INTERVAL == 0.0:
            core = run.core.restart([True] * count, [True] * len(model.priors))
            track = replace(track, stamp=now, core=core, misfit=run.misfit)
    relative, spread = (np.array([[each[k][:count] for each in row] for row in seen]) for k in (0, 1))
    return relative, spread
