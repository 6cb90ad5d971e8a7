"""A radio without odometry is located as a tag, on every way in, and never changes the poses of the robots."""

import json
import random
from dataclasses import replace
from itertools import combinations
from math import dist, sin

import numpy as np
import pytest
from benchmarks.tags import TEAMS

import dgorl
from dgorl import (
    ClosedLoop,
    Configuration,
    Localizer,
    Odometry,
    Person,
    Range,
    ReasonCode,
    Scenario,
    Status,
    se2,
    simulate,
)
from dgorl.cli.main import main
from dgorl.errors import ConfigurationError, LogError
from dgorl.live.team_file import TeamFile
from dgorl.live.transport.faults import Faults
from dgorl.logs.writer import write_folder
from dgorl.measurements import Movement, Start, known_at, start_priors
from dgorl.sensing.kinds import robots_of
from dgorl.simulation.people import body_bias
from dgorl.tools.evaluation.metrics import is_wrong, position_error, position_nees
from dgorl.tools.evaluation.records import collect, truth_at
from tests.support.bags.team import COUNT, UWB, odometry, record, write
from tests.support.live.virtual_team import VirtualTeam

TRIANGLE = {"a": (0.3, 0.0, 0.0), "b": (-0.15, 0.26, 0.0), "c": (-0.15, -0.26, 0.0)}


@pytest.fixture(scope="module")
def log():
    team = {"robots": 4, "route": "warehouse", "area": 16.0, "gyro": True, "gyro_rate": 10.0, "parked": 3.0}
    return simulate(Scenario(**team, people=1, sensors=("range",), range_sigma=0.05, period=0.2, steps=200))


def without(log, name):
    kept = tuple(m for m in log.measurements if name not in robots_of(m))
    return replace(log, measurements=kept, configuration={})


def error_of(log, estimate, name):
    ego, peer = (truth_at(log.truth, each, np.array([estimate.stamp]))[0] for each in (estimate.robot, name))
    return dist(estimate[name].pose[:2], se2.between(ego, peer)[:2])


def standing(places, tag, seconds, **settings):
    """Return the localizer of r1 among parked robots, which measure a tag at the position ``tag(t)``."""
    localizer, rng = Localizer("r1", Configuration(**settings)), np.random.default_rng(0)
    for prior in start_priors({name: Start(0.0, (*at, 0.0)) for name, at in places.items()}):
        localizer.add(prior)
    for k in range(round(10 * seconds)):
        for name, at in places.items():
            localizer.add(Odometry(name, k / 10, (k + 1) / 10, 0.0, 0.0))
            localizer.add(Range(name, "tag", (k + 1) / 10, dist(at, tag((k + 1) / 10)) + rng.normal(0, 0.04), 0.05))
    return localizer


def test_a_walking_person_is_located_with_an_honest_ellipse(log):
    records = collect(dgorl.localize(log, initial="known"), log.truth)
    assert records.egos == log.robots == ("r1", "r2", "r3", "r4")
    pairs = [records.pairs[ego, "p1"] for ego in log.robots]
    errors = np.concatenate([position_error(pair)[pair.located] for pair in pairs])
    assert np.mean([pair.located[10:].mean() for pair in pairs]) > 0.85
    assert np.sqrt(np.mean(np.sum(errors**2, axis=1))) < 0.5
    assert np.mean(np.concatenate([position_nees(pair)[pair.located] for pair in pairs]) < 5.99) > 0.85
    assert not any(Status.TRACKED in pair.status for pair in pairs)


@pytest.mark.long
def test_a_tag_leaves_the_poses_of_the_robots_unchanged(log):
    runs = (dgorl.localize(each, initial="known", egos=["r1"]) for each in (log, without(log, "p1")))
    for tick, alone in zip(*runs, strict=True):
        for name in log.robots[1:]:
            np.testing.assert_allclose(tick.estimates["r1"][name].pose, alone.estimates["r1"][name].pose, atol=1e-9)


def test_the_estimate_of_a_tag_does_not_depend_on_the_order_of_arrival(log):
    early = [*start_priors(log.starts), *(m for m in log.measurements if known_at(m) <= 22.0)]
    stepwise, shuffled = Localizer("r1", log.settings()), Localizer("r1", log.settings())
    for second in range(23):
        for m in (m for m in early if second - 1 < known_at(m) <= second):
            stepwise.add(m)
        stepwise.update(second)
    for m in random.Random(0).sample(early, len(early)):
        shuffled.add(m)
    assert stepwise.update(22.0)["p1"].status is Status.POSITION
    assert stepwise.update(22.0)["p1"] == shuffled.update(22.0)["p1"]


