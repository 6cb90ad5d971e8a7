"""Robots that count their heights from different levels, with one estimated offset for each."""

from dataclasses import replace
from functools import cache

import numpy as np
import pytest

import dgorl
from dgorl import Configuration, ConfigurationError, Height, Range, ReasonCode, Scenario, Status
from dgorl.logs.log import in_order
from dgorl.sensing.height_offsets import offset_sigma
from dgorl.simulation.recording import record_motion
from dgorl.simulation.world import move
from dgorl.tools.calibration.heights import find_jumping
from dgorl.tools.calibration.learned import fit_estimated
from dgorl.tools.calibration.recording import fit_recording
from dgorl.tools.calibration.settings import settings
from dgorl.tools.diagnostics.heights import check_heights
from dgorl.tools.evaluation.metrics import figures
from dgorl.tools.evaluation.records import collect

OFFSETS = {"priors": {"height_offset": 1.5}}
BELIEVED = {"priors": {"height_offset": 0.0}}
TEAM = Scenario(
    robots=3, drones=3, area=8.0, steps=320, period=0.25, sensors=("range",), odometry_type="visual_inertial"
)
LEVELS = np.array([0.0, 2.5, 1.0])
STAMPS = TEAM.period * np.arange(TEAM.steps + 1)
HOVERING = np.ones((len(STAMPS), 3))
CLIMB_AT_S = 55.0


def fly(reported: np.ndarray | None = None, levels: np.ndarray = LEVELS, **changes: object) -> dgorl.Log:
    """Return the log of drones that report these heights (T, 3), or else the simulator's, above their levels."""
    scenario = replace(TEAM, **changes)
    team = move(scenario)
    log = record_motion(scenario, replace(team, heights=(team.heights if reported is None else reported) + levels))
    own = dict(zip(log.robots, levels.tolist(), strict=True))
    measurements = (replace(m, z=m.z - own[m.robot]) if isinstance(m, Height) else m for m in log.measurements)
    return replace(log, measurements=tuple(measurements))


@cache
def climbing_team() -> dgorl.Log:
    return fly()


def late_climb() -> np.ndarray:
    return HOVERING + np.outer(np.clip(STAMPS - CLIMB_AT_S, 0.0, 4.0) / 2, [0.0, 0.0, 1.0])


def replay(log: dgorl.Log, more: dict | None = None, initial: str = "known") -> list[dgorl.Tick]:
    return list(
        dgorl.localize(log, {"period": 1.0, **(OFFSETS if more is None else more)}, initial=initial, egos=["r1"])
    )


def score(log: dgorl.Log, ticks) -> dict:
    return figures(collect(ticks, log.truth, log.true_heights).between_robots())


def true_rise(log: dgorl.Log, peer: str) -> float:
    return log.true_heights[peer][-1, 1] - log.true_heights["r1"][-1, 1]


@pytest.mark.parametrize("seed", [1, 2])
def test_noisy_heights_do_not_pass_for_ranges_that_are_too_short(seed):
    log = fly(levels=np.zeros(3), seed=seed, steps=240, area=15.0)
    random = np.random.default_rng(seed)
    noisy = (replace(m, z=random.normal(m.z, 1.5)) if isinstance(m, Height) else m for m in log.measurements)
    localizer = dgorl.Localizer("r1", log.settings({}))
    for measurement in noisy:
        localizer.add(measurement)
    statuses = [localizer.update(float(second))["r2"].status for second in range(1, 60)]
    assert not localizer.team.checkpoint.wide_offsets
    assert statuses[-25:].count(Status.TRACKED) >= 15


@pytest.mark.long
def test_the_offsets_repair_heights_that_would_be_confidently_wrong():
    log = climbing_team()
    believed = score(log, replay(log, BELIEVED))
    ticks = replay(log, {})
    assert believed["z_coverage_95"] < 0.1
    assert score(log, ticks)["spatial_rmse_m"] < believed["spatial_rmse_m"] / 2
    for name, peer in ticks[-1].estimates["r1"].items():
        if name != dgorl.WORLD:
            assert peer.z == pytest.approx(true_rise(log, name), abs=4 * peer.z_sigma)
            assert peer.z_sigma < 0.4


