"""The calibration step of a checkpoint, which updates sensor parameters and noise."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from copy import copy
from dataclasses import replace
from math import sqrt

from dgorl.configuration import Configuration
from dgorl.errors import Undetermined
from dgorl.estimator.calibration.noise import NO_EVIDENCE, estimate_noise, shared_level
from dgorl.estimator.calibration.odometry_types import fit_odometry_types
from dgorl.estimator.calibration.parameters import Provenance, estimate_parameters
from dgorl.estimator.calibration.path_loss import initial_path_loss
from dgorl.estimator.calibration.provenance import find_provenance
from dgorl.estimator.calibration.screening import is_significant, largest_mean, summarize_evidence
from dgorl.estimator.calibration.shadowing import estimate_shadowing, rssi_noise
from dgorl.estimator.calibration.tuning import CALIBRATION
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Component, Step, with_links
from dgorl.estimator.graph.stretches import with_stretches, without_blocked
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.graph.window import Window, assemble
from dgorl.estimator.sensors.models import (
    ParameterEvidence,
    hold_odometry_parameters,
    supplied_groups,
)
from dgorl.estimator.store.store import MeasurementStore


def calibrate(checkpoint: Checkpoint, components: Sequence[Component], store: MeasurementStore) -> Checkpoint:
    """Return a checkpoint with updated sensor parameters and noise levels. ``components`` includes single robots."""
    configuration = store.given
    provenance, has_shadowing = find_provenance(store, checkpoint.stamp)
    if configuration.calibration is True:
        checkpoint = _with_noise_of_misfits(checkpoint, store)
        checkpoint = _with_shadowing(checkpoint, store) if has_shadowing else checkpoint
    initial = _initial_path_loss(checkpoint, store) if configuration.calibration else None
    # A hypothesis has its own scales and offsets, but shares such parameters as the lag and the path-loss model.
    with_hypotheses = provenance is Provenance.UNKNOWN or not store.is_path_loss_known
    evidence = _evidence(checkpoint, with_hypotheses) if initial is None else [initial]
    if not evidence:
        return checkpoint
    if not is_significant(
        summarize_evidence(evidence, checkpoint.calibration, checkpoint.stamp), checkpoint.solved_evidence
    ):
        return checkpoint
    robots = {key.robot for component in components for key in component.segments if not key.beacon}
    calibration = estimate_parameters(
        evidence,
        without_overruled_types(configuration, checkpoint),
        robots if len(robots) <= GRAPH.max_joint_segments else (),
        provenance,
    )
    # After a large step, the evidence is linearized elsewhere, and the step itself may have been limited.
    step = calibration.values - checkpoint.calibration.values_of(calibration.parameters)
    has_converged = largest_mean(calibration.parameters, step**2 / calibration.covariance.diagonal()) <= 1.0
    solved = summarize_evidence(evidence, calibration, checkpoint.stamp) if has_converged else None
    return replace(checkpoint, calibration=calibration, solved_evidence=solved)


def without_overruled_types(configuration: Configuration, checkpoint: Checkpoint) -> Configuration:
    """Return the configuration without the odometry types that promise too much, which would narrow the priors."""
    overruled = [robot for robot, fit in checkpoint.odometry.items() if fit.is_overruled]
    fitted = copy(configuration)  # ``replace`` would validate all settings again.
    vars(fitted)["odometry"] = {**configuration.odometry, **dict.fromkeys(overruled)}
    return fitted


def _initial_path_loss(checkpoint: Checkpoint, store: MeasurementStore) -> ParameterEvidence | None:
    """Return a first estimate of the path-loss model, from the RSSI to beacons at known positions.

    The result is None if the user supplied the model, if a robot is already localized, or if there is no such RSSI.
    """
    merged = any(not key.beacon for component in checkpoint.components for key in component.segments)
    if merged or "path_loss" in supplied_groups(store.given) or not len(store.tables["rssi"]):
        return None
    radio = store.given.radio
    sigma = sqrt(rssi_noise(store.given, checkpoint.shadowing).shadowing + CALIBRATION.pair_offset_db**2)
    return initial_path_loss(store, (radio.rssi_at_1m_dbm, radio.path_loss_exponent), checkpoint.stamp, sigma)


def _evidence(checkpoint: Checkpoint, with_hypotheses: bool) -> list[ParameterEvidence]:
    """Collect the likelihoods of the calibration parameters from all components.

    ``with_hypotheses`` adds the likely pose hypotheses of robots that are not localized yet. Teams with RSSI need them,
    because they cannot be localized before their path-loss model is known. A group of only two robots may have
    converged to the mirror image of the truth, so it calibrates only the scales of its odometry. Faulty and
    relocalizing robots are not used at all.
    """
    unreliable = checkpoint.health.valid_from.keys()
    sets = checkpoint.hypothesis_sets if with_hypotheses else ()
    best = [
        each.hypotheses[0]
        for each in sets
        if each.hypotheses and not (each.segments & unreliable or each.misfits.unfit)
    ]
    sources = [
        h.recent
        for h in best
        if h.probability >= SEARCH.calibration_probability
        and len(h.recent.sequences) >= CALIBRATION.min_members_for_odometry
    ]
    covered = {key for component in sources if component.evidence is not None for key in component.segments}
    sources += [component for component in checkpoint.components if not covered & set(component.segments)]
    evidence = [(c.evidence, len(c.sequences)) for c in sources if c.evidence is not None]
    return [
        each if members >= CALIBRATION.min_members_for_odometry else hold_odometry_parameters(each)
        for each, members in evidence
        if members > 1
    ]


def _with_noise_of_misfits(checkpoint: Checkpoint, store: MeasurementStore) -> Checkpoint:
    """Return a checkpoint whose noise levels are raised if robots are not merged because their residuals are large.

    If all sensors are noisier than stated, no robot would otherwise ever be located. Only the level that most pairs
    share is used, so that a faulty radio is not mistaken for a noisy one.
    """
    noise, odometry, now = dict(checkpoint.noise), dict(checkpoint.odometry), checkpoint.stamp
    merged = {key for component in checkpoint.components for key in component.segments if not key.beacon}
    for each in checkpoint.hypothesis_sets:
        if not each.misfits.unfit or each.segments & merged:
            continue
        window = with_stretches(
            store,
            _window(each.hypotheses[0].applied_to(store), each.hypotheses[0].component, now),
            is_calibrated=each.hypotheses[0].calibration is not None,
        )
        poses = window.problem.initial
        window = without_blocked(window, poses)
        with suppress(Undetermined):  # residuals mean nothing while a pose is undetermined
            for robot, fit in fit_odometry_types(store, window, poses, now, odometry).items():
                x, y, heading = map(max, fit.factors, store.sensors.odometry_noise(robot))
                odometry[robot] = fit._replace(factors=(x, y, heading))
            if len(each.segments) < CALIBRATION.min_members_for_odometry:
                continue
            levels = estimate_noise(store.configuration, window, poses, now, noise)
            for source, level in levels.items():
                shared = shared_level(other.variance for name, other in levels.items() if name[0] == source[0])
                variance = max(min(shared, CALIBRATION.max_misfit_inflation * max(level.least, 1.0)), 1.0)
                # The hypothesis may be wrong, so its residuals must not outlast it.
                noise[source] = level._replace(variance=variance, squares=0.0, freedom=0.0)
    return replace(checkpoint, noise=noise, odometry=odometry)


def _with_shadowing(checkpoint: Checkpoint, store: MeasurementStore) -> Checkpoint:
    """Return a checkpoint with updated estimates of RSSI shadowing and noise.

    The residuals come from the optimized poses, or from the best hypothesis for robots that are not localized yet.
    """
    sets = checkpoint.hypothesis_sets
    found = [(each.hypotheses[0].applied_to(store), each.hypotheses[0].component) for each in sets]
    found += [(store, c) for c in checkpoint.components if not any(each.segments >= set(c.segments) for each in sets)]
    windows = [_window(*each, checkpoint.stamp) for each in found]
    shadowing = estimate_shadowing(windows, checkpoint.stamp, checkpoint.shadowing)
    noise = {source: level for source, level in checkpoint.noise.items() if source[0] != "rssi"}
    if shadowing is not None:
        variance = sum(rssi_noise(store.given, shadowing)) / store.given.radio.sigma_db**2
        noise["rssi",] = NO_EVIDENCE._replace(freedom=shadowing.freedom, variance=variance)
    return replace(checkpoint, noise=noise, shadowing=shadowing)


def _window(store: MeasurementStore, component: Component, g: float) -> Window:
    """Return the factor graph of a component up to ``g`` seconds, with their poses as the initial guess."""
    step = Step(store, {segment.key: segment for segment in store.segments}, g)
    return assemble(store, with_links(step, component), component.start, g, None)