def test_a_tag_has_a_velocity_and_a_prediction():
    places = {"r1": (0, 0), "r2": (8, 0), "r3": (4, 7)}
    localizer = standing(places, lambda t: (t - 1.0, 3.0), 6.0, odometry={"tag": "none"})
    tag, later = localizer.update(6.0)["tag"], localizer.predict(6.4)["tag"]
    assert (tag.status, tag.reason_code) == (Status.POSITION, ReasonCode.TAG)
    assert dist(tag.pose[:2], (5.0, 3.0)) < 0.2
    assert dist(tag.velocity[:2], (1.0, 0.0)) < 0.3
    assert dist(later.pose[:2], (5.4, 3.0)) < 0.25
    assert np.trace(later.covariance[:2, :2]) > np.trace(tag.covariance[:2, :2])
    assert localizer.update(12.0)["tag"].status not in (Status.POSITION, Status.TRACKED)


def test_two_parked_robots_keep_both_mirror_images():
    localizer = standing({"r1": (0, 0), "r2": (8, 0)}, lambda t: (3 + sin(t / 2), 4.0), 20.0, odometry={"tag": "none"})
    tag = localizer.update(20.0)["tag"]
    assert (tag.status, tag.reason_code) == (Status.AMBIGUOUS, ReasonCode.FLIP_AMBIGUITY)
    assert sorted(round(each.pose[1]) for each in tag.hypotheses) == [-4, 4]


def test_a_turn_on_the_line_between_two_robots_is_not_taken_for_a_crossing():
    """A third robot has located the tag, and falls silent before the tag bounces off that line."""
    places, rng = {"r1": (0, 0), "r2": (8, 0), "r3": (4, 9)}, np.random.default_rng(0)
    localizer = Localizer("r1", Configuration(odometry={"tag": "none"}))
    for prior in start_priors({name: Start(0.0, (*at, 0.0)) for name, at in places.items()}):
        localizer.add(prior)
    for k in range(1, 131):
        for name, at in places.items():
            localizer.add(Odometry(name, (k - 1) / 10, k / 10, 0.0, 0.0))
            if name != "r3" or k < 40:
                distance = dist(at, (4.0, abs(8.0 - k / 10))) + rng.normal(0, 0.04)
                localizer.add(Range(name, "tag", k / 10, distance, 0.05))
    assert localizer.update(6.0)["tag"].status is Status.POSITION
    tag = localizer.update(13.0)["tag"]
    assert tag.status is Status.AMBIGUOUS
    assert sorted(round(each.pose[1]) for each in tag.hypotheses) == [-5, 5]


@pytest.mark.long
@pytest.mark.parametrize("seed", [0, 12])
def test_a_robot_without_odometry_is_not_located_at_the_mirror_image_that_curves_less(seed):
    """Its two peers drive too. The image once gained a little with every curve, until it seemed certain."""
    rng, localizer = np.random.default_rng(seed), Localizer("r1")
    poses = {"r1": np.zeros(3), "r2": np.array([6.0, 1.0, 1.0]), "r3": np.array([2.0, 5.0, -2.0])}
    for prior in start_priors({name: Start(0.0, tuple(pose)) for name, pose in poses.items()}):
        localizer.add(prior)
    phases, wrong, located = dict(zip(poses, rng.uniform(0, 6.28, 3), strict=True)), 0, 0
    for k in range(1, 351):
        t = k / 5
        for name, pose in poses.items():
            is_dead = name == "r3" and t > 10
            v, omega = (0.8, 0.4) if is_dead else (0.4, 0.6 * sin(0.4 * t + phases[name]))
            poses[name] = se2.compose(pose, se2.exp(np.array([v, 0.0, omega]) / 5))
            if not is_dead:
                localizer.add(Odometry(name, (k - 1) / 5, t, v + rng.normal(0, 0.005), omega, gyro_aided=True))
        for a, b in combinations(poses, 2):
            localizer.add(Range(a, b, t, abs(dist(poses[a][:2], poses[b][:2]) + rng.normal(0, 0.08)), 0.1))
        if k % 5 == 0 and t > 12 and (peer := localizer.update(t)["r3"]).status is Status.POSITION:
            error = (peer.pose - se2.between(poses["r1"], poses["r3"]))[:2]
            wrong += error @ error > 1 and error @ np.linalg.solve(peer.covariance[:2, :2], error) > 25
            located += 1
    assert (wrong, located > 5) == (0, True)