@pytest.mark.long
@pytest.mark.parametrize("level", [7.0, -8.0, -1412.0], ids=["roof", "pit", "sea level"])
def test_the_search_finds_a_distant_level(level):
    heights = move(TEAM).heights + np.array([0.0, 0.0, -level if level < -100.0 else 0.0])
    log = fly(heights, np.array([0.0, 0.0, level]))
    ticks = replay(log, {}, "unknown")
    assert ticks[-1].estimates["r1"]["r3"].status is Status.TRACKED
    found = score(log, ticks)
    assert found["spatial_wrong_s"] == 0.0


@pytest.mark.long
def test_level_flight_leaves_the_side_of_a_distant_level_open():
    peer = replay(fly(HOVERING, np.array([0.0, 0.0, 7.0])), {}, "unknown")[-1].estimates["r1"]["r3"]
    assert peer.reason_code is ReasonCode.ABOVE_OR_BELOW
    assert abs(peer.z - 7.0) < 2 * peer.z_sigma


def test_level_flight_leaves_the_side_open_and_a_climb_settles_it():
    log = fly(late_climb())
    ticks = replay(log)
    level = next(tick for tick in ticks if tick.stamp >= CLIMB_AT_S - 1).estimates["r1"]["r2"]
    assert (level.status, level.reason_code) == (Status.TRACKED, ReasonCode.ABOVE_OR_BELOW)
    assert "a change of height would settle it" in level.reason
    assert max(abs(level.z - 2.5), abs(level.z + 2.5)) < 2 * level.z_sigma
    settled = ticks[-1].estimates["r1"]["r2"]
    assert settled.reason_code is ReasonCode.NONE
    assert settled.z == pytest.approx(2.5, abs=0.8)


@pytest.mark.long
def test_ground_robots_on_a_mezzanine_need_no_heights():
    log = fly(0.0 * HOVERING, np.array([0.0, 3.0, 0.0]), drones=0)
    assert not any(isinstance(m, Height) for m in log.measurements)
    ticks = replay(log)
    # The defaults find the level too, so only settings that rule it out give a baseline.
    level = replay(log, {"priors": {"height_offset": 0.0}})
    for each in (ticks, replay(log, {})):
        assert score(log, each[40:])["position_rmse_m"] < score(log, level[40:])["position_rmse_m"] / 2
    upper = ticks[-1].estimates["r1"]["r2"]
    assert np.hypot(upper.z, upper.z_sigma) == pytest.approx(3.0, abs=0.6)


@pytest.mark.long
def test_known_offsets_are_the_same_as_heights_from_one_level():
    devices = {f"r{k + 1}": {"height_offset": level} for k, level in enumerate(LEVELS.tolist())}
    log = climbing_team()
    raised = (
        replace(m, z=m.z + devices[m.robot]["height_offset"]) if isinstance(m, Height) else m for m in log.measurements
    )
    configured = replay(log, {**BELIEVED, "devices": devices})[20].estimates["r1"]
    expected = replay(replace(log, measurements=tuple(raised)), BELIEVED)[20].estimates["r1"]
    for name in ("r2", "r3"):
        assert configured[name].z == pytest.approx(expected[name].z)
        np.testing.assert_allclose(configured[name].pose, expected[name].pose, atol=1e-3)


@pytest.mark.long
def test_an_exempt_robot_gives_the_level_of_all_own_heights():
    log = climbing_team()
    exempt = {**OFFSETS, "devices": {"r1": {"height_offset_sigma": 0}}, "period": 1.0}
    *_, before, last = dgorl.localize(log, exempt, initial="known")
    assert [p.robots for p in last.estimates["r1"].calibration.parameters if p.name == "height_offset"] == [
        ("r2",),
        ("r3",),
    ]
    for robot in last.estimates:
        # The σ of the team's poses is near its limit, so a single update may have none.
        tick = last if last.estimates[robot].team_pose else before
        own = tick.estimates[robot].team_pose
        assert own.z == pytest.approx(np.interp(tick.stamp, *log.true_heights[robot].T), abs=4 * own.z_sigma)
        assert own.z_sigma < 0.4


@pytest.mark.long
def test_the_estimate_does_not_depend_on_the_times_of_earlier_updates():
    log = fly(late_climb())
    often, rarely = (replay(log, {**OFFSETS, "period": period})[-1].estimates["r1"] for period in (0.5, 8.0))
    assert often.stamp == rarely.stamp
    assert often.peers == rarely.peers


