"""When a robot returns in a new epoch, recently merged robots keep their relative poses."""

from itertools import combinations

import numpy as np
import pytest

from dgorl import Configuration, Odometry, Range, Team, se2
from dgorl.estimator.times import KEYFRAMES_PER_SECOND

STEP, RETURNS_AT, CHECKPOINT = 0.5, 22.6, 25.0
"""The odometry period, the start of r1's new epoch, and the checkpoint where it joins a hypothesis set [s]."""


def run_past_checkpoint(seed: int) -> tuple[Team, dict[str, np.ndarray]]:
    """Run three robots with ranges until one second after the checkpoint; return the team and the true poses at it."""
    rng = np.random.default_rng(seed)
    pose = {name: np.array([*rng.uniform(2, 10, 2), rng.uniform(-3, 3)]) for name in ("r1", "r2", "r3")}
    twist, team = {}, Team(Configuration())
    for k in range(round((CHECKPOINT + 1) / STEP)):
        t = k * STEP
        if t == CHECKPOINT:
            true_poses = dict(pose)
        for name, at in pose.items():
            if k % 4 == 0:
                inward = se2.wrap(np.arctan2(6 - at[1], 6 - at[0]) - at[2])
                far = np.hypot(*(at[:2] - 6)) > 4
                twist[name] = rng.uniform(0.3, 0.6), np.clip(inward, -0.8, 0.8) if far else rng.uniform(-0.6, 0.6)
            v, omega = twist[name]
            pose[name] = se2.compose(at, se2.exp(np.array([v, 0.0, omega]) * STEP))
            reported = float(v * (1 + rng.normal(0, 0.01))), float(omega + rng.normal(0, 0.005))
            team.add(Odometry(name, t, t + STEP, *reported, int(name == "r1" and t >= RETURNS_AT)))
        for a, b in combinations(pose, 2):
            distance = float(np.hypot(*(pose[a] - pose[b])[:2])) + rng.normal(0, 0.1)
            team.add(Range(a, b, t + STEP, max(distance, 0.0), 0.1))
        team.update(t + STEP)
    return team, true_poses


@pytest.mark.parametrize(("seed", "bound_m"), [(0, 0.4)])
def test_relocalizing_a_returned_robot_preserves_the_relative_poses_of_the_others(seed: int, bound_m: float) -> None:
    """The others are constrained only by their earlier ranges, which predate the first range to the new epoch."""
    team, true_poses = run_past_checkpoint(seed)
    checkpoint = team._cache.checkpoint(CHECKPOINT)
    assert any(len(component.segments) == 3 for component in checkpoint.components)
    (hypothesis_set,) = (c for c in checkpoint.hypothesis_sets if any(key.epoch == 1 for key in c.segments))
    last, error = int(CHECKPOINT * KEYFRAMES_PER_SECOND), 0.0
    for hypothesis in hypothesis_set.hypotheses:
        sequences = {key.robot: s for key, s in hypothesis.component.sequences.items() if key.epoch == 0}
        r2, r3 = (sequences[name].poses[last - sequences[name].first] for name in ("r2", "r3"))
        difference = se2.between(r2, r3) - se2.between(true_poses["r2"], true_poses["r3"])
        error += hypothesis.probability * float(np.hypot(*difference[:2]))
    assert error < bound_m