@pytest.mark.long
def test_a_mirror_image_does_not_win_because_only_it_has_a_branch_for_a_blocked_link():
    """The two robots pass each other, which leaves many hypotheses, and then the person's body blocks one link."""
    log = simulate(replace(TEAMS["2 robots, 1 person"], seed=1))
    pair = collect(dgorl.localize(log, initial="known", egos=["r1"]), log.truth).pairs["r1", "p1"]
    assert pair.located.any()
    assert not is_wrong(pair).any()


def test_one_antenna_gives_a_ring():
    tag = standing({"r1": (0, 0)}, lambda _: (3.0, 1.0), 12.0, odometry={"tag": "none"}).update(12.0)["tag"]
    assert (tag.status, tag.reason_code) == (Status.AMBIGUOUS, ReasonCode.ONE_ANTENNA)
    assert "ring" in tag.reason


def test_a_radio_that_is_not_declared_stays_isolated():
    tag = standing({"r1": (0, 0), "r2": (8, 0), "r3": (4, 7)}, lambda _: (3.0, 3.0), 6.0).update(6.0)["tag"]
    assert tag.status is Status.ISOLATED
    assert "`none`" in tag.reason


def test_a_fast_tag_needs_its_top_speed():
    def circle(t):
        return 10 + 6 * np.cos(t), 8 + 6 * np.sin(t)

    places = {"r1": (0, 0), "r2": (20, 0), "r3": (10, 18)}
    localizer = standing(places, circle, 12.0, odometry={"tag": "none"}, devices={"tag": {"maximum_speed": 12.0}})
    tag = localizer.update(12.0)["tag"]
    assert tag.status is Status.POSITION
    assert dist(tag.pose[:2], circle(12.0)) < 0.4


@pytest.mark.long
def test_one_robot_with_three_antennas_does_not_drift_away_from_a_tag():
    """An ellipse that did not turn with the estimate made the offsets, and so the direction, seem observable."""
    person = Person([(3, 0), (60, 10)], speed=0.5, on_helmet=True)
    settings = Configuration(antennas={"r1": TRIANGLE})
    loop = ClosedLoop({"r1": (0.0, 0.0, 0.165)}, settings, range_sigma=0.04, execution_noise=0.0, people={"p": person})
    steps = [step for step in loop.run(lambda _: (0.5, 0.0), seconds=60.0) if step.is_update and step.stamp > 10]
    tags = [step.estimates["r1"]["p"] for step in steps]
    assert {tag.status for tag in tags} == {Status.POSITION}
    # The error in meters depends on the antennas' random offsets, but a drift leaves the ellipse.
    errors = [(tag.pose - se2.between(*step.truth.values()))[:2] for tag, step in zip(tags, steps, strict=True)]
    assert np.mean([e @ np.linalg.solve(tag.covariance[:2, :2], e) for e, tag in zip(errors, tags, strict=True)]) < 9.0


@pytest.mark.parametrize("speed", [1.6, 1.9])
def test_the_estimate_keeps_up_with_a_tag_that_circles_one_robot(speed):
    settings, rng = Configuration(odometry={"tag": "none"}, antennas={"r1": TRIANGLE}), np.random.default_rng(0)
    localizer, inside = Localizer("r1", settings), []
    for k in range(1, 300):
        at = 3.0 * np.array([np.cos(speed * k / 30), np.sin(speed * k / 30)])
        localizer.add(Odometry("r1", (k - 1) / 10, k / 10, 0.0, 0.0))
        for name, mount in TRIANGLE.items():
            localizer.add(Range("r1", "tag", k / 10, dist(at, mount[:2]) + rng.normal(0, 0.04), from_antenna=name))
        if k % 2 == 0 and (tag := localizer.update(k / 10)["tag"]).status is Status.POSITION:
            error = tag.pose[:2] - at
            inside.append(error @ np.linalg.solve(tag.covariance[:2, :2], error) < 5.99)
    assert len(inside) > 100
    assert np.mean(inside) > 0.9