@pytest.mark.long
def test_smoothing_gives_the_heights_before_the_climb_that_has_settled_them():
    log = fly(late_climb())
    smoothed = dgorl.smooth(log, {**OFFSETS, "period": 1.0}, initial="known", egos=["r1"])
    assert score(log, smoothed)["z_rmse_m"] < 0.5 < score(log, smoothed.live)["z_rmse_m"]


@pytest.mark.long
def test_smoothing_keeps_both_sides_if_nothing_has_settled_them():
    log = fly(HOVERING)
    *_, last = dgorl.smooth(log, {**OFFSETS, "period": 1.0}, initial="known", egos=["r1"])
    assert last.estimates["r1"]["r2"].z_sigma > 1.5


@pytest.mark.long
@pytest.mark.parametrize("fit", [fit_recording, fit_estimated])
def test_calibration_writes_the_levels(fit):
    devices = settings(fit(climbing_team()))["devices"]
    found = np.array([devices[robot]["height_offset"] for robot in ("r1", "r2", "r3")])
    np.testing.assert_allclose(found, LEVELS, atol=0.05 if fit is fit_recording else 0.5)


@pytest.mark.long
def test_calibration_writes_no_levels_for_drones_on_one():
    devices = settings(fit_estimated(fly(levels=np.zeros(3)))).get("devices", {})
    assert not any("height_offset" in own for own in devices.values())


def spoil_heights(log, robot, error):
    """Return a log in which a function of the time is added to a robot's heights. NaN leaves a height out."""
    spoiled = []
    for m in log.measurements:
        if not (isinstance(m, Height) and m.robot == robot):
            spoiled.append(m)
        elif np.isfinite(error(m.stamp)):
            spoiled.append(replace(m, z=m.z + error(m.stamp)))
    return replace(log, measurements=tuple(spoiled))


@pytest.mark.long
@pytest.mark.parametrize(
    "error",
    [
        lambda t: 0.025 * t,
        lambda t: 4.0 * (t > 40.0),
        lambda t: np.nan if 37.0 < t < 40.0 else -2.0 * (t >= 40.0),
    ],
    ids=["drift", "reset", "gap"],
)
def test_a_faulty_height_stays_within_its_bounds(error):
    log = spoil_heights(climbing_team(), "r3", error)
    last = replay(log, {})[-1].estimates["r1"]["r3"]
    assert last.z == pytest.approx(true_rise(log, "r3"), abs=4 * last.z_sigma)
    assert last.z_sigma < 0.5


@pytest.mark.long
def test_a_drone_whose_odometry_pauses_keeps_its_offset_as_a_tag():
    log = climbing_team()
    kept = (m for m in log.measurements if not (m.robot == "r2" and getattr(m, "start", 0.0) > 60.0))
    ticks = [tick for tick in replay(replace(log, measurements=tuple(kept)), {}) if 60.0 < tick.stamp < 68.0]
    assert any(tick.estimates["r1"]["r2"].status is Status.POSITION for tick in ticks)
    assert score(log, ticks)["position_rmse_m"] < 0.5


@pytest.mark.long
def test_a_drone_gets_its_offset_when_it_reports_its_first_height():
    log = spoil_heights(climbing_team(), "r2", lambda t: np.nan if t < 2.0 else 0.0)
    last = replay(log, {})[-1].estimates["r1"]
    assert ("r2",) in [each.robots for each in last.calibration.parameters if each.name == "height_offset"]
    assert last["r2"].z == pytest.approx(true_rise(log, "r2"), abs=4 * last["r2"].z_sigma)


def test_the_doctor_finds_a_rangefinder_over_tables():
    log = climbing_team()
    over_tables = (
        replace(m, z=m.z - 0.75) if isinstance(m, Height) and m.robot == "r2" and m.stamp % 12 < 4 else m
        for m in log.measurements
    )
    tables = replace(log, measurements=tuple(over_tables))
    assert (find_jumping(log), find_jumping(tables)) == ([], ["r2"])


