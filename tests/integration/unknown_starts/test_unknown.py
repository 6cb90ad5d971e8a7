"""Teams with unknown initial poses are initialized and merged, and are never confidently wrong."""

import random
from dataclasses import replace
from itertools import combinations

import numpy as np
import pytest

from dgorl import Status, se2
from dgorl.measurements import Displacement, Odometry, Range, Start, known_at
from dgorl.replay import replay
from tests.support.driven import (
    LOCATED,
    delayed_estimates,
    estimates_by_ego,
    estimates_of,
    exact_values,
    is_accurate,
    is_complete,
    localizers,
    log_of,
    position_error,
    random_walk_log,
    update_times,
)
from tests.support.sweeps import slow
from tests.support.teams import settings, simulated

pytestmark = pytest.mark.long

TRIANGLE = ([0, 0], [8, 0], [0, 8])
LINE = ([0, 0], [8, 0], [16, 0])
TWO_PAIRS = ([0, 0], [8, 0], [20, 0], [20, 8])


def assert_never_wrong(log, estimates):
    """Assert that every located peer is within 5σ and that every other peer has a reason."""
    for estimate in estimates:
        for peer, peer_estimate in estimate.items():
            assert is_complete(peer_estimate), (estimate.stamp, peer, peer_estimate)
            if peer_estimate.status in LOCATED:
                error, _, sigma = position_error(log, estimate, peer)
                assert error < 5 * sigma, (estimate.stamp, peer, error, sigma)


def all_located(log, estimate, among=None, tolerance_m=1.0):
    peers = [peer for peer in log.robots if peer != estimate.robot and (among is None or peer in among)]
    return all(estimate[peer].status in LOCATED and is_accurate(log, estimate, peer, tolerance_m) for peer in peers)


# ---- teams of every size ----


def test_one_robot_has_no_peers():
    log = log_of(np.zeros((1, 3)), np.tile([0.5, 0.1], (60, 1, 1)))
    assert [dict(estimate) for estimate in estimates_of(log, update_times(1.0, 30.0))] == [{}] * 30


@pytest.mark.parametrize("centers", [TRIANGLE[:2], TRIANGLE], ids=["two", "three"])
def test_robots_are_located_from_ranges(centers):
    seed = 0
    log = random_walk_log(centers, 90.0, seed=seed)
    estimates = estimates_of(log, update_times(2.5, 90.0))
    assert_never_wrong(log, estimates)
    assert all_located(log, estimates[-1])
    assert all(peer_estimate.status not in LOCATED for peer_estimate in estimates[2].values())  # too early at 7.5 s


def test_all_robots_estimate_consistent_relative_poses():
    log = random_walk_log(TRIANGLE, 60.0)
    team, egos = localizers(log)
    for measurement in log.measurements:
        team.add(measurement)
    result = {ego.robot: ego.update(60.0) for ego in egos}
    for a, b in combinations(log.robots, 2):
        assert result[a][b].status is Status.TRACKED
        np.testing.assert_allclose(se2.inverse(result[a][b].pose), result[b][a].pose, atol=1e-9)
        assert is_accurate(log, result[a], b)


@pytest.mark.slow
def test_twelve_robots_each_have_a_pose_or_a_reason():
    """The first merge is possible at 10 s. A replay that strays is rightly refused, and the next try takes 5 s."""
    log = simulated(robots=12, steps=40, area=40.0, sensors=("range",))
    team, egos = localizers(log)
    for measurement in log.measurements:
        team.add(measurement)
    for now in update_times(2.5, 20.0):
        state = team.update(float(now))
        for ego in egos:
            estimate = ego.view(state, float(now))
            assert len(estimate) == 11
            assert all(is_complete(peer_estimate) for peer_estimate in estimate.values())
    assert sum(peer_estimate.status in LOCATED for peer_estimate in estimate.values()) >= 6


@pytest.mark.parametrize("centers", [*slow((TRIANGLE[:2],)), TRIANGLE], ids=["two", "three"])
def test_one_candidate_pose_per_robot_is_enough_to_initialize(centers):
    log = random_walk_log(centers, 90.0, seed=1)
    estimates = estimates_of(log, update_times(2.5, 90.0), candidates=1)
    assert_never_wrong(log, estimates)
    assert all_located(log, estimates[-1])