def test_a_tag_has_no_localizer():
    with pytest.raises(ConfigurationError, match="is a tag"):
        Localizer("tag", Configuration(odometry={"tag": "none"}))


def test_a_body_lengthens_only_the_ranges_behind_it():
    antennas = np.array([[-3.0, 0.5], [3.0, 0.0], [0.0, 3.0]])
    behind, ahead, beside = body_bias(np.zeros(3), antennas, np.random.default_rng(0))
    assert (0.2 < behind < 1.0, ahead, beside) == (True, 0.0, 0.0)


def test_a_log_folder_keeps_its_tags_and_takes_their_ranges_for_those_of_the_robots(log, tmp_path):
    def reversed_range(m):
        return replace(m, robot=m.peer, peer=m.robot) if isinstance(m, Range) and m.peer == "p1" else m

    write_folder(replace(log, measurements=tuple(map(reversed_range, log.measurements))), tmp_path / "log")
    read = dgorl.open(tmp_path / "log")
    assert (read.robots, read.tags, read.notes) == (log.robots, ("p1",), ())
    assert {m.robot for m in read.measurements if isinstance(m, Range) and "p1" in robots_of(m)} == set(log.robots)
    assert "p1" in read.truth


def test_a_recording_leaves_out_what_a_tag_cannot_measure(tmp_path):
    localizer = Localizer("r1", Configuration(odometry={"tag": "none"}))
    with pytest.warns(UserWarning, match="because it is a tag"), dgorl.record(localizer, tmp_path / "log"):  # noqa: PT031
        for k in range(20):
            localizer.add(Odometry("r1", k / 10, (k + 1) / 10, 0.1, 0.0))
            localizer.add(Range("r1", "tag", (k + 1) / 10, 3 + k / 100, 0.05))
        localizer.add(dgorl.Bearing("tag", "r1", 1.0, 0.3, 0.05))
    assert dgorl.open(tmp_path / "log").members == ("r1", "tag")


@pytest.mark.slow
def test_a_conversion_keeps_the_tags(log, tmp_path, capsys):
    write_folder(log, tmp_path / "log")
    assert main(["convert", str(tmp_path / "log"), str(tmp_path / "log.mcap")]) == 0
    assert dgorl.open(tmp_path / "log.mcap").members == log.members
    assert main(["convert", str(tmp_path / "log"), str(tmp_path / "bare"), "--drop", "sensors"]) == 0
    assert dgorl.open(tmp_path / "bare").robots == log.members
    assert main(["convert", str(tmp_path / "log"), str(tmp_path / "log.pyfg"), "--drop", "sensors"]) != 0
    assert "--drop p1" in capsys.readouterr().err


@pytest.mark.long
def test_smoothing_keeps_the_estimate_of_a_tag(log):
    *_, tick = dgorl.smooth(log, initial="known", egos=["r1"])
    assert tick.estimates["r1"]["p1"].status is Status.POSITION
    assert error_of(log, tick.estimates["r1"], "p1") < 1.0


def test_a_map_declares_a_tag_of_a_bag(tmp_path):
    ranges = [record("/uwb", UWB, k, {"range": 3 + k / 64, "from_id": 9, "to_id": 1}) for k in range(COUNT)]
    bag = write(tmp_path / "bag", odometry(["ugv1"]) + ranges)
    (tmp_path / "map.yaml").write_text(
        "robots: {ugv1: {odometry: /ugv1/odom, tags: [1]}, worker: {odometry: none, tags: [9]}}\n"
        "ranges: {/uwb: {from: from_id, to: to_id, value: range}}\n"
    )
    read = dgorl.open(bag, map=tmp_path / "map.yaml")
    assert (read.robots, read.settings().tags) == (("ugv1",), {"worker"})
    assert [(m.robot, m.peer) for m in read.measurements if isinstance(m, Range)] == [("ugv1", "worker")] * COUNT


@pytest.mark.long
def test_a_carried_robot_is_located_by_its_radio_until_it_is_found_again(log, tmp_path):
    write_folder(log, tmp_path / "log")
    with (tmp_path / "log" / "team.yaml").open("a") as file:
        file.write("carried: {r2: [[10, 20]]}\n")
    carried = dgorl.open(tmp_path / "log")
    steps = [m for m in carried.measurements if isinstance(m, Movement) and m.robot == "r2"]
    assert {(m.epoch, m.end <= 10, m.start >= 20) for m in steps} == {(0, True, False), (1, False, True)}
    estimates = [tick.estimates["r1"] for tick in dgorl.localize(carried, initial="known", egos=["r1"])]
    located = [each for each in estimates if each.stamp > 12 and each["r2"].status in (Status.POSITION, Status.TRACKED)]
    assert len(located) > 0.85 * sum(each.stamp > 12 for each in estimates)
    assert max(error_of(log, each, "r2") for each in located) < 1.5


