"""Kidnapped robots and faulty measurements are detected, attributed to a robot, and followed by relocalization."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Configuration, Odometry, Range, Status, se2
from dgorl.configuration import merge
from dgorl.localizer import Team
from dgorl.measurements import start_priors
from dgorl.replay import known_starts
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.support.driven import LOCATED, estimates_of, position_error, random_walk_log, update_times
from tests.support.errands import circles, errand_log, follow, rest
from tests.support.teams import simulated

pytestmark = pytest.mark.long

KIDNAPPED_AT = 60.0
SQUARE = ([0, 0], [8, 0], [0, 8], [8, 8])


def is_within_sigmas(log, estimate, peer, sigmas=5.0):
    return position_error(log, estimate, peer)[1] < sigmas


def test_a_robot_locates_nobody_in_the_update_in_which_its_odometry_ends_with_an_impossible_turn():
    log = simulated(robots=3, steps=200, period=0.1, area=15.0, sensors=("range",), route="warehouse", seed=1)
    measurements = [
        replace(m, omega=30.0) if isinstance(m, Odometry) and m.robot == "r1" and 14.85 < m.start < 14.95 else m
        for m in log.measurements
    ]
    log = replace(log, measurements=(*start_priors(log.starts), *measurements))
    before, during = estimates_of(log, [14.5, 15.0])
    assert before["r2"].status in LOCATED
    assert during["r2"].status not in LOCATED


# ---- kidnapped robots ----


@pytest.mark.slow
@pytest.mark.parametrize(("robots", "seed"), [(3, 0)])
def test_kidnapped_robot_is_detected_and_relocalized(robots, seed):
    """Its ellipse is widened for 60 s, in case the fault lasts. It need not be located before that time is over."""
    log = simulated(
        robots=robots, steps=270, area=15.0, sensors=("range",), teleport=f"r2@{KIDNAPPED_AT:g}:10", seed=seed
    )  # fmt: skip
    estimates = estimates_of(log, update_times(1.0, 135.0))
    assert any(e["r2"].status in LOCATED for e in estimates if KIDNAPPED_AT - 5 <= e.stamp < KIDNAPPED_AT)
    unlocated = [e for e in estimates if KIDNAPPED_AT < e.stamp <= KIDNAPPED_AT + 15 and e["r2"].status not in LOCATED]
    assert unlocated
    reason = unlocated[0]["r2"].reason
    assert "inconsistent" in reason or unlocated[0]["r2"].status is Status.AMBIGUOUS
    relocalized = [e for e in estimates if e.stamp > 100]
    assert any(e["r2"].status in LOCATED for e in relocalized)
    assert all(is_within_sigmas(log, e, "r2") for e in relocalized)


@pytest.mark.parametrize("seed", [5])
def test_kidnapped_robot_is_detected_before_the_next_checkpoint(seed):
    """The robot is kidnapped at 60.5 s. The checkpoint at 65 s would only report it at 66 s."""
    log = simulated(robots=4, steps=130, area=15.0, sensors=("range",), teleport="r2@60.5:9", seed=seed)
    estimates = estimates_of(log, [59.5, 62.5, 63.5])
    assert estimates[0]["r2"].status in LOCATED
    for estimate in estimates[1:]:
        assert estimate["r2"].reason.startswith("inconsistent: r2 ")
        assert estimate["r3"].status in LOCATED


@pytest.mark.parametrize(("at", "seed"), [(59.5, 5)])
def test_kidnapped_robot_is_detected_at_the_next_checkpoint(at, seed):
    """Only a few ranges of the last 5 s reveal it: the robust kernel rejects them, so no odometry step is distorted."""
    log = simulated(robots=4, steps=130, area=15.0, sensors=("range",), teleport=f"r2@{at:g}:9", seed=seed)
    estimates = estimates_of(log, [at - 1.0, 61.5])
    assert estimates[0]["r2"].status in LOCATED
    assert estimates[1]["r2"].reason.startswith("inconsistent: r2 ")


@pytest.mark.parametrize("at", [31.0, 38.0, 44.0])
def test_a_parked_robot_that_is_put_nearer_is_not_excused_by_the_odometry_of_its_peer(at):
    legs = [[circles(0, 20), rest(32)], [circles(1, 52)]]
    truth = errand_log(legs).truth
    toward_peer = (truth["r2"] - truth["r1"])[truth["r1"][:, 0] == at, 1:3][0]
    log = errand_log(legs, moved={"r1": (at, np.array([*(0.2 * toward_peer), 0.0]))})
    estimates, _ = follow(log, period=0.5)
    later = (each["r2"] for stamp, each in estimates.items() if stamp >= at + 1.5)
    errors = [position_error(log, each, "r1") for each in later if each["r1"].status in LOCATED]
    assert not [meters for meters, sigmas, _ in errors if meters > 0.5 and sigmas > 5.0]


def test_a_kidnapping_that_lengthens_every_range_widens_the_covariance():
    """All ranges of r3 become about 4 m too long, as behind an obstacle, so the fault test cannot decide at once."""
    log = random_walk_log(SQUARE, 38.0)
    x, y, heading = log.truth["r3"][60, 1:]
    away = np.arctan2(y - 4.0, x - 4.0) - heading
    log = with_kidnapping(log, "r3", 30.0, (4.0 * np.cos(away), 4.0 * np.sin(away), 0.0))
    before, *after = estimates_of(log, [29.0, 31.0, 34.0, 37.0])
    assert before["r3"].status in LOCATED
    for estimate in after:
        assert estimate["r3"].status not in LOCATED or is_within_sigmas(log, estimate, "r3")


EXCLUDED_AT = KIDNAPPED_AT + 11.0
"""The time [s] at which the kidnapped robot is excluded: one second after the second checkpoint that follows."""


@pytest.fixture(scope="module", params=[0])
def kidnapped_r3(request):
    """Return the log of four robots with low noise in which r3 is kidnapped, and the estimates of r1."""
    log = with_kidnapping(random_walk_log(SQUARE, 110.0, seed=request.param + 1), "r3", KIDNAPPED_AT, (7.0, -6.0, 2.0))
    return log, estimates_of(log, update_times(1.0, 110.0, since=40.0))


def sound_peers(estimates, since, until):
    """Return (estimate, peer) for r2 and r4, which are not kidnapped, between the two times."""
    return [(e, peer) for e in estimates for peer in ("r2", "r4") if since <= e.stamp <= until]


def test_other_peers_are_correct_once_the_kidnapped_robot_is_excluded(kidnapped_r3):
    log, estimates = kidnapped_r3
    for e, peer in [*sound_peers(estimates, 0.0, KIDNAPPED_AT), *sound_peers(estimates, EXCLUDED_AT, 110.0)]:
        assert e[peer].status in LOCATED
        assert is_within_sigmas(log, e, peer), (e.stamp, peer)
    assert estimates[-1]["r3"].status in LOCATED
    assert is_within_sigmas(log, estimates[-1], "r3")


def test_other_peers_are_not_confidently_wrong_while_a_robot_is_suspected(kidnapped_r3):
    log, estimates = kidnapped_r3
    for e, peer in sound_peers(estimates, KIDNAPPED_AT + 6.0, EXCLUDED_AT):
        assert e[peer].status not in LOCATED or is_within_sigmas(log, e, peer), (e.stamp, peer)


def with_kidnapping(log, robot, stamp, motion):
    """Return the log with a robot kidnapped at ``stamp`` by ``motion`` (3,), which is given in its body frame."""
    truth = dict(log.truth)
    rows = truth[robot].copy()
    later = rows[:, 0] > stamp
    last = rows[~later][-1, 1:]
    shift = se2.compose(se2.compose(last, motion), se2.inverse(last))
    rows[later, 1:] = se2.compose(shift, rows[later, 1:])
    truth[robot] = rows
    measurements = []
    for m in log.measurements:
        if isinstance(m, Range) and robot in (m.robot, m.peer) and m.stamp > stamp:
            row = round(m.stamp * 2)
            old = np.hypot(*(log.truth[m.robot][row] - log.truth[m.peer][row])[1:3])
            new = np.hypot(*(truth[m.robot][row] - truth[m.peer][row])[1:3])
            m = replace(m, range=max(m.range - float(old) + float(new), 0.0))
        measurements.append(m)
    return replace(log, measurements=tuple(measurements), truth=truth)


# ---- faulty measurements ----


@pytest.mark.parametrize(("faulty", "seed"), [("r2", 0)])
def test_robot_with_biased_ranges_is_identified(faulty, seed):
    """All ranges of one robot are 5 m too long from 60 s on."""
    log = random_walk_log(SQUARE, 90.0, seed=seed)
    biased = [
        replace(m, range=m.range + 5.0) if isinstance(m, Range) and faulty in (m.robot, m.peer) and m.stamp > 60 else m
        for m in log.measurements
    ]
    estimates = estimates_of(replace(log, measurements=tuple(biased)), update_times(1.0, 90.0))
    assert not any("inconsistent" in p.reason for e in estimates if e.stamp <= 60 for p in e.values())
    identified = [
        e for e in estimates if 60 < e.stamp <= 75 and e[faulty].reason.startswith(f"inconsistent: {faulty} ")
    ]
    assert identified
    first = identified[0]
    assert first[faulty].status is Status.UNOBSERVABLE
    assert "wait" in first[faulty].resolve_by
    blamed = {p.reason.split()[1] for p in first.values() if "inconsistent" in p.reason}
    assert blamed == {faulty}


def test_first_checkpoint_handles_a_window_that_has_just_begun():
    """The first checkpoint may have two keyframes per robot, so no odometry step is old enough to be tested."""
    log = simulate(Scenario(robots=5, steps=6))
    team = Team(merge(Configuration(), log.configuration, "log"))
    for measurement in [*known_starts(log), *log.measurements]:
        stamps = {
            name: getattr(measurement, name) + 4.56 for name in ("start", "end", "stamp") if hasattr(measurement, name)
        }
        team.add(replace(measurement, **stamps))
    state = team.update(7.57)
    assert all(peer.status in LOCATED for peer in team.view("r1", state, 7.57).values())
