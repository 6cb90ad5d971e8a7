"""The calibration of a checkpoint, with which factor graphs are built.

It is the tracker's. Before robots are merged, their hypotheses estimate what the search cannot do without: the
parameters that all hypotheses share, such as the lag and the path-loss model, and noise that far exceeds the stated.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from functools import reduce
from math import log, sqrt

import numpy as np

from dgorl.estimator.calibration.parameters import Provenance, estimate_parameters
from dgorl.estimator.calibration.path_loss import initial_path_loss
from dgorl.estimator.calibration.provenance import find_provenance
from dgorl.estimator.calibration.scatter import measure_scatter
from dgorl.estimator.calibration.shadowing import estimate_shadowing, rssi_noise
from dgorl.estimator.calibration.tuning import CALIBRATION
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.expansion.hypotheses import Hypothesis
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Step, with_links
from dgorl.estimator.graph.window import Window, assemble
from dgorl.estimator.sensors.models import Calibration, ParameterEvidence, supplied_groups
from dgorl.estimator.sensors.noise import Noise, OdometryNoise
from dgorl.estimator.sensors.rssi import REFERENCE_POWER
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.tracking.track import Track


def calibrate(checkpoint: Checkpoint, store: MeasurementStore, *, searches: bool = True) -> Checkpoint:
    """Return a checkpoint with the calibration and noise of its tracks, and if it ``searches``, of its hypotheses."""
    configuration = store.given
    if not configuration.calibration:
        return checkpoint
    tracks = [track for track in checkpoint.tracks if not all(key.beacon for key in track.component.segments)]
    tracks.sort(key=lambda track: -len(track.members))
    tracked = reduce(Calibration.completed_by, (track.calibration for track in tracks), Calibration())
    earlier = checkpoint.calibration
    if searches and (not tracks or (len(store.tables["rssi"]) and REFERENCE_POWER not in tracked.parameters)):
        earlier = _estimate_in_search(checkpoint, store, has_track=bool(tracks)) or earlier
    if tracks:
        earlier = earlier.marginal([parameter for parameter in earlier.parameters if not parameter.robots])
    checkpoint = replace(checkpoint, calibration=tracked.completed_by(earlier))
    if configuration.calibration is not True:
        return checkpoint
    noise = {kind: each for track in reversed(tracks) for kind, each in track.noise.items()}
    odometry = {robot: each for track in tracks for robot, each in _odometry_noise(track)}
    if searches:
        checkpoint = _with_noise_of_search(checkpoint, store)
    learned = {kind: each for kind, each in noise.items() if each.samples >= CALIBRATION.min_scatter_differences}
    return replace(checkpoint, noise={**noise, **checkpoint.noise, **learned}, odometry=odometry)


def _odometry_noise(track: Track) -> Iterator[tuple[str, OdometryNoise]]:
    shares, levels = map(np.array, zip(*track.core.start().levels(), strict=True))
    variance = float(np.max(shares @ (levels - levels[0]) ** 2)) + 1 / 12  # The levels are whole numbers.
    noise = OdometryNoise(2.0 ** int(levels[0, 0]), 2.0 ** int(levels[0, 1]), log(2.0) * sqrt(variance))
    return ((key.robot, noise) for key in track.component.segments if not key.beacon)


def _estimate_in_search(checkpoint: Checkpoint, store: MeasurementStore, *, has_track: bool) -> Calibration | None:
    """Return the calibration that the likely hypotheses show, or None if they show none.

    Two robots may have converged to the mirror image of the truth, so they are not used. Neither are faulty robots.
    """
    configuration, provenance = store.given, find_provenance(store, checkpoint.stamp)[0]
    evidence: list[ParameterEvidence | None] = []
    if not has_track and "path_loss" not in supplied_groups(configuration) and len(store.tables["rssi"]):
        radio = configuration.radio
        sigma = sqrt(rssi_noise(configuration, checkpoint.shadowing).shadowing + CALIBRATION.pair_offset_db**2)
        evidence = [initial_path_loss(store, (radio.rssi_at_1m_dbm, radio.path_loss_exponent), checkpoint.stamp, sigma)]
    if not any(evidence) and (provenance is Provenance.UNKNOWN or not store.is_path_loss_known):
        unreliable = checkpoint.health.valid_from.keys()
        sets = (each for each in checkpoint.hypothesis_sets if not (each.segments & unreliable or each.misfits.unfit))
        evidence = [
            best.recent.evidence
            for best in (each.hypotheses[0] for each in sets)
            if best.probability >= SEARCH.calibration_probability
            and len(best.recent.sequences) >= CALIBRATION.min_members_for_odometry
        ]
    known = [each for each in evidence if each is not None]
    return estimate_parameters(known, configuration, provenance) if known else None


def _with_noise_of_search(checkpoint: Checkpoint, store: MeasurementStore) -> Checkpoint:
    """Return a checkpoint with the noise that the residuals of the best hypotheses show.

    If all ranges are noisier than stated, no robot would otherwise ever be located.
    """
    noise, shadowing, now = dict(checkpoint.noise), checkpoint.shadowing, checkpoint.stamp
    sets = checkpoint.hypothesis_sets
    for each in sets:
        if each.misfits.unfit and len(each.segments) >= CALIBRATION.min_members_for_odometry:
            noise |= measure_scatter(_window(store, each.hypotheses[0], now), store.sensors)
    if sets and find_provenance(store, now)[1]:
        shadowing = estimate_shadowing((_window(store, each.hypotheses[0], now) for each in sets), now, shadowing)
        if shadowing is not None:
            (fading, slow), stated = rssi_noise(store.given, shadowing), store.given.radio.sigma_db**2
            noise["rssi"] = Noise(fading / stated, slow, stated, shadowing.freedom)
    return replace(checkpoint, noise=noise, shadowing=shadowing)


def _window(store: MeasurementStore, hypothesis: Hypothesis, g: float) -> Window:
    """Return the factor graph of a hypothesis up to ``g`` seconds, with its poses as the initial guess."""
    store, component = hypothesis.applied_to(store), hypothesis.component
    step = Step(store, {segment.key: segment for segment in store.segments}, g)
    return assemble(store, with_links(step, component), component.start, g, None)
