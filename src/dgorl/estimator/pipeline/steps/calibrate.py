"""The calibration of a checkpoint, with which factor graphs are built.

It is the tracker's. Before robots are merged, their hypotheses estimate what the search cannot do without: the
path-loss model, and noise that far exceeds the stated.
"""

from contextlib import suppress
from dataclasses import replace
from functools import reduce
from itertools import compress
from math import sqrt

import numpy as np

from dgorl.errors import Undetermined
from dgorl.estimator.expansion.hypotheses import Hypothesis
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.integrity.life_cycle.robots import State
from dgorl.estimator.optimization.calibration.likelihood import find_evidence
from dgorl.estimator.optimization.calibration.path_loss import initial_path_loss
from dgorl.estimator.optimization.calibration.priors import expected_covariance, find_provenance, typical_rssi_noise
from dgorl.estimator.optimization.calibration.scatter import measure_scatter
from dgorl.estimator.optimization.calibration.tuning import CALIBRATION
from dgorl.estimator.optimization.graph.component import Step, with_links
from dgorl.estimator.optimization.graph.stretches import without_redundant_rssi
from dgorl.estimator.optimization.graph.window import Window, assemble
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.sensors.models import Calibration, Learned, ParameterEvidence, prior_covariance, supplied_groups
from dgorl.estimator.sensors.noise import Noise
from dgorl.estimator.sensors.rssi import EXPONENT, LEAST_EXPONENT, REFERENCE_POWER
from dgorl.estimator.store.view import MeasurementView


def calibrate(checkpoint: Checkpoint, view: MeasurementView, *, searches: bool = True) -> Checkpoint:
    """Return a checkpoint with the calibration and noise of its tracks, and if it ``searches``, of its hypotheses."""
    configuration = view.given
    if len(view.tables["rssi"]) and not searches:
        may_have = configuration.radio.reciprocity is None or len(view.tables["range"]) > 0
        checkpoint = replace(checkpoint, has_shadowing=may_have and find_provenance(view, checkpoint.stamp)[1])
    if not configuration.calibration:
        return checkpoint
    tracks = [track for track in checkpoint.tracks if not all(key.beacon for key in track.component.segments)]
    tracks.sort(key=lambda track: -len(track.members))
    tracked = reduce(Calibration.completed_by, (track.calibration for track in tracks), Calibration())
    earlier = checkpoint.calibration
    if searches and len(view.tables["rssi"]) and REFERENCE_POWER not in tracked.parameters:
        evidence = _find_path_loss_evidence(checkpoint, view, has_track=bool(tracks))
        earlier = earlier if evidence is None else _estimate_path_loss(evidence, view, checkpoint.stamp)
    if tracks:
        shared = [each for each in earlier.parameters if not each.robots and each not in tracked.parameters]
        earlier = earlier.marginal(shared) if shared else Calibration()
    away = checkpoint.learned.keys() - {key.robot for key in checkpoint.tracked}
    for robot in sorted(away):
        tracked = tracked.completed_by(checkpoint.learned[robot].odometry_of(robot))
    checkpoint = replace(checkpoint, calibration=tracked.completed_by(earlier))
    if configuration.calibration is not True:
        return checkpoint
    noise = {kind: each for track in reversed(tracks) for kind, each in track.noise.items()}
    odometry = {robot: each for track in tracks for robot, each in track.odometry_noise.items()}
    odometry |= {robot: each for robot, each in checkpoint.odometry.items() if robot in away}
    searched = {**checkpoint.noise, **(_find_scatter(checkpoint, view) if searches else {})}
    learned = {kind: each for kind, each in noise.items() if each.samples >= CALIBRATION.min_scatter_differences}
    return replace(checkpoint, noise={**noise, **searched, **learned}, odometry=odometry)


