"""Radios with offsets of meters, or with absurd ranges, are located rightly under the default settings."""

from dataclasses import replace
from random import Random
from typing import NamedTuple

import numpy as np
import pytest

import dgorl
from dgorl import Range, Scenario, Status, se2
from dgorl.replay import known_starts

SECONDS = 90


class Outcome(NamedTuple):
    wrong: int
    located: float
    error: float
    offsets: dict[str, float]
    checkpoint: object


def team(robots, seed):
    uwb = {"sensors": ("range",), "multipath": True, "range_sigma": 0.05, "odometry_type": "differential"}
    return dgorl.simulate(Scenario(robots=robots, seed=seed, area=15, steps=2 * SECONDS, **uwb))


def with_ranges(log, value_of):
    changed = (replace(m, range=value_of(m)) if isinstance(m, Range) else m for m in log.measurements)
    return replace(log, measurements=tuple(changed))


def with_offsets(log, offsets):
    return with_ranges(log, lambda m: m.range + offsets.get(m.robot, 0.0) + offsets.get(m.peer, 0.0))


def replay(log, starts=()):
    ego, *peers = log.robots
    localizer = dgorl.Localizer(ego, log.settings({}))
    for measurement in (*starts, *log.measurements):
        localizer.add(measurement)
    wrong = 0
    errors = []
    for step in range(1, 2 * SECONDS):
        estimate = localizer.update(step / 2)
        for name in peers:
            peer = estimate.get(name)
            if peer is not None and peer.status in (Status.TRACKED, Status.POSITION):
                error = peer.pose[:2] - se2.between(log.truth[ego][step, 1:], log.truth[name][step, 1:])[:2]
                errors.append(np.linalg.norm(error))
                wrong += errors[-1] > 2 and error @ np.linalg.solve(peer.covariance[:2, :2], error) > 25
    located = len(errors) / (2 * SECONDS * len(peers))
    checkpoint = localizer.team.checkpoint
    return Outcome(wrong, located, np.median(errors), dict(checkpoint.wide_offsets.radios), checkpoint)


@pytest.mark.parametrize(
    "offsets",
    [dict.fromkeys(("r1", "r2", "r3", "r4"), 77.0), dict.fromkeys(("r1", "r2", "r3", "r4"), 1.0), {"r3": 3.0}],
    ids=["antenna delays never set", "one wrong delay in all", "one replaced radio"],
)
def test_wide_offsets_are_found(offsets):
    found = replay(with_offsets(team(4, 1), offsets))
    assert found.wrong == 0
    assert found.located > 0.5
    assert found.error < 0.5
    assert found.offsets == pytest.approx(dict.fromkeys(found.offsets, 0.0) | offsets, abs=0.4)


@pytest.mark.parametrize("radios", [("r1", "r2", "r3"), ("r2",)], ids=["all", "one"])
@pytest.mark.parametrize("seed", [5, 6])
def test_antenna_delays_that_were_never_set_misplace_nobody_among_three_robots(radios, seed):
    found = replay(with_offsets(team(3, seed), dict.fromkeys(radios, 77.0)))
    assert found.wrong == 0
    assert found.offsets["r2"] == pytest.approx(77.0, abs=1.0)


def test_the_distance_in_a_convoy_covers_an_antenna_delay_that_was_never_set():
    log = dgorl.simulate(Scenario(robots=3, route="convoy", sensors=("range",), gyro=True, steps=80, seed=2))
    *_, last = dgorl.localize(with_offsets(log, {"r2": 154.0}), {"period": 10.0}, egos=["r1"])
    peer = last.estimates["r1"]["r2"]
    true_distance = np.linalg.norm(log.truth["r2"][-1, 1:3] - log.truth["r1"][-1, 1:3])
    assert peer.distance == pytest.approx(true_distance, abs=3 * peer.distance_sigma)


