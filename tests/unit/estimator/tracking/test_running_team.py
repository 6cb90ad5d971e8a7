"""A tracked team meets a wrong known pose, offsets of single links, a new odometry epoch and a full history."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Range, Scenario, Status, localize, simulate
from dgorl.estimator.pipeline import checkpoint_cache
from dgorl.measurements import Movement
from dgorl.replay import known_starts
from dgorl.sensing.kinds import robots_of
from tests.support.driven import estimates_of, is_accurate, localizers, position_error, update_times


def team(**changes):
    scenario = Scenario(robots=3, area=10.0, steps=120, sensors=("range",), odometry_type="differential", seed=1)
    return replace(simulate(replace(scenario, **changes)), configuration={"odometry": {"default": "differential"}})


@pytest.mark.long
@pytest.mark.parametrize("meters", [4.0, 6.0])
def test_range_offsets_do_not_explain_a_known_pose_that_is_too_far_away(meters):
    log = team()
    starts = np.array([log.truth[robot][0, 1:3] for robot in log.robots])
    away = starts[1] - starts.mean(axis=0)
    stated = log.truth["r2"] + [0.0, *(meters * away / np.hypot(*away)), 0.0]
    ticks = localize(replace(log, truth={**log.truth, "r2": stated}), initial="known", egos=["r1"])
    estimates = (tick.estimates["r1"] for tick in ticks if tick.stamp > 3.0)
    errors = [position_error(log, e, "r2")[0] for e in estimates if e["r2"].status is Status.TRACKED]
    assert len(errors) > 20
    assert max(errors) < 2.0


@pytest.mark.long
def test_offsets_that_no_radio_explains_are_not_taken_for_a_slow_error():
    log = team(robots=4, range_sigma=0.03, steps=240)
    offsets = {("r1", "r2"): 0.08, ("r3", "r4"): 0.08, ("r1", "r3"): -0.08, ("r2", "r4"): -0.08}
    tracked, _ = localizers(log)
    for m in (*known_starts(log), *log.measurements):
        offset = offsets.get(tuple(sorted(robots_of(m))), 0.0)
        tracked.add(replace(m, range=abs(m.range + offset)) if isinstance(m, Range) else m)
    tracked.update(117.0)
    assert np.sqrt(tracked.checkpoint.noise["range"].slow) < 0.04


@pytest.mark.long
def test_a_quick_relocalization_after_a_new_epoch_counts_as_a_jump():
    """The earlier segment is still in the sliding window then."""
    log = team(sensors=("range", "bearing"))
    restarted = (
        replace(m, epoch=1) if isinstance(m, Movement) and m.robot == "r2" and m.start >= 30.0 else m
        for m in log.measurements
    )
    before, after = estimates_of(replace(log, measurements=tuple(restarted)), (29.0, 58.0))
    assert is_accurate(log, after, "r2")
    assert after["r2"].jumps > before["r2"].jumps
    assert after["r3"].jumps == before["r3"].jumps


@pytest.mark.long
def test_timely_data_computes_each_checkpoint_once_also_beyond_the_history(monkeypatch):
    advance, stamps = checkpoint_cache.advance, []

    def count(previous, *more):
        stamps.append(previous.stamp)
        return advance(previous, *more)

    monkeypatch.setattr(checkpoint_cache, "advance", count)
    estimates_of(team(steps=180), update_times(2.5, 90.0), history=40.0)
    assert len(set(stamps)) == len(stamps) > 15