def remember_calibration(checkpoint: Checkpoint) -> Checkpoint:
    """Return a checkpoint that remembers the calibration of its confirmed robots, and forgets that of faulty ones."""
    faulty = {key.robot for key in checkpoint.robots.valid_from}
    learned = {robot: each for robot, each in checkpoint.learned.items() if robot not in faulty}
    for track in checkpoint.tracks:
        confirmed = (
            key.robot for key in track.members if checkpoint.robots[key].state is State.CONFIRMED and not key.beacon
        )
        learned |= dict.fromkeys(confirmed, Learned(checkpoint.stamp, track.estimate))
    return replace(checkpoint, learned=learned)


def _find_path_loss_evidence(
    checkpoint: Checkpoint, view: MeasurementView, *, has_track: bool
) -> ParameterEvidence | None:
    """Return what surveyed beacons, or else the largest likely hypothesis, show about the path-loss model.

    Two robots may have converged to the mirror image of the truth, so they are not used. Neither are faulty robots.
    """
    configuration, radio, now = view.given, view.given.radio, checkpoint.stamp
    if not has_track and "path_loss" not in supplied_groups(configuration):
        sigma = sqrt(typical_rssi_noise(configuration)[1] + CALIBRATION.pair_offset_db**2)
        if found := initial_path_loss(view, (radio.rssi_at_1m_dbm, radio.path_loss_exponent), now, sigma):
            return found
    for each in sorted(checkpoint.hypothesis_sets, key=lambda each: -len(each.segments)):
        best, is_faulty = each.hypotheses[0], each.segments & checkpoint.robots.valid_from.keys() or each.unfit
        is_likely = best.probability >= SEARCH.calibration_probability and each.is_compact
        if is_likely and not is_faulty and len(best.component.sequences) >= CALIBRATION.min_members_for_odometry:
            window = without_redundant_rssi(_window(view, best, now))
            with suppress(Undetermined):
                found = find_evidence(best.applied_to(view), window, window.problem.initial, np.zeros(0, np.int64))
                if found and REFERENCE_POWER in found.parameters:
                    return found
    return None


def _estimate_path_loss(evidence: ParameterEvidence, view: MeasurementView, now: float) -> Calibration:
    """Return the posterior of the path-loss model, which moves by at most its prior σ at each checkpoint."""
    configuration, both = view.given, (REFERENCE_POWER, EXPONENT)
    prior = expected_covariance(evidence.parameters, configuration, find_provenance(view, now)[0])
    if configuration.calibration is not True:
        return Calibration(evidence.parameters, 0.0 * evidence.at, prior).marginal(both)
    mean, covariance = evidence.posterior(np.eye(len(prior)), np.zeros(len(prior)), prior)
    rows, sigma = list(map(evidence.parameters.index, both)), np.sqrt(prior_covariance(both, configuration).diagonal())
    values = np.clip(mean[rows], evidence.at[rows] - sigma, evidence.at[rows] + sigma)
    values[1] = max(values[1], LEAST_EXPONENT - configuration.radio.path_loss_exponent)
    covariance = covariance[np.ix_(rows, rows)] + np.outer(mean[rows] - values, mean[rows] - values)
    return Calibration(both, values, covariance, frozenset(compress(both, covariance.diagonal() < sigma**2 / 4)))


def _find_scatter(checkpoint: Checkpoint, view: MeasurementView) -> dict[str, Noise]:
    """Return the noise of hypotheses that do not fit. If all ranges are noisier than stated, none ever would."""
    noise: dict[str, Noise] = {}
    for each in checkpoint.hypothesis_sets:
        if each.unfit and len(each.segments) >= CALIBRATION.min_members_for_odometry:
            noise |= measure_scatter(_window(view, each.hypotheses[0], checkpoint.stamp), view.sensors)
    return noise


def _window(view: MeasurementView, hypothesis: Hypothesis, now: float) -> Window:
    """Return the factor graph of a hypothesis up to ``now`` seconds, with its poses as the initial guess."""
    view, component = hypothesis.applied_to(view), hypothesis.component
    return assemble(view, with_links(Step.at(view, now), component), component.start, now, None)
