"""Starts a track from the optimized factor graph of a newly merged component.

The track receives the joint Gaussian of the newest poses and the calibration, and the state of each link.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import reduce

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.calibration.priors import Provenance, find_provenance
from dgorl.estimator.graph.component import Component
from dgorl.estimator.graph.window import load_into_core
from dgorl.estimator.sensors.models import PARAMETERS, Calibration, ParameterEvidence
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.tracking.model import TURN_SCALE, TrackerModel, build_model, graph_rows, parts_of
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.se2 import Array


def hand_over(
    store: MeasurementStore,
    component: Component,
    stamp: float,
    before: Sequence[Track],
    *,
    judged_at: float | None = None,
    variance_factor: float = TRACKING.handover_variance_factor,
) -> Track:
    """Return the track of a component that was optimized with the measurements up to ``stamp`` seconds.

    The tracks ``before`` pass on what they know about the calibration of its robots. ``store`` leaves out the blocked
    ranges. The measurements up to ``judged_at`` seconds, by default ``stamp``, show whether the team is calibrated.
    """
    assert component.covariance is not None
    configuration, keys, robots = store.given, component.segments, {key.robot for key in component.segments}
    related = [each for each in before if any(robots.intersection(p.robots) for p in each.estimate.parameters)]
    related.sort(key=lambda track: -len(track.estimate.parameters))
    provenance, has_shadowing, shows_turns = judge_sensors(store, stamp if judged_at is None else judged_at)
    earlier = reduce(Calibration.completed_by, (each.estimate for each in related), Calibration())
    # An estimate that is handed over already includes the whole prior.
    noise, tests_skid = store.sensors.estimated_noise, shows_turns and TURN_SCALE not in earlier.parameters
    model = build_model(
        configuration,
        keys,
        provenance,
        noise,
        has_shadowing=has_shadowing,
        tests_skid=tests_skid,
        is_alone=len(component.sequences) == 1,
    )
    known = earlier.marginal([parameter for parameter in earlier.parameters if parameter in model.priors])

    poses = np.array([component.sequences[key].poses[-1] for key in keys])
    covariance, cross = variance_factor * component.covariance, np.zeros((poses.size, len(known.parameters)))
    if component.evidence is not None:
        learns = configuration.calibration is True
        known, step, added, cross = _join(model, known, component.evidence, learns / variance_factor)
        poses, covariance = se2.compose(poses, se2.exp(step.reshape(-1, 3))), covariance + added
    core = _core.Tracker(
        model.core,
        load_into_core(store, component),
        [model.role_of(key, configuration) for key in keys],
        [model.index[parameter] for parameter in known.parameters],
        np.append(poses, known.values),
        np.block([[covariance, cross], [cross.T, known.covariance]]),
        stamp - TRACKING.handover_labels_s,
        stamp,
    )
    first = min(component.sequences[key].first for key in keys)
    left_out = store.sensors.left_out.since(component.start).among([store.core_of(key).number for key in keys])
    return Track(stamp, model, core, component.sequences, first, component.priors, left_out)


def judge_sensors(store: MeasurementStore, now: float) -> tuple[Provenance, bool, bool]:
    """Return the result of ``find_provenance``, and whether any measurement is precise enough to show a turn scale."""
    precise = (store.tables[kind].between(store.horizon(now), now, ends=False).sigma for kind in ("range", "bearing"))
    return *find_provenance(store, now), any(map(len, precise))


def _join(
    model: TrackerModel, known: Calibration, evidence: ParameterEvidence, weight: float
) -> tuple[Calibration, Array, Array, Array]:
    """Combine what is ``known`` about the calibration with the graph's ``evidence``, which counts by ``weight``.

    Returns the calibration, the step (3n,) of the newest poses, the covariance (3n, 3n) that it adds to them, and their
    covariance with it.
    """
    moved = evidence.moved
    # Rounding errors must not decide which parameters get a state.
    has_effect = np.maximum(evidence.information.diagonal(), np.abs(moved).max(axis=0)) > 1e-9
    used = [part for each, flag in zip(evidence.parameters, has_effect, strict=True) if flag for part in parts_of(each)]
    known = model.extend(known, used)
    size = len(known.parameters)
    # The offset of a pair also has a part of its own, which is not handed over. Its link estimates it anew.
    own = np.array([PARAMETERS[each.name].own * (len(each.robots) > 1) for each in evidence.parameters])
    rows = np.hstack([graph_rows(evidence.parameters, known.parameters), np.diag(own)[:, own > 0]])
    prior, mean = np.eye(rows.shape[1]), np.append(known.values, np.zeros(rows.shape[1] - size))
    prior[:size, :size] = known.covariance
    mean, covariance = evidence.posterior(rows, mean, prior, weight)
    cross = moved @ rows @ covariance
    joined = Calibration(known.parameters, mean[:size], covariance[:size, :size])
    return joined, moved @ (rows @ mean - evidence.at), cross @ (moved @ rows).T, cross[:, :size]
