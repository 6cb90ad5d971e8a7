"""The estimate of a tag, which is a radio that is located without odometry."""

from __future__ import annotations

from math import inf

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration
from dgorl.estimate import PeerEstimate, PeerHypothesis, ReasonCode, Status
from dgorl.estimator.graph.propagation import Relative, TagState
from dgorl.estimator.output.dead_reckoning import Twist
from dgorl.estimator.output.modes import UNIFORM_ANGLE_VARIANCE
from dgorl.estimator.output.prediction import relative_velocity
from dgorl.estimator.output.reasons import Reason, because
from dgorl.estimator.output.status import classify
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.store import MeasurementStore

_ANY_HEADING = np.diag([0.0, 0.0, UNIFORM_ANGLE_VARIANCE])
_POSITION = np.array([1.0, 1.0, 0.0])
_POSITIONS = np.outer(_POSITION, _POSITION)


def estimate_tag(
    tag: TagState, relative: list[Relative], ego: str, twist: Twist, configuration: Configuration, now: float
) -> tuple[PeerEstimate, Reason]:
    """Return the estimate of a tag that has been found, without its texts, and the reason for its status.

    ``relative`` holds the tag's modes relative to the robot ``ego``, whose velocity is ``twist``.
    """
    whole, *modes = map(_without_heading, relative)
    # A tag has no heading that could be its least certain part.
    status, reason = classify(ego, whole.pose, whole.covariance, configuration, whole.covariance * _POSITIONS)
    hypotheses: tuple[PeerHypothesis, ...] = ()
    index, probability = 0, 1.0
    if tag.is_contradicted:
        status, reason = Status.UNOBSERVABLE, because(ReasonCode.PREDICTION_CONTRADICTED, robot=tag.name)
    elif status is not Status.UNOBSERVABLE:
        status, reason = Status.POSITION, because(ReasonCode.TAG, robot=tag.name)
        if not tag.is_confirmed:
            status, reason = Status.AMBIGUOUS, Reason(ReasonCode.UNCONFIRMED)
            probability = 1.0 - OUTPUT.missed_mode_probability
            hypotheses = (PeerHypothesis(probability, *whole),)
    elif tag.observers == 1:
        reason = because(ReasonCode.ONE_ANTENNA, robot=tag.name)
    elif modes and tag.observers:
        shares = [(1.0 - OUTPUT.missed_mode_probability) * share for share, _, _ in tag.modes[1:]]
        hypotheses = tuple(PeerHypothesis(share, *mode) for share, mode in zip(shares, modes, strict=True))
        status, reason = Status.AMBIGUOUS, because(ReasonCode.FLIP_AMBIGUITY, robot=tag.name)
        index, probability, whole = 1, shares[0], modes[0]
    velocity = relative_velocity(relative[index].pose, twist, (*tag.modes[index][1:], 0.0)) * _POSITION
    peer = PeerEstimate(
        whole.pose,
        whole.covariance,
        status,
        probability,
        now - tag.measured,
        hypotheses=hypotheses,
        tangent_covariance=whole.tangent,
        velocity=velocity,
        reason_code=reason.code,
        measurement_age=now - tag.measured,
    )
    return peer, reason


def explain_unfound_tag(store: MeasurementStore, name: str, now: float) -> tuple[Status, Reason, float]:
    """Return the status of a declared tag that has no position, its reason, and the age of its last range."""
    rows = store.tables["range"].core.tuples(now - store.configuration.status.age, now)
    ends = [
        (stamp, b, of_b) if a == name else (stamp, a, of_a)
        for stamp, a, b, _, _, of_a, of_b, *_ in rows
        if name in (a, b)
    ]
    if not ends:
        return Status.ISOLATED, because(ReasonCode.NOT_MEASURED, robot=name), inf
    newest = ends[-1][0]
    antennas = {(robot, antenna) for stamp, robot, antenna in ends if stamp >= newest - OUTPUT.missing_odometry_s}
    if now - newest > OUTPUT.missing_odometry_s:
        return Status.ISOLATED, because(ReasonCode.NOT_MEASURED, robot=name), now - newest
    code = ReasonCode.ONE_ANTENNA if len(antennas) == 1 else ReasonCode.OBSERVERS_NOT_LOCATED
    return Status.AMBIGUOUS, because(code, robot=name), now - newest


def _without_heading(seen: Relative) -> Relative:
    """Return a pose with a heading of zero and the variance of a uniform angle."""
    rotation = se2.adjoint(seen.pose * (1.0 - _POSITION))
    tangent = rotation @ seen.tangent @ rotation.T
    return Relative(
        seen.pose * _POSITION, seen.covariance * _POSITIONS + _ANY_HEADING, tangent * _POSITIONS + _ANY_HEADING
    )
