"""The tracker finds each robot's odometry model, and survives a short failure of one."""

from dataclasses import replace

import numpy as np
import pytest
from benchmarks.scoring import run, score

from dgorl import Configuration, Displacement, Localizer, Odometry, RelativePose, Scenario, localize, se2, simulate
from dgorl.configuration import Priors, merge
from dgorl.estimator.optimization.calibration.priors import Provenance
from dgorl.estimator.sensors.models import Parameter
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.tracking.model import _describe_source
from dgorl.estimator.tracking.priors import Circumstances, TeamPriors
from dgorl.measurements import Start
from dgorl.sensing.kinds import BY_NAME
from tests.support.driven import log_of, walks
from tests.support.teams import all_measurements, simulated

CENTERS = np.array([[0.0, 0.0], [9.0, 0.0], [4.0, 8.0]])
USUAL = Circumstances(Provenance.UNKNOWN, False, True, frozenset())


def wheeled_log(report=lambda m: m, steps=120):
    """Return three robots with good encoders, whose odometry passes through ``report``."""
    log = simulated(sensors=("range",), odometry_type="differential", route="warehouse", period=0.25, steps=2 * steps)
    return replace(log, measurements=tuple(report(m) if isinstance(m, Odometry) else m for m in log.measurements))


def with_starts(log):
    return replace(log, starts={robot: Start(0.0, tuple(rows[0, 1:].tolist())) for robot, rows in log.truth.items()})


def calibration_at(log, now, **settings):
    localizer = Localizer("r1", log.settings(settings))
    for measurement in all_measurements(log):
        localizer.add(measurement)
    return localizer.update(now).calibration


def value_of(values, name, robot):
    return next(each.value for each in values if (each.name, each.robots) == (name, (robot,)))


def heading_noise(calibration):
    return value_of(calibration.noise, "heading_noise", "r1")


@pytest.mark.parametrize(("jitter", "is_commanded"), [(0.0, True), (1e-3, False)])
def test_twists_that_repeat_exactly_are_taken_for_commands(jitter, is_commanded):
    """The robots are slow, so the ranges cannot tell the odometry models apart."""
    starts, random = np.column_stack([CENTERS, [0.0, 2.0, 4.0]]), np.random.default_rng(0)
    log = with_starts(log_of(starts, np.tile([0.05, 0.02], (14, 3, 1))))
    twists = [
        Odometry(m.robot, m.start, m.end, 0.05 + jitter * random.normal(), 0.02) if isinstance(m, Displacement) else m
        for m in log.measurements
    ]
    factor = heading_noise(calibration_at(replace(log, measurements=tuple(twists), configuration={}), 6.5))
    assert (factor > 0.8) == is_commanded


def drive(twists, jitter):
    """Return the localizer of three robots that have driven these twists."""
    starts, random = np.column_stack([CENTERS, [0.0, 2.0, 4.0]]), np.random.default_rng(0)
    log = with_starts(log_of(starts, np.repeat(np.array(twists)[:, None], 3, axis=1)))
    localizer = Localizer("r1", replace(log, configuration={}).settings({}))
    for m in all_measurements(log):
        v, omega = twists[round(2 * m.start)] if isinstance(m, Displacement) else (None, None)
        localizer.add(m if v is None else Odometry(m.robot, m.start, m.end, v * random.normal(1.0, jitter), omega))
    localizer.update(len(twists) / 2)
    return localizer


def share_of_heading_noise(twists, jitter, is_wanted):
    """Return the probability of the hypotheses whose factor on the heading noise is wanted, after these twists."""
    shares, factors = drive(twists, jitter).team.checkpoint.tracks[0].core.start().odometry_noise()
    return np.array(shares)[is_wanted(factors.reshape(len(shares), -1, 3)[:, 0, 2])].sum()


def test_skidding_is_possible_in_the_first_turn_however_accurate_the_way_there():
    """The turn is on the spot, so no range shows it. Skidding has no noise of its own, but widens the turn scale."""
    straight, turn = [(0.5, 0.0)] * 76, [(0.0, 0.5)] * 4
    found = drive(straight + turn + turn, 1e-3).team.checkpoint.calibration
    variance = found.covariance_of([Parameter("spot_turn_scale", ("r1",))]).item()
    assert (variance - STATISTICS.odometry_models.encoders.turn_scale**2) / np.log(0.6) ** 2 > 0.02


