"""Checkpoints are computed between updates, a bounded number of times, and the estimates stay reproducible."""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from random import Random
from threading import Thread

import pytest

from dgorl import Localizer, Odometry, Range
from dgorl.estimator.pipeline import checkpoint_cache
from dgorl.live.telemetry.report import Report
from dgorl.live.transport.faults import Faults, Partition
from dgorl.logs import formats
from dgorl.measurements import Start, start_priors
from dgorl.protocol.journal import journal
from dgorl.protocol.journal.schema import read_data_column
from dgorl.replay import replay
from tests.support.live.lab import Lab
from tests.support.teams import settings, simulated


class Checkpoints:
    """Counts how often r1 computes each checkpoint, separately in its idle time and in its updates."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.idle: Counter[float] = Counter()
        self.updates: Counter[float] = Counter()
        self._counts, advance = self.updates, checkpoint_cache.advance

        def counted(previous, store, ego):
            self._counts[previous.stamp + 5.0] += ego == "r1" and previous.stamp >= 0.0
            return advance(previous, store, ego)

        monkeypatch.setattr(checkpoint_cache, "advance", counted)

    @contextmanager
    def resting(self) -> Iterator[None]:
        self._counts = self.idle
        yield
        self._counts = self.updates


@pytest.fixture
def checkpoints(monkeypatch: pytest.MonkeyPatch) -> Checkpoints:
    return Checkpoints(monkeypatch)


def run(folder: Path, checkpoints: Checkpoints, faults: Faults, seconds: int, **changes: object) -> Lab:
    """Run two agents, check that r1's journal reproduces its estimates, and leave only its live work counted."""
    log = simulated(robots=2, steps=2 * seconds, sensors=("range",))
    lab = Lab(log, folder, faults, settings(log, **changes))
    agent, _ = (lab.start(robot) for robot in log.robots)
    rest = agent.use_idle_time

    def rest_until_done() -> None:
        with checkpoints.resting():
            while rest():
                pass

    agent.use_idle_time = rest_until_done
    lab.run(seconds)
    for robot in log.robots:
        lab.stop(robot)
    live = checkpoints.updates.copy()
    replayed = [tick.estimates["r1"].peers for tick in replay(formats.read(agent.journal.path), lab.configuration)]
    assert replayed == [report.peers for report in lab.reports["r1"]]
    checkpoints.updates = +live
    return lab


def test_on_a_good_link_each_checkpoint_is_computed_once_in_idle_time(tmp_path, checkpoints):
    run(tmp_path, checkpoints, Faults(), 12)
    assert (+checkpoints.idle, checkpoints.updates) == ({5.0: 1, 10.0: 1}, {})


@pytest.mark.slow
@pytest.mark.parametrize(
    "faults",
    [
        Faults(loss=0.5, delay=(0.3, 0.3)),
        Faults(delay=(3.0, 3.0)),
        Faults(partitions=(Partition((frozenset({"r1"}), frozenset({"r2"})), 4.0, 17.0),)),
    ],
    ids=["loss", "delay", "partition"],
)
def test_late_bundles_cause_few_recomputations_and_none_in_an_update(tmp_path, checkpoints, faults, monkeypatch):
    # The random epoch seeds the timing of digests, and thus decides which messages the network loses.
    monkeypatch.setattr(journal, "SystemRandom", partial(Random, 0))
    lab = run(tmp_path, checkpoints, faults, 30)
    assert not checkpoints.updates
    assert 1 < max(checkpoints.idle.values()) <= 4
    held = read_data_column(lab.reports["r1"][-1].data)
    assert [next(iter(numbers))[0] for numbers in held.values()] == [0, 0]
    assert min(next(iter(numbers))[1] for numbers in held.values()) >= 40  # Nothing older than 10 s is missing.


@pytest.mark.slow
def test_with_estimated_clocks_checkpoints_are_computed_in_idle_time(tmp_path, checkpoints):
    run(tmp_path, checkpoints, Faults(), 27, clock="estimated")
    assert checkpoints.idle[20.0] == checkpoints.idle[25.0] == 1
    assert not checkpoints.updates.keys() & {20.0, 25.0}


def test_an_agent_publishes_bundles_while_an_update_is_unfinished(tmp_path):
    lab = Lab(simulated(robots=2, steps=34, sensors=("range",)), tmp_path)
    agent = lab.start("r1")
    for measurement in lab.lines["r1"]:
        agent.take(measurement)
    assert agent.step(16.0, parts=True) is None
    published = agent.journal.next_sequence
    assert agent.step(16.5, parts=True) is None
    assert agent.journal.next_sequence == published + 1
    lab.stop("r1")


