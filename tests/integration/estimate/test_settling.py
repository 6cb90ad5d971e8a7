"""A settled team keeps a short window and calibrates rarely, and it returns to the long window after a fault."""

from dataclasses import replace
from itertools import pairwise

import numpy as np
import pytest

from dgorl import Scenario, simulate
from dgorl.estimator import tracking
from dgorl.evaluation.records import collect
from dgorl.replay import replay
from tests.support.faulty_robot import with_range_bias

TEAM = Scenario(robots=4, steps=200, area=20.0, sensors=("range",), seed=1)


def checkpoints(log, **settings):
    """Return the checkpoints of a replay from known initial poses, by their time."""
    ticks = replay(log, log.settings(settings), initial="known", egos=["r1"])
    return {each.stamp: each for each in [ticks.checkpoint for _ in ticks] if each.components}


def window_lengths(found):
    return {stamp: stamp - checkpoint.components[0].start for stamp, checkpoint in found.items()}


@pytest.fixture(scope="module")
def log():
    return simulate(TEAM)


@pytest.fixture(scope="module")
def healthy(log):
    return checkpoints(log)


def test_the_window_shrinks_only_after_the_sensor_models_have_converged(healthy):
    lengths = window_lengths(healthy)
    assert lengths[20.0] == 20.0
    assert np.median([length for stamp, length in lengths.items() if stamp > 50.0]) == 10.0


def test_the_setting_remains_the_upper_limit(log):
    assert max(window_lengths(checkpoints(log, window=5.0)).values()) == 5.0


def test_the_calibration_is_solved_less_often_as_it_converges(healthy):
    stamps = sorted(healthy)
    solved = [now for then, now in pairwise(stamps) if healthy[now].calibration is not healthy[then].calibration]
    early, late = sum(stamp <= 30.0 for stamp in solved), sum(stamp > 70.0 for stamp in solved)
    assert 1 <= late < early
    assert np.diff(solved).max() <= 20.0


def test_robots_that_could_flip_keep_the_long_window():
    log = simulate(replace(TEAM, robots=3, steps=140))
    ticks = replay(log, log.settings({}), initial="unknown", egos=["r1"])
    *_, last = (ticks.checkpoint for _ in ticks)
    assert last.stamp - last.components[0].start == 30.0


def test_the_window_grows_again_during_a_fault(log, healthy):
    """It keeps every pose until the faulty robot is removed at 80 s, after which the others may settle again."""
    assert window_lengths(healthy)[60.0] == 10.0
    lengths = window_lengths(checkpoints(with_range_bias(log, 61.0, "faulty")))
    assert [lengths[stamp] for stamp in (70.0, 75.0)] == [15.0, 20.0]


def test_the_short_window_changes_the_poses_by_a_small_part_of_their_error(log, monkeypatch):
    def pairs():
        ticks = replay(log, log.settings({}), initial="known", egos=["r1"])
        return collect(ticks, log.truth).between_robots()

    short = pairs()
    monkeypatch.setattr(tracking, "_is_settled", lambda *_: False)
    long = pairs()
    change = np.concatenate([a.pose[:, :2] - b.pose[:, :2] for a, b in zip(short, long, strict=True)])
    error = np.concatenate([each.pose[:, :2] - each.truth[:, :2] for each in long])
    assert 0.0 < np.nanstd(change) < 0.25 * np.nanstd(error)