# ---- connectivity ----


@pytest.mark.slow
@pytest.mark.parametrize("silence", [(8.0, 30.0), (40.0, 60.0)], ids=["while ambiguous", "once merged"])
def test_robots_are_located_despite_a_temporary_link_outage(silence):
    """The link between r1 and r2 is down for a while, and r3 keeps its links to both."""
    seed = 0

    def in_range(a, b, stamp):
        return (a, b) != ("r1", "r2") or not silence[0] < stamp <= silence[1]

    log = random_walk_log(TRIANGLE, 90.0, seed=seed, in_range=in_range)
    estimates = estimates_of(log, update_times(2.5, 90.0))
    assert_never_wrong(log, estimates)
    assert all_located(log, estimates[-1])


def test_pair_that_loses_contact_while_ambiguous_is_merged_afterwards():
    """The link is down for 25 s at a time when most pairs still have many candidate poses."""

    def in_range(a, b, stamp):
        return not 9.0 < stamp <= 34.0

    log = random_walk_log(TRIANGLE[:2], 80.0, seed=0, in_range=in_range)
    estimates = estimates_of(log, update_times(2.5, 80.0))
    assert_never_wrong(log, estimates)
    assert any(e["r2"].status in LOCATED for e in estimates if e.stamp > 34.0)  # One link does not keep it so.


@pytest.mark.slow
@pytest.mark.parametrize(
    "centers", [TWO_PAIRS, *slow(((*TWO_PAIRS, [12, 16], [4, 8]),))], ids=["two and two", "three and three"]
)
def test_two_groups_are_merged_when_they_meet(centers):
    """Each group is initialized separately, and the two are merged after they meet at 45 s."""
    seed = 0
    group = {"r1", "r2"} if len(centers) == 4 else {"r1", "r2", "r6"}

    def in_range(a, b, stamp):
        return (a in group) == (b in group) or stamp > 45.0

    log = random_walk_log(centers, 100.0, seed=seed, in_range=in_range)
    estimates, estimates_of_r3 = estimates_by_ego(log, update_times(2.5, 100.0), ("r1", "r3")).values()
    assert_never_wrong(log, estimates)
    before_meeting = next(e for e in estimates if e.stamp == 45.0)
    assert all_located(log, before_meeting, group, tolerance_m=1.5)  # The standard deviation of r6 is 0.7 m.
    assert {before_meeting[peer].status for peer in set(log.robots) - group} == {Status.ISOLATED}
    others = [e for e in estimates_of_r3 if e.stamp in (35.0, 40.0, 45.0)]
    assert any(all_located(log, e, set(log.robots) - group) for e in others)
    assert any(all_located(log, e) for e in estimates[-8:])


def test_robots_are_located_through_an_intermediate_robot():
    """r2 has links to r1 and r3, which never measure each other."""
    seed = 0

    def in_range(a, b, stamp):
        return (a, b) != ("r1", "r3")

    log = random_walk_log(LINE, 100.0, seed=seed, in_range=in_range)
    for estimates in estimates_by_ego(log, update_times(2.5, 100.0), ("r1", "r3")).values():
        assert_never_wrong(log, estimates)
        assert all(peer_estimate.status in LOCATED for peer_estimate in estimates[-1].values())
        for peer in estimates[-1]:
            # An error in meters has no bound here, because the status allows a σ of 15 % of up to 20 m.
            assert position_error(log, estimates[-1], peer)[1] < 5.0


# ---- the estimate is a pure function of the measurements ----

SECONDS = 70.0


@pytest.fixture(scope="module")
def log():
    """Return a log of two groups that meet at 25 s, with merges, hypotheses and priors between components."""

    def in_range(a, b, stamp):
        return (a in ("r1", "r2")) == (b in ("r1", "r2")) or stamp > 25.0

    return random_walk_log(TWO_PAIRS, SECONDS, seed=1, in_range=in_range)


@pytest.fixture(scope="module")
def expected(log):
    """Return every robot's estimate every 2.5 s, with measurements arriving in order."""
    stamps = update_times(2.5, SECONDS)
    estimates = delayed_estimates(log.measurements, [known_at(m) for m in log.measurements], log, stamps)
    return dict(zip(stamps.tolist(), estimates, strict=True))