def test_the_age_of_a_robot_that_is_located_as_a_tag_is_that_of_its_odometry(log):
    localizer = Localizer("r1", log.settings())
    for m in (*start_priors(log.starts), *log.measurements):
        if not (isinstance(m, Movement) and m.robot == "r3" and m.end > 10.01):
            localizer.add(m)
    estimate = localizer.update(24.0)
    robot, tag, predicted = estimate["r3"], estimate["p1"], localizer.predict(24.2)["r3"]
    assert (robot.status, robot.reason_code, predicted.status) == (Status.POSITION, ReasonCode.TAG, Status.POSITION)
    assert (robot.age, predicted.age) == pytest.approx((14.0, 14.2))
    assert predicted.measurement_age - 0.2 == pytest.approx(robot.measurement_age)
    assert max(robot.measurement_age, tag.age) < 1.0
    assert (tag.measurement_age, estimate["r2"].measurement_age) == (tag.age, None)
    assert estimate.peers["r3"].measurement_age == robot.measurement_age
    lost = localizer.predict(35.0)["r3"]
    assert (lost.reason_code, lost.age) == (ReasonCode.NOT_MEASURED, pytest.approx(25.0))


def test_a_span_of_carrying_needs_both_ends(log, tmp_path):
    write_folder(log, tmp_path / "log")
    (tmp_path / "log" / "team.yaml").write_text("odometry: {p1: none}\ncarried: {r2: [10, 20]}\n")
    with pytest.raises(LogError, match=r"team.yaml:2: `carried.r2` must list when the robot was picked up"):
        dgorl.open(tmp_path / "log")


@pytest.mark.slow
def test_live_agents_locate_a_tag_and_a_robot_that_says_that_it_is_carried(log, tmp_path):
    team = VirtualTeam(log, log.settings(), tmp_path, Faults())
    try:
        list(team.run(10.0))
        assert team.agents["r2"].take_line(json.dumps({"type": "carried", "stamp": 10.0}).encode(), 10.0) is None
        during = {report.robot: report for report in team.run(16.0)}
        assert team.agents["r2"].take_line(json.dumps({"type": "moved", "stamp": 16.0}).encode(), 16.0) is None
        after = {report.robot: report for report in team.run(20.0)}
    finally:
        team.close()
    for name in ("p1", "r2"):
        assert during["r1"].peers[name].pose is not None  # Its status depends on where the others are just then.
    assert during["r1"].peers["p1"].measurement_age < 1.0
    assert during["r1"].peers["r2"].age > 5
    (notice,) = during["r2"].faults
    assert (notice.since, "`carried`" in notice.what, "`moved`" in notice.advice) == (10.0, True, True)
    assert not after["r2"].faults
    assert not dgorl.open(tmp_path / "r2.journal").faults
    assert after["r2"].peers["r1"].reason_code not in ("no_own_odometry", "own_odometry_late")
    *_, tick = dgorl.localize(dgorl.open(tmp_path / "r1.journal"))
    assert tick.estimates["r1"]["p1"].pose[:2] == pytest.approx(after["r1"].peers["p1"].pose[:2], abs=1e-3)


def test_a_tag_of_a_live_team_needs_no_key(tmp_path):
    path, text = tmp_path / "team.yaml", "team: t\ninsecure: true\nodometry: {worker: none}\nrobots: "
    path.write_text(text + "{r1: {}}\n")
    assert TeamFile.read(path).roster.measurable("worker")
    path.write_text(text + "{r1: {}, worker: {}}\n")
    with pytest.raises(dgorl.DgorlError, match="is a tag, which runs no agent"):
        TeamFile.read(path)


@pytest.mark.parametrize(
    "settings",
    [{"odometry": {"default": "none"}}, {"odometry": {"t": "none"}, "reference": "t"}],
)
def test_a_tag_cannot_take_the_role_of_a_robot(settings):
    with pytest.raises(ConfigurationError, match="tag"):
        Configuration(**settings)
