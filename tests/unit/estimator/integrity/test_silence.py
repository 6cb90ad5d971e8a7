"""When a radio without ranges counts as silent. Parked robots need no poses for that."""

from itertools import combinations
from math import dist

import pytest

from dgorl import Bearing, Configuration, Odometry, Range
from dgorl.estimator.integrity.silence.radios import Radio, Radios, _find_positions, _Surroundings, watch_radios
from dgorl.estimator.store.store import MeasurementStore
from tests.support.checkpoints import tracked_team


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


def after_interval(previous, measurements, beacons=None, members=None):
    """Return the radios at 30 s, given their state at 25 s and the measurements since then."""
    store = MeasurementStore(Configuration(beacons=beacons or {}))
    store.extend(Odometry(name, k, k + 1.0, 0.5, 0.0) for name in "abc" for k in range(30))
    store.extend(measurements)
    store.accept(30.0, checkpoint_due=True)
    return watch_radios(previous, store.view, (), members, 30.0)


def link(a, b, meters, stamps=(26.0, 27.0, 28.0, 29.0)):
    return [Range(a, b, stamp, meters + 0.001 * k) for k, stamp in enumerate(stamps)]


def working(heard_at=24.0, longest_m=20.0, **partners):
    return Radio(heard_at, partners, longest_m, steady_s=10.0)


@pytest.mark.parametrize(
    ("before_m", "now_m", "longest_m"), [(15.0, 40.0, 15.0), (40.0, 15.0, 15.0), (5.0, 40.0, 10.0)]
)
def test_a_distance_extends_the_reach_only_if_two_intervals_have_it(before_m, now_m, longest_m):
    radios = after_interval(Radios({"a": working(longest_m=10.0, b=before_m)}), link("a", "b", now_m))
    assert radios.by_name["a"].longest_m == pytest.approx(longest_m, abs=0.01)
    assert radios.by_name["b"].longest_m == 0.0


@pytest.mark.parametrize(
    ("heard_at", "measurements", "steady_s"),
    [
        (24.0, link("a", "b", 5.0), 10.0),
        (24.0, link("a", "b", 5.0)[:2] + link("a", "c", 5.0)[:2], 10.0),
        (24.0, link("a", "b", 5.0)[:3], 0.0),
        (19.0, link("a", "b", 5.0), 0.0),
        (24.0, [*link("a", "b", 5.0), Bearing("a", "b", 27.0, 0.1)], 0.0),
    ],
)
def test_steady_ranging_has_four_ranges_without_bearings_in_successive_intervals(heard_at, measurements, steady_s):
    radios = after_interval(Radios({"a": Radio(heard_at, {"b": 5.0}, steady_s=5.0)}), measurements)
    assert radios.by_name["a"].steady_s == steady_s


@pytest.mark.parametrize("outside_at", [25.5, 29.5])
def test_only_the_links_within_the_neighborhood_count(outside_at):
    radios = after_interval(Radios(), link("a", "c", 5.0, [outside_at]) + link("a", "b", 5.0), members={"a", "b"})
    assert {name: set(each.partners) for name, each in radios.by_name.items()} == {"a": {"b"}, "b": {"a"}}


def test_a_tag_is_not_named_and_hides_no_other_silent_radio():
    before = Radios({name: working()._replace(missed_s=20.0) for name in ("A tag", "b")})
    assert before.faults == ()
    assert [fault.robot for fault in after_interval(before, []).faults] == ["b"]


@pytest.mark.parametrize(("stopped_at", "is_missed"), [(10, True), (22, False)])
def test_a_last_range_holds_only_if_the_robots_were_parked_before_it(stopped_at, is_missed):
    store = MeasurementStore(Configuration())
    store.extend(Odometry(name, k, k + 1.0, float(k < stopped_at), 0.0) for name in "ab" for k in range(30))
    store.accept(30.0, checkpoint_due=True)
    before = Radios({"a": working(20.0, b=5.0), "b": working(20.0, a=5.0)})
    assert watch_radios(before, store.view, (), None, 30.0).by_name["a"].missed_s == 5.0 * is_missed