def test_the_reference_run_has_all_kinds_of_statuses(expected):
    statuses = {peer[0] for estimates in expected.values() for ego in estimates.values() for peer in ego.values()}
    assert {Status.ISOLATED, Status.AMBIGUOUS, Status.TRACKED} <= statuses


def test_all_at_once_and_shuffled_equals_in_order(log, expected):
    measurements = list(log.measurements)
    random.Random(1).shuffle(measurements)
    estimates = delayed_estimates(measurements, [0.0] * len(measurements), log, list(expected))
    assert estimates == list(expected.values())


def test_duplicates_do_not_change_the_estimate(log, expected):
    measurements = [*log.measurements, *log.measurements]
    random.Random(2).shuffle(measurements)
    rng = random.Random(3)
    seen: set[object] = set()
    arrival_times = []
    for m in measurements:
        arrival_times.append(known_at(m) + (rng.uniform(0, 30) if m in seen else 0.0))
        seen.add(m)
    assert delayed_estimates(measurements, arrival_times, log, list(expected)) == list(expected.values())


def test_infrequent_updates_do_not_change_the_estimate(log, expected):
    stamps = [20.0, 42.5, SECONDS]
    estimates = delayed_estimates(log.measurements, [known_at(m) for m in log.measurements], log, stamps)
    assert estimates == [expected[stamp] for stamp in stamps]


@pytest.mark.parametrize(("delayed", "seed"), [("both", 2), *slow(("links", 0), ("odometry", 1))])
def test_late_data_gives_the_same_final_estimate(log, expected, delayed, seed):
    """A tenth of the data of the first 40 s arrives up to 25 s late."""
    rng = random.Random(seed)
    kinds = {"links": False, "odometry": True}
    arrival_times = []
    for m in log.measurements:
        may_be_late = delayed == "both" or isinstance(m, Odometry | Displacement) == kinds[delayed]
        delay = rng.uniform(0, 25) if may_be_late and known_at(m) < 40.0 and rng.random() < 0.1 else 0.0
        arrival_times.append(known_at(m) + delay)
    stamps = list(expected)
    estimates = delayed_estimates(log.measurements, arrival_times, log, stamps)
    assert estimates[4:14] != [expected[stamp] for stamp in stamps[4:14]]
    assert estimates[-1] == expected[SECONDS]


def test_ground_truth_and_initial_poses_do_not_leak_into_the_estimate(log):
    """With unknown initial poses, corrupting the log's ground truth and initial poses changes no estimate."""
    altered = replace(
        log,
        truth={robot: rows[:, [0, 2, 1, 3]] * [1, -3, 7, -1] for robot, rows in log.truth.items()},
        starts={robot: Start(0.0, (100.0, -50.0, 2.0)) for robot in log.robots},
    )
    configuration = settings(log, period=5.0)
    estimates = [
        [
            {ego: exact_values(estimate) for ego, estimate in tick.estimates.items()}
            for tick in replay(recording, configuration, initial="unknown")
        ]
        for recording in (log, altered)
    ]
    assert estimates[0] == estimates[1]
    assert len(estimates[0]) == SECONDS / 5.0


@pytest.mark.slow
def test_two_robots_estimate_their_range_bias():
    """Their relative pose then accounts for the range bias."""
    log = random_walk_log(TRIANGLE[:2], 100.0, seed=4)  # With the noise of the paper, two robots may never merge.
    biased = [replace(m, range=m.range + 0.3) if isinstance(m, Range) else m for m in log.measurements]
    log = replace(log, measurements=tuple(biased), configuration={})  # It must not supply an offset of zero.
    estimate = list(replay(log, settings(log), initial="unknown", egos=("r1",)))[-1].estimates["r1"]
    assert estimate.calibration is not None
    bias, scale = (p for p in estimate.calibration.parameters if p.name in ("range_bias", "range_scale"))
    assert not scale.released
    assert abs(bias.value - 0.3) < 3.5 * bias.sigma < 0.7  # Two σ would fail for one seed in twenty.