def test_commands_stay_commands_in_their_first_turn():
    twists = [(0.05, 0.0)] * 16 + [(0.0, 0.5)] * 8
    assert share_of_heading_noise(twists, 0.0, lambda factor: factor < 0.45) < 0.015


def test_declared_commands_keep_their_noise_although_the_twists_vary():
    log = wheeled_log(steps=14)
    measured, commanded = (calibration_at(log, 6.5, odometry=each) for each in ({}, {"default": "commanded"}))
    assert heading_noise(commanded) > 1.5 * heading_noise(measured)
    assert commanded.odometry["r1"] == "commanded"


@pytest.mark.slow
@pytest.mark.parametrize("reported", [1.0, 1 / 0.6])
def test_skid_steer_serves_drivers_with_and_without_a_correction(reported):
    log, settings = wheeled_log(lambda m: replace(m, omega=reported * m.omega)), {"default": "skid_steer"}
    found = score(run(log, "known", odometry=settings).between_robots())
    assert found.wrong == 0.0
    assert found.located > 0.6
    assert found.coverage > 0.9
    scale = 0.6 * value_of(calibration_at(log, 60.0, odometry=settings).parameters, "spot_turn_scale", "r1")
    assert scale * reported == pytest.approx(1.0, abs=0.1)


@pytest.mark.long
def test_one_robot_may_skid_while_the_others_do_not():
    log = wheeled_log(lambda m: replace(m, omega=m.omega / 0.7) if m.robot == "r2" else m)
    found, parameters = score(run(log, "known").between_robots()), calibration_at(log, 60.0).parameters
    assert (found.wrong, found.coverage > 0.85) == (0.0, True)
    scales = [value_of(parameters, "spot_turn_scale", robot) for robot in log.robots]
    assert scales == pytest.approx([1.0, 0.7, 1.0], abs=0.12)


@pytest.mark.long
def test_a_short_failure_of_one_odometry_misleads_nobody():
    """For 3 s, one robot reports a turn that it does not make, of 0.6 rad in all."""
    log = wheeled_log(lambda m: replace(m, omega=m.omega + 0.2) if m.robot == "r2" and 20 <= m.start < 23 else m)
    pairs = run(log, "known", odometry={"default": "differential"}).between_robots()
    recovered = score(pairs, since=35.0)
    assert (recovered.wrong, recovered.located > 0.9, recovered.coverage > 0.85) == (0.0, True, True)


def sigma_after(twists, **settings):
    """Return the position σ of a robot that drives the twists at 10 Hz, as a parked one sees it without any range."""
    localizer = Localizer("a", merge(Configuration(odometry={"default": "differential"}), settings, "test"))
    localizer.add(RelativePose("a", "b", 0.0, 5.0, 0.0, 0.0, (1e-6, 0.0, 0.0, 1e-6, 0.0, 1e-8), prior=True))
    jitter = np.random.default_rng(0).normal(1.0, 1e-3, len(twists))  # Exact repeats would count as commands.
    for k, (v, omega) in enumerate(np.multiply(twists, jitter[:, None]).tolist()):
        localizer.add(Odometry("a", k / 10, (k + 1) / 10, 0.0, 0.0))
        localizer.add(Odometry("b", k / 10, (k + 1) / 10, v, omega))
    return float(np.sqrt(localizer.update(len(twists) / 10)["b"].covariance[0, 0]))


def test_a_turn_on_the_spot_makes_the_position_uncertain():
    """The robot turns by 6 rad, and encoders have 0.012 m/√rad."""
    parked, turning = sigma_after([(0.0, 0.0)] * 60), sigma_after([(0.0, 1.0)] * 60)
    assert np.sqrt(turning**2 - parked**2) == pytest.approx(0.012 * np.sqrt(6.0), rel=0.25)


