"""Merges hypotheses that put a peer at the same pose into modes, and calibrates their published probabilities."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from math import atan2, hypot, pi, sqrt

import numpy as np

from dgorl import se2
from dgorl._core import rotate_covariance
from dgorl.estimate import PeerHypothesis
from dgorl.estimator.expansion.rivals.offsets import may_be_wide
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.propagation import Relative, first_order, with_second_order
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array

UNIFORM_ANGLE_VARIANCE = pi**2 / 3
"""The variance of a uniformly distributed angle in rad², which is the largest meaningful variance of a direction."""


ROUNDING = 1e-15
"""Eigenvalues below this fraction of a covariance's trace are treated as rounding error."""


def cover_antenna_delay(view: MeasurementView, radios: Sequence[str], mode: PeerHypothesis) -> PeerHypothesis:
    """Widen the distance of an unusually far candidate pose, if one of its ``radios`` was never confirmed.

    Its antenna delay may be unset, and only motion shows that. Any shorter distance then lies within 2 σ.
    """
    x, y, heading = mode.pose.tolist()
    distance = hypot(x, y)
    if distance <= STATISTICS.sensors.unusual_range_m or not may_be_wide(view):
        return mode
    if all(name in view.sensors.learned or name in view.given.beacons for name in radios):
        return mode
    assert mode.tangent_covariance is not None
    added = rotate_covariance(atan2(y, x), np.diag([(distance / 2) ** 2, 0.0, 0.0]))
    tangent = mode.tangent_covariance + rotate_covariance(-heading, added)
    return replace(mode, covariance=mode.covariance + added, tangent_covariance=tangent)


def limit_to_uniform_heading(seen: Relative) -> Relative:
    """Limit a peer's covariances to what completely unknown headings of both robots would cause.

    In the linearized model, a robot that has never moved can have a heading uncertainty of hundreds of radians. That
    spreads its peers over kilometers, although a range of 10 m confines them to a ring. A covariance P contains at most
    the variance 1 / (jᵀ P⁻¹ j) along a rotation j, and its excess over a uniform angle is removed. Any remaining excess
    in the heading is removed together with the position error that is correlated with it.
    """
    if not seen.tangent[2, 2] > UNIFORM_ANGLE_VARIANCE:
        return seen
    x, y, _ = seen.pose
    linear = first_order(seen.pose, seen.tangent)
    least = ROUNDING * float(np.trace(linear))
    for turn in np.array([[-y, x, 1.0], [0.0, 0.0, 1.0]]):  # A rotation of the ego, then one of the peer.
        values, vectors = np.linalg.eigh(linear)
        most = 1.0 / float(np.sum((turn @ vectors) ** 2 / np.maximum(values, least)))
        linear = linear - max(most - UNIFORM_ANGLE_VARIANCE, 0.0) * np.outer(turn, turn)
    turn = linear[2] / linear[2, 2]
    linear = linear - max(linear[2, 2] - UNIFORM_ANGLE_VARIANCE, 0.0) * np.outer(turn, turn)
    values, vectors = np.linalg.eigh(linear)  # The subtractions can leave slightly negative eigenvalues.
    linear = vectors * np.maximum(values, least) @ vectors.T
    return Relative(seen.pose, with_second_order(seen.pose, linear), rotate_covariance(-seen.pose[2], linear))


def find_modes(
    key: SegmentKey, possible: Sequence[tuple[float, Mapping[SegmentKey, Relative]]], *, is_tempered: bool = False
) -> tuple[PeerHypothesis, ...]:
    """Return the distinct candidate poses of the peer ``key`` with their published probabilities, most probable first.

    ``possible`` lists the hypotheses, most probable first. Each entry holds a probability and the poses of the peers
    relative to the observing robot. The tracker's odds are tempered already, which ``is_tempered`` says.
    """
    found: list[PeerHypothesis] = []
    for probability, relative in possible:
        if key not in relative:
            continue
        pose, covariance, tangent = relative[key]
        for k, mode in enumerate(found):
            # Compare with the tangent covariance. The published one is widened to cover the curve of the range ring, so
            # it would merge distinct poses on that ring.
            difference = se2.between(mode.pose, pose)
            known = mode.tangent_covariance
            if known is not None and difference @ np.linalg.solve(known, difference) <= SEARCH.same_optimum_sigmas**2:
                found[k] = replace(mode, probability=mode.probability + probability)
                break
        else:
            found.append(PeerHypothesis(probability, pose, covariance, tangent))
    shares = np.array([mode.probability for mode in found])
    published = (1 - OUTPUT.missed_mode_probability) * shares if is_tempered else published_probabilities(shares)
    found = [_published(mode, float(p)) for mode, p in zip(found, published, strict=True)]
    return tuple(sorted(found, key=lambda mode: -mode.probability))


def _published(mode: PeerHypothesis, probability: float) -> PeerHypothesis:
    if mode.tangent_covariance is None:
        return replace(mode, probability=probability)
    seen = limit_to_uniform_heading(Relative(mode.pose, mode.covariance, mode.tangent_covariance))
    return PeerHypothesis(probability, *seen)


def published_probabilities(probability: Array) -> Array:
    """Make the probabilities (K,) of a peer's candidate poses less extreme, because they are uncertain themselves.

    The results sum to less than 1. Log odds Δ with the standard deviation s have the expected probability sigmoid(Δ /
    √(1 + π s²/8)). See MacKay, Neural Computation 4, 1992, 720-736.
    """
    share = probability ** (1 / sqrt(1 + pi * OUTPUT.log_odds_sigma**2 / 8))
    return np.asarray((1 - OUTPUT.missed_mode_probability) * share / max(float(share.sum()), 1e-300))