@pytest.mark.parametrize(("max_delay", "stamps"), [(0.0, [4.0]), (1.0, [3.5, 4.0]), (5.0, [2.5, 3.0, 3.5, 4.0])])
def test_a_busy_agent_skips_only_the_updates_that_are_too_old(tmp_path, max_delay, stamps):
    lab = Lab(simulated(robots=2, steps=10, sensors=("range",)), tmp_path)
    agent = lab.start("r1")
    lab.run(2.0)
    reports = iter(lambda: agent.step(4.2, max_delay=max_delay), None)
    assert [report.updated for report in reports] == stamps
    lab.stop("r1")


@pytest.mark.long
def test_delayed_updates_compute_each_checkpoint_once_although_data_is_late(tmp_path, checkpoints):
    lab = Lab(simulated(robots=2, steps=34, sensors=("range",)), tmp_path, Faults(delay=(1.5, 1.5)))
    agent, _ = (lab.start(robot) for robot in lab.log.robots)
    step = agent.step

    def step_two_seconds_late(now: float) -> Report | None:
        agent.poll(now)
        agent.publish(now, now)
        return step(now, max_delay=3.0) if now >= agent.due + 2.0 else None

    agent.step, agent.use_idle_time = step_two_seconds_late, lambda: False
    lab.run(16.0)
    assert [report.updated for report in lab.reports["r1"]] == [k / 2 for k in range(1, 29)]
    assert +checkpoints.updates == {5.0: 1, 10.0: 1}
    for robot in lab.log.robots:
        lab.stop(robot)


def driving(robot: str, start: float, end: float) -> list[Odometry]:
    return [Odometry(robot, k / 2, (k + 1) / 2, 0.4, 0.1) for k in range(round(2 * start), round(2 * end))]


STARTS = start_priors({"r1": Start(0.0, (0.0, 0.0, 0.0)), "r2": Start(0.0, (3.0, 0.0, 0.0))})
ON_TIME = [*STARTS, *driving("r1", 0.0, 7.0), *driving("r2", 0.0, 4.0)]
LATE = [*driving("r2", 4.0, 6.0), Range("r1", "r2", 4.5, 3.1, 0.1)]


def localizer_with(measurements) -> Localizer:
    localizer = Localizer("r1")
    for measurement in measurements:
        localizer.add(measurement)
    return localizer


@pytest.mark.parametrize("anticipates_again", [True, False])
def test_a_localizer_defers_late_data_and_loses_none(checkpoints, anticipates_again):
    expected = localizer_with(ON_TIME).update(6.0), localizer_with(ON_TIME + LATE).update(7.0)
    checkpoints.updates.clear()
    localizer = localizer_with(ON_TIME)
    with checkpoints.resting():
        localizer.anticipate(6.0, defer_late=True)
    for measurement in LATE:
        localizer.add(measurement)
    assert localizer.update(6.0) == expected[0]
    if anticipates_again:
        with checkpoints.resting():
            localizer.anticipate(7.0, defer_late=True)
    assert localizer.update(7.0) == expected[1] != expected[0]
    assert checkpoints.updates.total() == (not anticipates_again)


def test_a_localizer_never_defers_its_own_odometry():
    early, late = [*STARTS, *driving("r1", 0.0, 4.0), *driving("r2", 0.0, 6.0)], driving("r1", 4.0, 6.0)
    localizer = localizer_with(early)
    localizer.anticipate(6.0, defer_late=True)
    for measurement in late:
        localizer.add(measurement)
    assert localizer.update(6.0) == localizer_with(early + late).update(6.0)


def test_adding_does_not_wait_for_work_in_another_thread():
    localizer = localizer_with(ON_TIME)
    thread = Thread(target=lambda: [localizer.add(measurement) for measurement in LATE], daemon=True)
    with localizer.team.lock:
        thread.start()
        thread.join(60)
        assert not thread.is_alive()
    assert localizer.update(7.0) == localizer_with(ON_TIME + LATE).update(7.0)


def test_the_robots_own_predicted_motion_lowers_a_status_between_updates():
    far = start_priors({"r1": Start(0.0, (0.0, 0.0, 0.0)), "r2": Start(0.0, (8.0, 0.0, 0.0))})
    localizer = localizer_with([*far, *driving("r1", 0.0, 0.5), *driving("r2", 0.0, 0.5)])
    updated = localizer.update(0.5)["r2"]
    predicted = localizer.predict(0.95)["r2"]
    assert predicted.covariance[1, 1] > 1.0 > updated.covariance[1, 1]
    assert updated.status == localizer.predict(0.6)["r2"].status == "tracked"
    assert (predicted.status, predicted.reason_code) == ("unobservable", "own_odometry_late")
