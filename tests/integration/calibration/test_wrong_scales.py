"""A run and a calibration name the robot whose odometry has a wrong scale."""

from dataclasses import replace

import pytest

import dgorl
from dgorl import Configuration, Odometry
from dgorl.cli.advice import list_advice
from dgorl.cli.session import _is_poor
from dgorl.estimate import LearnedParameter, TeamCalibration
from dgorl.tools.calibration.motion import fit_motion
from dgorl.tools.calibration.settings import settings
from dgorl.tools.evaluation.records import collect
from dgorl.tools.evaluation.sensors import as_rows, suggest_settings
from tests.support.teams import simulated


def with_scales(linear_scale=1.0, angular_scale=1.0, **options):
    """Return a log in which r2 needs these scales, in addition to the few percent of any wheels."""
    log = simulated(**{"steps": 120, "area": 12.0, "sensors": ("range",), "odometry_type": "differential"} | options)
    changed = (
        replace(m, v=m.v / linear_scale, omega=m.omega / angular_scale)
        if isinstance(m, Odometry) and m.robot == "r2"
        else m
        for m in log.measurements
    )
    return replace(log, measurements=tuple(changed))


def advised_devices(log):
    *_, last = dgorl.localize(log, {"period": 5.0}, initial="known", egos=["r1"])
    return suggest_settings(as_rows(last.estimates["r1"].calibration), log.settings()).get("devices", {})


@pytest.mark.parametrize("robot", ["r2", "2", "cart.a"])
@pytest.mark.parametrize(
    ("name", "value", "sigma", "expected"),
    [
        ("speed_scale", 1.29, 0.04, {"linear_scale": 1.3}),
        ("speed_scale", 0.6, 0.015, {"linear_scale": 0.6}),
        ("turn_scale", 1.51, 0.11, {"angular_scale": 1.5}),
        ("turn_scale", 1.3, 0.15, None),
        ("speed_scale", 1.13, 0.01, None),
    ],
)
def test_a_clearly_wrong_scale_gets_an_entry_instead_of_a_note_on_obstacles(
    tmp_path, robot, name, value, sigma, expected
):
    noise = LearnedParameter("range_noise", ("r1", robot), 1.6, 0.1, True)
    rows = as_rows(TeamCalibration(5.0, (LearnedParameter(name, (robot,), value, sigma, False),), (noise,)))
    summary = {"calibration": rows, "suggested_settings": suggest_settings(rows, Configuration())}
    (line,) = list_advice({**summary, "team": {"tracked_fraction": 0.3}})  # Only a poor run gets advice on noise.
    assert ("obstacles" in line) == (expected is None)
    if expected:
        (tmp_path / "scale.yaml").write_text(line.split("`")[1])
        assert Configuration.load(tmp_path / "scale.yaml").devices == {robot: expected}


@pytest.mark.long
def test_sound_teams_get_no_advice():
    assert not any(advised_devices(with_scales(seed=seed)) for seed in range(3))


@pytest.mark.long
@pytest.mark.parametrize("wrong_s", [0.0, 8.0])
def test_wrong_poses_of_a_single_pair_make_a_run_poor(wrong_s):
    log = simulated(sensors=("range", "bearing"))
    records = collect(dgorl.localize(log, initial="known"), log.truth)
    pair = next(iter(records.between_robots()))
    pair.truth[pair.t > pair.t[-1] - wrong_s, 0] += 20.0
    assert _is_poor(records, log.settings()) == bool(wrong_s)


@pytest.mark.long
@pytest.mark.parametrize("steps", [70, 120])
@pytest.mark.parametrize("scale", [0.5, 1.33, 2.2])
@pytest.mark.parametrize("name", ["linear_scale", "angular_scale"])
def test_ground_truth_gives_a_robot_its_own_scale_in_a_short_log(name, scale, steps):
    found = settings(fit_motion(with_scales(**{name: scale}, steps=steps)))["devices"]
    assert found.pop("r2")[name] == pytest.approx(scale, rel=0.15)
    assert all(each.get(name, 1.0) == pytest.approx(1.0, rel=0.15) for each in found.values())


def test_a_note_names_a_robot_with_too_little_ground_truth():
    log = with_scales()
    team, *_ = fit_motion(replace(log, truth={**log.truth, "r2": log.truth["r2"][log.truth["r2"][:, 0] < 12.0]}))
    assert any("r2" in note for note in team.notes)
