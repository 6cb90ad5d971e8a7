"""When a radio without ranges counts as silent. Parked robots need no poses for that."""

from itertools import combinations
from math import dist

import pytest

from dgorl import Configuration, Odometry, Range
from dgorl.estimator.silence.radios import Radio, Radios, watch_radios
from dgorl.estimator.store.store import MeasurementStore


def faults_by_time(is_lost, positions, seconds=60, moving=()):
    """Return the silent radios at each checkpoint that has any, with the times of their last ranges."""
    store = MeasurementStore(Configuration())
    for k in range(2 * seconds):
        store.extend(Odometry(name, k / 2, (k + 1) / 2, 0.5 if name in moving else 0.0, 0.0) for name in positions)
        pairs = (pair for pair in combinations(positions, 2) if not is_lost(k / 2, pair))
        store.extend(Range(a, b, k / 2, dist(positions[a], positions[b]) + 0.001 * (k % 7)) for a, b in pairs)
    store.accept(float(seconds), checkpoint_due=True)
    radios = Radios()
    found = {}
    for now in range(5, seconds + 1, 5):
        radios = watch_radios(radios, store.view, (), None, float(now))
        if radios.faults:
            found[now] = {each.robot: each.since for each in radios.faults}
    return found


PAIR = {"a": (0, 0), "b": (5, 0)}
TRIPLE = {**PAIR, "c": (0, 5)}


def test_both_radios_of_a_silent_pair_are_named_after_20_s():
    assert faults_by_time(lambda t, _: t > 20, PAIR, 45) == {now: {"a": 20.0, "b": 20.0} for now in (40, 45)}


def test_of_two_silent_radios_only_the_one_that_stopped_first_is_named_for_their_link():
    found = faults_by_time(lambda t, pair: t > (20 if "c" in pair else 27), {**PAIR, "c": (0, 5), "b": (30, 0)}, 55)
    assert found[55] == {"c": 20.0}


def test_a_radio_is_named_until_it_ranges_again():
    assert faults_by_time(lambda t, pair: "c" in pair and 20 < t < 48, TRIPLE) == {now: {"c": 20.0} for now in (40, 45)}


def test_a_radio_that_has_never_ranged_steadily_is_not_named():
    assert not faults_by_time(lambda t, _: t > 9, PAIR)
    assert not faults_by_time(lambda t, _: t > 20 or t % 2, PAIR)
    assert faults_by_time(lambda t, _: t > 14, PAIR)


def test_the_last_range_says_nothing_once_either_robot_drives():
    assert not faults_by_time(lambda t, _: t > 20, PAIR, moving=["b"])


def test_a_link_near_the_end_of_its_reach_may_fall_silent():
    assert not faults_by_time(lambda t, _: t > 20, {"a": (0, 0), "b": (20, 0)})


@pytest.mark.parametrize(
    ("longest_m", "losses_m", "reach_m"),
    [(5.0, (), 8.0), (40.0, (), 28.0), (40.0, (10.0,) * 3, 28.0), (40.0, (30.0, 5.0, 10.0, 20.0), 7.0)],
)
def test_the_reach_follows_the_longest_range_until_lost_links_show_a_shorter_one(longest_m, losses_m, reach_m):
    assert Radios({"a": Radio(0.0, {}, longest_m)}, losses_m).reach_of("a") == pytest.approx(reach_m)
