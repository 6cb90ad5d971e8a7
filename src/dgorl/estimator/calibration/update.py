"""The calibration of a checkpoint, with which factor graphs are built.

It is the tracker's. Before robots are merged, their hypotheses estimate what the search cannot do without: the
path-loss model, and noise that far exceeds the stated.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from functools import reduce
from itertools import compress
from math import sqrt

import numpy as np

from dgorl.errors import Undetermined
from dgorl.estimator.calibration.likelihood import find_evidence
from dgorl.estimator.calibration.path_loss import initial_path_loss
from dgorl.estimator.calibration.priors import expected_covariance, find_provenance, typical_rssi_noise
from dgorl.estimator.calibration.scatter import measure_scatter
from dgorl.estimator.calibration.tuning import CALIBRATION
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.expansion.hypotheses import Hypothesis
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Step, with_links
from dgorl.estimator.graph.stretches import without_redundant_rssi
from dgorl.estimator.graph.window import Window, assemble
from dgorl.estimator.sensors.models import Calibration, ParameterEvidence, prior_covariance, supplied_groups
from dgorl.estimator.sensors.noise import Noise
from dgorl.estimator.sensors.rssi import EXPONENT, LEAST_EXPONENT, REFERENCE_POWER
from dgorl.estimator.store.store import MeasurementStore


def calibrate(checkpoint: Checkpoint, store: MeasurementStore, *, searches: bool = True) -> Checkpoint:
    """Return a checkpoint with the calibration and noise of its tracks, and if it ``searches``, of its hypotheses."""
    configuration = store.given
    if len(store.tables["rssi"]) and not searches:
        may_have = configuration.radio.reciprocity is None or len(store.tables["range"]) > 0
        checkpoint = replace(checkpoint, has_shadowing=may_have and find_provenance(store, checkpoint.stamp)[1])
    if not configuration.calibration:
        return checkpoint
    tracks = [track for track in checkpoint.tracks if not all(key.beacon for key in track.component.segments)]
    tracks.sort(key=lambda track: -len(track.members))
    tracked = reduce(Calibration.completed_by, (track.calibration for track in tracks), Calibration())
    earlier = checkpoint.calibration
    if searches and len(store.tables["rssi"]) and REFERENCE_POWER not in tracked.parameters:
        evidence = _find_path_loss_evidence(checkpoint, store, has_track=bool(tracks))
        earlier = earlier if evidence is None else _estimate_path_loss(evidence, store, checkpoint.stamp)
    if tracks:
        shared = [each for each in earlier.parameters if not each.robots and each not in tracked.parameters]
        earlier = earlier.marginal(shared) if shared else Calibration()
    checkpoint = replace(checkpoint, calibration=tracked.completed_by(earlier))
    if configuration.calibration is not True:
        return checkpoint
    noise = {kind: each for track in reversed(tracks) for kind, each in track.noise.items()}
    odometry = {robot: each for track in tracks for robot, each in track.odometry_noise.items()}
    searched = {**checkpoint.noise, **(_find_scatter(checkpoint, store) if searches else {})}
    learned = {kind: each for kind, each in noise.items() if each.samples >= CALIBRATION.min_scatter_differences}
    return replace(checkpoint, noise={**noise, **searched, **learned}, odometry=odometry)


def _find_path_loss_evidence(
    checkpoint: Checkpoint, store: MeasurementStore, *, has_track: bool
) -> ParameterEvidence | None:
    """Return what surveyed beacons, or else the largest likely hypothesis, show about the path-loss model.

    Two robots may have converged to the mirror image of the truth, so they are not used. Neither are faulty robots.
    """
    configuration, radio, now = store.given, store.given.radio, checkpoint.stamp
    if not has_track and "path_loss" not in supplied_groups(configuration):
        sigma = sqrt(typical_rssi_noise(configuration)[1] + CALIBRATION.pair_offset_db**2)
        if found := initial_path_loss(store, (radio.rssi_at_1m_dbm, radio.path_loss_exponent), now, sigma):
            return found
    for each in sorted(checkpoint.hypothesis_sets, key=lambda each: -len(each.segments)):
        best, is_faulty = each.hypotheses[0], each.segments & checkpoint.health.valid_from.keys() or each.misfits.unfit
        is_likely = best.probability >= SEARCH.calibration_probability and each.is_compact
        if is_likely and not is_faulty and len(best.component.sequences) >= CALIBRATION.min_members_for_odometry:
            window = without_redundant_rssi(_window(store, best, now))
            with suppress(Undetermined):
                found = find_evidence(best.applied_to(store), window, window.problem.initial, np.zeros(0, np.int64))
            if found and REFERENCE_POWER in found.parameters:
                return found
    return None


def _estimate_path_loss(evidence: ParameterEvidence, store: MeasurementStore, now: float) -> Calibration:
    """Return the posterior of the path-loss model, which moves by at most its prior σ at each checkpoint."""
    configuration, both = store.given, (REFERENCE_POWER, EXPONENT)
    prior = expected_covariance(evidence.parameters, configuration, find_provenance(store, now)[0])
    if configuration.calibration is not True:
        return Calibration(evidence.parameters, 0.0 * evidence.at, prior).marginal(both)
    mean, covariance = evidence.posterior(np.eye(len(prior)), np.zeros(len(prior)), prior)
    rows, sigma = list(map(evidence.parameters.index, both)), np.sqrt(prior_covariance(both, configuration).diagonal())
    values = np.clip(mean[rows], evidence.at[rows] - sigma, evidence.at[rows] + sigma)
    values[1] = max(values[1], LEAST_EXPONENT - configuration.radio.path_loss_exponent)
    covariance = covariance[np.ix_(rows, rows)] + np.outer(mean[rows] - values, mean[rows] - values)
    return Calibration(both, values, covariance, frozenset(compress(both, covariance.diagonal() < sigma**2 / 4)))


def _find_scatter(checkpoint: Checkpoint, store: MeasurementStore) -> dict[str, Noise]:
    """Return the noise of hypotheses that do not fit. If all ranges are noisier than stated, none ever would."""
    noise: dict[str, Noise] = {}
    for each in checkpoint.hypothesis_sets:
        if each.misfits.unfit and len(each.segments) >= CALIBRATION.min_members_for_odometry:
            noise |= measure_scatter(_window(store, each.hypotheses[0], checkpoint.stamp), store.sensors)
    return noise


def _window(store: MeasurementStore, hypothesis: Hypothesis, g: float) -> Window:
    """Return the factor graph of a hypothesis up to ``g`` seconds, with its poses as the initial guess."""
    store, component = hypothesis.applied_to(store), hypothesis.component
    return assemble(store, with_links(Step(store, store.segments_by_key(), g), component), component.start, g, None)