@pytest.mark.parametrize("robots", [2, 3, 5])
def test_sound_radios_keep_the_narrow_prior(robots):
    found = replay(team(robots, 2))
    assert (found.wrong, found.offsets) == (0, {})


def test_a_wrong_initial_pose_does_not_pass_for_an_offset():
    log = team(3, 3)
    *right, last = known_starts(log)
    found = replay(log, [*right, replace(last, x=last.x + 2.5)])
    assert found.offsets == {}
    assert found.error < 0.5


def test_absurd_ranges_do_not_keep_a_team_from_being_located():
    random = Random(0)
    found = replay(with_ranges(team(5, 4), lambda m: random.uniform(0, 300) if random.random() < 0.3 else m.range))
    assert (found.wrong, found.offsets) == (0, {})
    assert found.located > 0.4
    assert found.error < 0.5


@pytest.mark.parametrize("seed", [1, 2])
def test_each_link_of_single_sided_ranging_gets_its_offset(seed):
    ppm = {"r1": 0.0, "r2": 9.0, "r3": -8.0, "r4": 4.0}

    def with_crystals(m):
        asking, answering = sorted((m.robot, m.peer))
        return max(m.range + 0.15 * (ppm[asking] - ppm[answering]), 0.0)

    found = replay(with_ranges(team(4, seed), with_crystals))
    assert found.wrong == 0
    assert found.located > 0.4
    assert found.error < 0.6
    # The offsets of the radios cancel in this sum, so only the links give it. Each is kept as it was found.
    first, second, third, fourth = found.checkpoint.wide_offsets.in_all(
        [("r1", "r2"), ("r3", "r4"), ("r1", "r3"), ("r2", "r4")]
    )
    assert first + second - third - fourth == pytest.approx(-5.1, abs=4 * 0.4)


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_the_covariance_of_a_pair_covers_an_offset_that_is_still_open(seed):
    wrong_s = replay(with_offsets(team(2, seed), {"r1": 1.2, "r2": 1.3})).wrong / 2
    assert wrong_s < 2.0


@pytest.mark.parametrize(("robots", "seed"), [(3, 1), (4, 2)])
def test_a_ground_robot_on_a_mezzanine_gets_its_level(robots, seed):
    found = replay(with_ranges(team(robots, seed), lambda m: np.hypot(m.range, 3.5 * ("r2" in (m.robot, m.peer)))))
    assert (found.wrong, found.offsets) == (0, {})
    assert {name: abs(level) for name, level in found.checkpoint.levels.items()} == pytest.approx({"r2": 3.5}, abs=0.7)
    assert found.error < 0.5


@pytest.mark.parametrize("seed", [1, 2])
def test_huge_offsets_that_all_differ_misplace_nobody(seed):
    offsets = {"r1": 75.0, "r2": 29.0, "r3": 63.0, "r4": 47.0}
    found = replay(with_offsets(team(4, seed), offsets))
    assert found.wrong == 0
    assert found.offsets == pytest.approx(offsets, abs=1.0)
    assert not found.checkpoint.levels


@pytest.mark.slow
def test_a_search_that_misses_huge_offsets_once_does_not_restart_their_confirmation():
    """Without the earlier winner among its guesses, these teams are located for 12 % of the time or less."""
    offsets = {"r1": 75.0, "r2": 29.0, "r3": 63.0, "r4": 47.0}
    assert np.mean([replay(with_offsets(team(4, seed), offsets)).located for seed in (3, 5, 12)]) > 0.4


def test_links_that_are_all_too_long_get_their_own_offsets_once_those_of_the_radios_are_adopted():
    meters = {"r1r2": 1.6, "r1r3": 4.0, "r1r4": 2.0, "r2r3": 2.2, "r2r4": 3.8, "r3r4": 1.5}
    found = replay(with_ranges(team(4, 2), lambda m: m.range + meters["".join(sorted((m.robot, m.peer)))]))
    assert found.checkpoint.wide_offsets.links
    assert found.error < 0.3