@pytest.mark.long
def test_odometry_that_restarts_gets_a_new_offset():
    log = climbing_team()

    def restart(m):
        if isinstance(m, Height) and m.robot == "r3" and m.stamp > 20.0:
            return replace(m, z=m.z - 2.0)
        return replace(m, epoch=1) if getattr(m, "start", 0.0) >= 20.0 and m.robot == "r3" else m

    last = replay(replace(log, measurements=in_order(map(restart, log.measurements))))[-1].estimates["r1"]["r3"]
    assert last.z == pytest.approx(true_rise(log, "r3"), abs=4 * last.z_sigma)
    assert last.z_sigma < 1.0


def test_a_peer_that_is_not_merged_has_the_prior_of_both_offsets():
    localizer = dgorl.Localizer("r1", Configuration(**OFFSETS))
    for robot in ("r1", "r2"):
        localizer.add(dgorl.Odometry(robot, 0.0, 1.0, 0.0, 0.0))
    localizer.add(Range("r1", "r2", 0.5, 4.0))
    peer = localizer.update(1.0)["r2"]
    assert (peer.z, peer.z_sigma) == (0.0, pytest.approx(1.5 * np.sqrt(2)))


@pytest.mark.parametrize("sigma", [-1.0, 150.0])
def test_an_impossible_sigma_is_named(sigma):
    with pytest.raises(ConfigurationError, match=f"`priors.height_offset` is {sigma:g}; give a standard deviation"):
        Configuration(priors={"height_offset": sigma})
    with pytest.raises(ConfigurationError, match=f"`devices.r1.height_offset_sigma` is {sigma:g};"):
        Configuration(devices={"r1": {"height_offset_sigma": sigma}})


def test_simulated_drones_count_their_heights_from_their_own_levels():
    plain = dgorl.simulate(replace(TEAM, steps=4))
    raised = dgorl.simulate(replace(TEAM, steps=4, take_off_levels=3.0))
    plain_z, raised_z = ([m.z for m in log.measurements if isinstance(m, Height)] for log in (plain, raised))
    assert raised_z == pytest.approx(plain_z)
    levels = [raised.true_heights[robot][0, 1] - plain.true_heights[robot][0, 1] for robot in plain.robots]
    assert 0.0 < min(levels) < max(levels) < 3.0


@pytest.mark.long
def test_noisy_altimeters_do_not_shrink_the_differences_in_height():
    coverages = []
    for seed in range(4):
        log = fly(seed=seed, range_sigma=0.05, altimeter_sigma=0.15)
        coverages.append(score(log, replay(log)[40:])["z_coverage_95"])
    assert np.mean(coverages) > 0.85


@pytest.mark.long
def test_known_levels_do_not_settle_a_wrong_side_in_level_flight():
    devices = {"r1": {"height_offset_sigma": 0.0}, "r3": {"height_offset": 1.0, "height_offset_sigma": 0.1}}
    coverages = []
    for seed in range(4):
        log = fly(HOVERING, seed=seed)
        coverages.append(score(log, replay(log, {**OFFSETS, "devices": devices}, "unknown"))["z_coverage_95"])
    assert np.mean(coverages) > 0.9


def test_the_doctor_finds_heights_that_point_down():
    log = climbing_team()
    down = (replace(m, z=-m.z) if isinstance(m, Height) and m.robot == "r2" else m for m in log.measurements)
    for each, count in ((log, 0), (replace(log, measurements=tuple(down)), 1)):
        findings = check_heights(each, each.settings(OFFSETS))
        assert sum("the heights of r2 fall" in finding.what for finding in findings) == count


def test_the_prior_of_the_offsets_reads_as_zero_but_only_a_supplied_zero_believes_the_heights():
    assert Configuration().priors.height_offset == 0.0
    assert offset_sigma(Configuration(), "r1", has_heights=True) == 1.5
    assert offset_sigma(Configuration(**BELIEVED), "r1", has_heights=True) == 0.0


def test_a_team_whose_only_drone_has_left_has_no_height_offsets():
    ticks = dgorl.localize(dgorl.simulate(replace(TEAM, drones=1, steps=44)), initial="known")
    *_, last = ticks
    (track,) = ticks.checkpoint.tracks
    (drone,) = (key for key in track.component.segments if last.estimates[key.robot].team_pose.z is not None)
    assert track.height_offsets_in(track.core.start()) is not None
    rest = track.without({drone})
    assert rest.height_offsets_in(rest.core.start()) is None
