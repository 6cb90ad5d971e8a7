"""The estimate of a tag, which is a radio that is located without odometry."""

from collections import defaultdict
from collections.abc import Set
from math import inf

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration
from dgorl.estimate import PeerEstimate, PeerHypothesis, ReasonCode, Status
from dgorl.estimator.optimization.graph.propagation import Relative, TagState
from dgorl.estimator.output.dead_reckoning import Twist
from dgorl.estimator.output.modes import UNIFORM_ANGLE_VARIANCE
from dgorl.estimator.output.prediction import relative_velocity
from dgorl.estimator.output.reasons import Reason, because
from dgorl.estimator.output.status import classify
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.odometry import top_speed
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.store.view import MeasurementView

_ANY_HEADING = np.diag([0.0, 0.0, UNIFORM_ANGLE_VARIANCE])
_POSITION = np.array([1.0, 1.0, 0.0])
_POSITIONS = np.outer(_POSITION, _POSITION)
_WITH_OWN_ADVICE = (
    ReasonCode.TAG,
    ReasonCode.NO_RANGES,
    ReasonCode.INTERNAL_ERROR,
    ReasonCode.TAG_TOO_FAST,
    ReasonCode.ANCHOR_MISMATCH,
)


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
    index = 0
    probability = 1.0
    if tag.is_too_fast and configuration.odometry.get(tag.name) == "none":
        speed = top_speed(configuration, tag.name)
        status = Status.UNOBSERVABLE
        reason = because(ReasonCode.TAG_TOO_FAST, robot=tag.name, speed=speed)
    elif tag.has_anchor_misfit:
        status = Status.UNOBSERVABLE
        reason = because(ReasonCode.ANCHOR_MISMATCH, robot=tag.name)
    elif tag.is_contradicted:
        status = Status.UNOBSERVABLE
        reason = because(ReasonCode.PREDICTION_CONTRADICTED, robot=tag.name)
    elif status is not Status.UNOBSERVABLE:
        status = Status.POSITION
        reason = because(ReasonCode.TAG, robot=tag.name)
        if not tag.is_confirmed:
            status = Status.AMBIGUOUS
            reason = Reason(ReasonCode.UNCONFIRMED)
            probability = 1.0 - OUTPUT.missed_mode_probability
            hypotheses = (PeerHypothesis(probability, *whole),)
    elif tag.observers == 1:
        reason = because(ReasonCode.ONE_ANTENNA, robot=tag.name)
    elif modes and tag.observers:
        shares = [(1.0 - OUTPUT.missed_mode_probability) * share for share, _, _ in tag.modes[1:]]
        hypotheses = tuple(PeerHypothesis(share, *mode) for share, mode in zip(shares, modes, strict=True))
        code = ReasonCode.FLIP_AMBIGUITY if tag.can_flip else ReasonCode.SEVERAL_HYPOTHESES
        status = Status.AMBIGUOUS
        reason = because(code, robot=tag.name)
        index = 1
        probability = shares[0]
        whole = modes[0]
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


def advise_on_tag(reason: Reason) -> str:
    """Return the advice to the user on how to get a declared tag located."""
    return reason.remedy or ("" if reason.code is ReasonCode.TAG else "come closer, or add antennas or robots")


def advise_among_anchors(name: str, reason: Reason) -> str:
    """Return the advice for a tag in the world frame, where no robot could drive or add antennas."""
    if reason.code in _WITH_OWN_ADVICE:
        return reason.remedy
    measure = f"let three anchors that are not on one line measure {name} at a rate of at least 0.5 Hz each"
    return f"{measure}; if they do, check their entries under `beacons`"


def explain_unfound_tags(
    view: MeasurementView, names: Set[str], ego: str, now: float
) -> dict[str, tuple[Status, Reason, float]]:
    """Return for declared tags without a position the status, its reason, and the age of the last measurement."""
    tags = view.configuration.tags
    newest = dict[str, float]()
    sensors = defaultdict[str, set[tuple[str, str, int]]](set)
    for kind, table in view.tables.items() if names else ():
        for stamp, a, b, _, _, of_a, of_b, _ in table.core.tuples(now - view.configuration.status.age, now):
            name, observer, antenna = (b, a, of_a) if b in tags else (a, b, of_b)
            if name in names and observer not in tags and (kind != "bearing" or observer == a):
                newest[name] = max(newest.get(name, -inf), stamp)
                if now - stamp <= STORE.missing_odometry_s:
                    sensors[name].add((kind, observer, antenna))
    found = {}
    for name in names:
        used = [(kind, observer) for kind, observer, _ in sensors[name] if kind != "rssi"]
        if not sensors[name]:
            code = ReasonCode.NOT_MEASURED
        elif all(kind != "range" for kind, _ in used):
            code = ReasonCode.NO_RANGES
        elif len(used) == 1:
            code = ReasonCode.ONE_ANTENNA
        else:
            is_own = all(observer == ego for _, observer in used)
            code = ReasonCode.TOO_FEW_MEASUREMENTS if is_own else ReasonCode.OBSERVERS_NOT_LOCATED
        status = Status.AMBIGUOUS if sensors[name] else Status.ISOLATED
        found[name] = status, because(code, robot=name), now - newest.get(name, -inf)
    return found


def _without_heading(seen: Relative) -> Relative:
    """Return a pose with a heading of zero and the variance of a uniform angle."""
    rotation = se2.adjoint(seen.pose * (1.0 - _POSITION))
    tangent = rotation @ seen.tangent @ rotation.T
    return Relative(
        seen.pose * _POSITION, seen.covariance * _POSITIONS + _ANY_HEADING, tangent * _POSITIONS + _ANY_HEADING
    )