@pytest.mark.parametrize(
    ("heard_at", "last", "is_lost"), [(24.0, 28.0, True), (24.0, 27.0, False), (19.0, 28.0, False)]
)
def test_a_link_is_lost_if_it_has_just_ended_and_both_radios_still_work(heard_at, last, is_lost):
    before = {"a": working(heard_at, b=17.0, c=5.0), "b": working(heard_at, a=17.0, c=6.0)}
    radios = after_interval(Radios(before, (1.0,) * 16), link("a", "c", 5.0) + link("b", "c", 6.0, [last]))
    assert radios.losses_m == (1.0,) * 15 + (17.0 if is_lost else 1.0,)


ANCHORS = {"p": (3.0, 2.0), "q": (13.0, 2.0), "s": (8.0, 12.0), "t": (23.0, 22.0)}


@pytest.mark.parametrize(
    ("position", "measured", "last_m", "is_missed"),
    [
        ((8.0, 8.0), "pq", 4.0, True),
        ((8.0, 8.0), "pq", 19.5, False),
        ((8.0, 3.0), "pq", 19.5, True),
        ((8.0, -4.0), "pq", 4.0, True),
        ((8.0, -4.0), "pqt", 4.0, False),
        ((8.0, 8.0), "pqt", 19.5, True),
        ((8.0, 8.0), "p", 4.0, False),
    ],
)
def test_an_anchor_is_missed_if_the_other_anchors_put_a_radio_within_its_reach(position, measured, last_m, is_missed):
    ranges = [each for name in measured for each in link("a", name, dist(position, ANCHORS[name]))]
    radios = after_interval(Radios({"s": working(a=last_m)}), ranges, ANCHORS)
    assert radios.by_name["s"].missed_s == 5.0 * is_missed


@pytest.mark.parametrize(("heard_at", "is_missed"), [(23.0, True), (22.0, False)])
def test_an_anchor_that_stopped_together_with_a_nearer_one_has_not_left_the_reach(heard_at, is_missed):
    before = Radios({"s": working(a=19.5), "t": working(heard_at, a=10.0)})
    ranges = [each for name in "pq" for each in link("a", name, dist((8.0, 8.0), ANCHORS[name]))]
    assert after_interval(before, ranges, ANCHORS).by_name["s"].missed_s == 5.0 * is_missed


def test_only_the_three_shortest_ranges_give_the_position():
    position = 8.0, 8.0
    anchors = {**ANCHORS, "u": (-20.0, 8.0)}
    ranges = [each for name in "pqt" for each in link("a", name, dist(position, anchors[name]))]
    blocked = link("a", "u", 60.0)
    assert after_interval(Radios({"s": working(a=19.5)}), ranges + blocked, anchors).by_name["s"].missed_s == 5.0


def test_other_anchors_do_not_testify_against_an_anchor():
    ranges = link("p", "q", 10.0) + link("p", "t", dist(ANCHORS["p"], ANCHORS["t"]))
    assert after_interval(Radios({"s": working(p=11.0)}), ranges, ANCHORS).by_name["s"].missed_s == 0.0


@pytest.mark.parametrize(
    ("circles", "expected"),
    [
        ([(1 + 1j, 5.0), (1 + 5j, 3.0)], [-2 + 5j, 4 + 5j]),
        ([(0j, 2.0), (10 + 0j, 2.0)], [5 + 0j] * 2),
        ([(0j, 5.0), (0.9 + 0j, 5.0)], []),
    ],
)
def test_two_circles_give_their_intersections_or_the_point_between_them(circles, expected):
    assert _find_positions(circles) == pytest.approx(expected)


def test_the_tracked_distance_to_a_peer_counts_with_its_uncertainty():
    checkpoint, view, (r1, r2, _) = tracked_team()
    (track,) = checkpoint.tracks
    radios = Radios({"r1": working(5.0), "r2": working(9.0), "r3": working(1.0)})
    tracks = [track.without([r1]), track]
    (distance,) = _Surroundings(radios, {}, view, tracks, checkpoint.stamp)._tracked_distances("r1")
    estimated = dist(track.paths[r1].poses[-1, :2], track.paths[r2].poses[-1, :2])
    assert estimated + 0.05 < distance < estimated + 1.5
    seen = track.run(view, (), checkpoint.stamp).state(view).relative(r1)[r2]
    (xx, _, _), (_, yy, _), _ = seen.covariance
    assert distance == pytest.approx(dist(seen.pose[:2], (0, 0)) + (xx + yy) ** 0.5, abs=1e-3)
