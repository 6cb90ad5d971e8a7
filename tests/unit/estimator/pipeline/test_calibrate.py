"""What a checkpoint takes over from the calibration of its tracks, of absent robots and of the search."""

from dataclasses import replace
from unittest.mock import Mock

import numpy as np
import pytest

from dgorl import Configuration
from dgorl.errors import Undetermined
from dgorl.estimator.integrity.life_cycle.robots import Record, Robots, State
from dgorl.estimator.pipeline.steps import calibrate as module
from dgorl.estimator.pipeline.steps.calibrate import calibrate
from dgorl.estimator.sensors.models import Calibration, Learned, Parameter, ParameterEvidence, prior_covariance
from dgorl.estimator.sensors.noise import Noise, OdometryNoise
from dgorl.estimator.sensors.rssi import EXPONENT, REFERENCE_POWER
from dgorl.estimator.store.segments import SegmentKey
from tests.support.checkpoints import hypotheses_about, tracked_team

PATH_LOSS = (REFERENCE_POWER, EXPONENT)
SIGMAS = np.sqrt(prior_covariance(PATH_LOSS, Configuration()).diagonal())


def evidence_of(values, sigmas, parameters=PATH_LOSS):
    """Return the evidence of a direct measurement of some parameters."""
    information = np.diag(1 / np.square(sigmas))
    return ParameterEvidence(parameters, np.zeros(len(values)), information, -information @ values)


def test_the_tracks_keep_the_shared_parameters_of_the_search_but_not_those_of_its_robots():
    checkpoint, view, _ = tracked_team()
    own = Parameter("speed_scale", ("r9",))
    earlier = Calibration((EXPONENT, own), np.array([0.3, 0.1]), 0.01 * np.eye(2))
    found = calibrate(replace(checkpoint, calibration=earlier), view).calibration
    assert found.values_of([EXPONENT]) == pytest.approx([0.3])
    assert own not in found.parameters


def test_only_a_robot_that_is_away_keeps_its_remembered_odometry_noise():
    checkpoint, view, _ = tracked_team()
    remembered = OdometryNoise(heading=7.0, position=7.0, spread=0.1)
    learned = dict.fromkeys(("r1", "r9"), Learned(5.0, Calibration()))
    found = calibrate(replace(checkpoint, learned=learned, odometry=dict.fromkeys(learned, remembered)), view).odometry
    assert found["r9"] == remembered
    assert found.get("r1") != remembered


@pytest.mark.parametrize(("unfit", "members", "counts"), [(1, 3, True), (0, 3, False), (1, 2, False)])
def test_the_noise_is_measured_in_hypotheses_of_three_robots_that_do_not_fit(unfit, members, counts, monkeypatch):
    checkpoint, view, keys = tracked_team()
    monkeypatch.setattr(module, "measure_scatter", lambda *_: {"range": Noise(4.0, 0.0, 1.0, 100)})
    hypotheses = hypotheses_about(checkpoint.tracks[0].without_world(), keys[:members], unfit=frozenset(keys[:unfit]))
    searched = replace(checkpoint, tracks=(), noise={}, hypothesis_sets=(hypotheses,))
    assert ("range" in calibrate(searched, view).noise) == counts


@pytest.mark.parametrize(
    ("members", "faulty", "parameters", "counts"),
    [
        (3, "r9", PATH_LOSS, True),
        (2, "r9", PATH_LOSS, False),
        (3, "r1", PATH_LOSS, False),
        (3, "r9", (Parameter("speed_scale", ("r1",)), Parameter("speed_scale", ("r2",))), False),
    ],
)
def test_the_path_loss_needs_the_rssi_of_three_sound_robots(members, faulty, parameters, counts, monkeypatch):
    checkpoint, view, keys = tracked_team()
    evidence = evidence_of(np.zeros(2), np.ones(2), parameters)
    monkeypatch.setattr(module, "find_evidence", lambda *_: evidence)
    hypotheses = hypotheses_about(checkpoint.tracks[0].without_world(), keys[:members], is_compact=True)
    robots = Robots({SegmentKey(faulty, 0, 0.0): Record(State.RELOCALIZING, 5.0)})
    searched = replace(checkpoint, hypothesis_sets=(hypotheses,), robots=robots)
    assert module._find_path_loss_evidence(searched, view, has_track=True) is (evidence if counts else None)


def test_a_hypothesis_that_leaves_a_pose_undetermined_shows_no_path_loss(monkeypatch):
    checkpoint, view, keys = tracked_team()
    monkeypatch.setattr(module, "find_evidence", Mock(side_effect=Undetermined("a pose is free")))
    hypotheses = hypotheses_about(checkpoint.tracks[0].without_world(), keys[:3], is_compact=True)
    searched = replace(checkpoint, hypothesis_sets=(hypotheses,))
    assert module._find_path_loss_evidence(searched, view, has_track=True) is None


def test_precise_evidence_gives_the_path_loss_and_releases_it():
    found = module._estimate_path_loss(evidence_of(0.5 * SIGMAS, 0.01 * SIGMAS), tracked_team()[1], 10.0)
    assert found.values_of(PATH_LOSS) == pytest.approx(0.5 * SIGMAS, rel=0.01)
    assert np.sqrt(found.covariance_of(PATH_LOSS).diagonal()) == pytest.approx(0.01 * SIGMAS, rel=0.01)
    assert found.released == set(PATH_LOSS)


@pytest.mark.parametrize(("rest", "is_released"), [(0.48, True), (0.52, False)])
def test_the_path_loss_moves_by_one_sigma_and_the_rest_of_the_way_stays_uncertain(rest, is_released):
    found = module._estimate_path_loss(evidence_of((1 + rest) * SIGMAS, 1e-3 * SIGMAS), tracked_team()[1], 10.0)
    assert found.values_of(PATH_LOSS) == pytest.approx(SIGMAS)
    assert np.sqrt(found.covariance_of(PATH_LOSS).diagonal()) == pytest.approx(rest * SIGMAS, rel=0.01)
    assert found.released == (set(PATH_LOSS) if is_released else set())