def test_hard_accelerations_make_the_distance_uncertain_unless_the_noise_is_supplied():
    """Both robots drive 3 m, and end at the same speed."""
    steady, jerky = [(1.0, 0.0)] * 30, ([(1.8, 0.0)] * 3 + [(0.2, 0.0)] * 3) * 4 + [(1.0, 0.0)] * 6
    assert sigma_after(jerky) > 1.3 * sigma_after(steady)
    supplied = {"motion": {"forward_per_metre": 0.02}}
    assert sigma_after(jerky, **supplied) == pytest.approx(sigma_after(steady, **supplied), rel=0.05)


def test_a_wide_prior_of_the_range_bias_leaves_the_offsets_of_links_alone():
    teams = (
        TeamPriors(STATISTICS, Configuration(priors=Priors(range_bias=sigma)), USUAL, ("a", "b"), set())
        for sigma in (0.25, 2.5)
    )
    usual, wide = (_describe_source(team, BY_NAME["range"], {}, None).link_offset for team in teams)
    assert wide == usual > 0.0


def test_the_turn_scale_of_skidding_comes_with_the_noise_of_other_models():
    odometry_models = STATISTICS.odometry_models
    skidding = [each for each, _ in STATISTICS.odometry_models_of(None) if each.typical_turn_scale < 1.0]
    assert skidding == [
        replace(each, typical_turn_scale=0.6, turn_scale=0.12)
        for each in (odometry_models.encoders, odometry_models.slipping)
    ]


@pytest.mark.parametrize("kind", STATISTICS.model_odds)
def test_the_second_model_of_every_type_has_the_widest_priors(kind):
    odometry_models = [getattr(STATISTICS.odometry_models, name) for name in STATISTICS.model_odds[kind]]
    for name in ("speed_scale", "turn_scale", "curvature", "yaw_rate_bias"):
        assert getattr(odometry_models[:2][-1], name) == max(getattr(each, name) for each in odometry_models)


def test_a_newcomer_joins_the_track_and_no_range_counts_twice():
    """The third robot comes into range after 30 s. Its merge replays a time that the others have tracked already."""
    starts, twists = walks(CENTERS, 150, radius=3.0)
    log = with_starts(log_of(starts, twists, in_range=lambda a, b, stamp: b != "r3" or stamp > 30.0))
    localizer = Localizer("r1", log.settings({}))
    for measurement in all_measurements(log):
        if getattr(measurement, "robot", "") != "r3" or isinstance(measurement, Displacement):
            localizer.add(measurement)
    sigmas = []
    for now in np.arange(6.0, 75.0, 5.0):
        world = localizer.update(now)["world"]
        sigmas.append(np.sqrt(world.covariance[2, 2]))
        (track,) = localizer.team.checkpoint.tracks
        if len(track.component.segments) == 3:
            break
    assert len(track.component.segments) == 3
    ranges = [m for m in log.measurements if not isinstance(m, Displacement) and m.stamp <= track.stamp]
    assert 0.3 * len(ranges) < track.noise["range"].samples < len(ranges)
    # A third robot shows the ego's heading within the team, but no range shows that of the team in the world.
    # The lower bound is half of the track's own σ before. The published one also holds the replicas' disagreement.
    assert 0.5 * 0.09 < sigmas[-1] < 1.25 * sigmas[-2]
    assert abs(se2.wrap(world.pose[2] + log.truth["r1"][round(2 * now), 3])) < 3 * sigmas[-1]


@pytest.mark.parametrize("seed", range(3))
def test_straight_driving_is_no_evidence_of_skidding(seed):
    """A turn scale of 0.6 also shrinks the noise of the reported turns, which must not count in its favor."""
    log = simulate(Scenario(robots=3, steps=108, period=0.25, speed=0.7, sensors=("range",), route="mowing", seed=seed))
    assert np.ptp(log.truth["r1"][:, 3]) < 1e-9
    *_, last = localize(log, initial="known", egos=["r1"])
    scales = [each for each in last.estimates["r1"].calibration.parameters if each.name == "turn_scale"]
    assert [each.value for each in scales] == pytest.approx([1.0] * 3, abs=0.05)
    # The prior odds of skidding give 0.11, and even odds 0.36. Chance scatters it from 0.04 to 0.16 over twelve seeds.
    assert max(each.sigma for each in scales) < 0.2
