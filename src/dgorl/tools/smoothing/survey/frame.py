"""Chooses the frame of a survey, and compares the survey with the positions and heights that the user has stated.

Without fixes, two or three entries set the frame but hardly the scale. The σ of each anchor grows with their
disagreement, and a warning names two entries whose distance differs from the survey.
"""

from enum import StrEnum, auto
from itertools import combinations
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.se2 import Array
from dgorl.tools.smoothing.graph import align
from dgorl.tools.smoothing.survey.model import State
from dgorl.tools.smoothing.survey.recording import Mask, Points, Recording, as_points, as_rows
from dgorl.tools.smoothing.survey.tuning import SURVEY
from dgorl.tools.smoothing.survey.uncertainty import split_covariance

_MOST_PAIRS = 500
"""This bounds the search for the entries that agree with each other."""


class Frame(StrEnum):
    """What defines the frame of a survey."""

    FIXES = auto()
    ENTRIES = auto()
    """The positions under `beacons`."""
    FIRST_POSE = auto()
    FIRST_ANCHORS = auto()
    """The first anchor is the origin, and the second lies along the x axis."""


class Contradictions(NamedTuple):
    """Whether the survey contradicts the stated position, and the stated height, of each anchor (A,)."""

    positions: Mask
    heights: Mask


def has_handedness(recording: Recording, state: State) -> bool:
    """Return whether fixes or the turns of some odometry tell a survey from its mirror image."""
    return bool(recording.fixes) or bool(recording.steps[state.is_located].any())


def choose_frame(recording: Recording, state: State, covariances: Array, *, is_mirrored: bool) -> Frame:
    """Move a survey into its frame, and return which that is.

    Of two mirror images that nothing tells apart, it takes the one in which the anchor that is farthest from the line
    through the first two lies to the left, or to the right if it ``is_mirrored``.
    """
    if recording.fixes:
        return Frame.FIXES
    is_stated = np.isfinite(recording.stated_positions) & state.is_placed
    may_flip = not has_handedness(recording, state)
    if may_flip and (triangle := find_triangle(recording, state)) and is_left(state.positions[triangle]) == is_mirrored:
        _move(recording, state, np.zeros(3), flips=True)
    if is_stated.sum() >= 2:
        may_flip &= not are_collinear(recording.stated_positions[is_stated])
        found, stated = state.positions[is_stated], recording.stated_positions[is_stated]
        limits = _find_limits(np.linalg.eigvalsh(covariances[is_stated, :2, :2])[:, -1])
        fits = [
            (*_align_robustly(found.conj() if flips else found, stated, limits), flips) for flips in {False, may_flip}
        ]
        _, motion, flips = min(fits, key=lambda fit: fit[0])
        _move(recording, state, motion, flips=flips)
        return Frame.ENTRIES
    robots = [track for track in recording.tracks if track.segment is not None and state.is_located[track.poses[0]]]
    if robots:
        origin = state.poses[min(robots, key=lambda track: (track.first, track.radio)).poses[0]].copy()
    else:
        first, second = np.resize(state.positions[state.is_placed], 2)
        origin = np.array([first.real, first.imag, np.angle(second - first)])
    _move(recording, state, se2.inverse(origin), flips=False)
    if is_stated.any():
        shift = (recording.stated_positions - state.positions)[is_stated][0]
        _move(recording, state, np.array([shift.real, shift.imag, 0.0]), flips=False)
    return Frame.FIRST_POSE if robots else Frame.FIRST_ANCHORS


def find_triangle(recording: Recording, state: State) -> list[int]:
    """Return two anchors, stated ones if possible, and the one that is farthest from their line, if there are three."""
    placed = np.flatnonzero(state.is_placed)
    if len(placed) < 3:
        return []
    first, second = placed[np.argsort(np.isnan(recording.stated_positions[placed]), kind="stable")[:2]].tolist()
    points = state.positions - state.positions[first]
    return [first, second, int(placed[np.abs((points[placed] * points[second].conj()).imag).argmax()])]


def is_left(triangle: Points) -> bool:
    """Return whether the third of three points lies to the left of the line from the first to the second."""
    return bool(((triangle[2] - triangle[0]) * (triangle[1] - triangle[0]).conj()).imag > 0.0)


def are_collinear(points: Points) -> bool:
    """Return whether some points lie so close to one line that they cannot tell two mirror images apart."""
    if len(points) < 3:
        return True
    centered = points - points.mean()
    across = (centered * np.exp(-0.5j * np.angle(np.mean(centered**2)))).imag
    return bool(np.ptp(across) < SURVEY.rival_distance_m)


def are_mirrored(found: Points, stated: Points, limit: float) -> bool:
    """Return whether more entries lie within ``limit`` of the mirror image of some anchors than of the anchors.

    Any three entries on one line fit both images, so one of those that fit must miss its anchor by twice the limit.
    """
    limits = np.full(len(found), limit)
    direct, mirrored = (
        np.abs(as_points(se2.transform(_align_robustly(image, stated, limits)[1], as_rows(image))) - stated)
        for image in (found, found.conj())
    )
    fits = mirrored < limit
    return bool(fits.sum() > max(int(np.sum(direct < limit)), 2) and direct[fits].max() > 2.0 * limit)


def adopt_heights(recording: Recording, state: State, covariances: Array) -> Mask:
    """Turn the stated heights into priors, and return which of them (A,) the survey contradicts instead."""
    heights, limits = state.layout.coordinates[:, 2], _find_limits(covariances[:, 2, 2])
    raised = state.is_placed & (np.abs(state.heights - recording.stated_heights) > limits)
    state.sigma[heights[np.isfinite(recording.stated_heights) & ~raised]] = SURVEY.tape_m
    state.mean[heights[raised]] = state.heights[raised]
    return np.asarray(raised)


def adopt_positions(recording: Recording, state: State, joint: Array) -> Mask:
    """Turn the stated positions into priors, and return which of them (A,) the survey contradicts instead.

    Planned positions are rougher than measured ones, so their σ is the scatter that the survey cannot explain. Without
    fixes, one wrong entry could stretch the whole layout, so each σ also covers the error that its entry would then
    have. Only enough entries can clear each other of that suspicion, so a few fix the frame but hardly the scale.
    ``joint`` (A, 3, A, 3) is the covariance of the survey.
    """
    covariances = split_covariance(joint)
    is_stated = state.is_placed & np.isfinite(recording.stated_positions)
    shifts = np.nan_to_num(as_rows(state.positions - recording.stated_positions))
    planar = covariances[:, :2, :2] + SURVEY.tape_m**2 * np.eye(2)
    squares = np.einsum("ai,aij,aj->a", shifts, np.linalg.inv(planar), shifts)
    is_far = np.hypot(*shifts.T) > SURVEY.least_contradiction_m
    moved = is_stated & is_far & (squares > SURVEY.contradiction_sigmas**2)
    if (agrees := is_stated & ~moved).any():
        nearest = np.nanmin(np.abs(state.positions[is_stated, None] - recording.stated_positions), axis=1)
        variances = covariances[:, :2, :2].diagonal(axis1=1, axis2=2).mean(axis=1)
        # Rough entries that agree by chance would look exact, so the contradicted ones count too, unless swapped.
        of_all = np.median(nearest**2 / 2 - variances[is_stated])
        unexplained = max(np.mean(shifts[agrees] ** 2) - np.mean(variances[agrees]), of_all)
        indices = state.layout.coordinates[agrees, :2]
        state.mean[indices] = as_rows(recording.stated_positions[agrees])
        state.sigma[indices] = np.sqrt(max(unexplained, SURVEY.tape_m**2))
        if not recording.fixes and agrees.sum() >= 2:
            own = joint[np.ix_(agrees, [0, 1], agrees, [0, 1])].reshape(indices.size, indices.size)
            scatter = np.diag(state.sigma[indices].ravel() ** 2)
            errors, chances = _estimate_blunders(state.positions[agrees], shifts[agrees], own + scatter)
            if agrees.sum() >= SURVEY.least_checked_entries:
                errors *= np.sqrt(chances)
            state.sigma[indices] = np.hypot(state.sigma[indices], errors[:, None])
    return np.asarray(moved)


def _estimate_blunders(found: Points, shifts: Array, covariance: Array) -> tuple[Array, Array]:
    """Return each entry's error (E,) in meters if it is the only wrong one, and the probability (E,) of that.

    The ``shifts`` (E, 2) from the entries to the ``found`` anchors have this ``covariance`` (2E, 2E) if all entries are
    right. A rigid motion explains them at no cost, so two entries that disagree share the suspicion equally.
    """
    count, ones = len(found), np.ones_like(found)
    motions = as_rows(np.array([ones, 1j * ones, 1j * (found - found.mean())])).reshape(3, -1)
    information = np.linalg.inv(covariance + SURVEY.free_m**2 * motions.T @ motions)
    pulls = (information @ shifts.ravel()).reshape(count, 2)
    own = information.reshape(count, 2, count, 2)[np.arange(count), :, np.arange(count)]
    posteriors = own + np.eye(2) / SURVEY.blunder_m**2
    errors = np.linalg.solve(posteriors, pulls[..., None])[..., 0]
    evidence = 0.5 * (np.sum(pulls * errors, axis=1) - np.linalg.slogdet(SURVEY.blunder_m**2 * posteriors)[1])
    log_odds = evidence + np.log(SURVEY.blunder_share / (1.0 - SURVEY.blunder_share))
    probabilities = np.exp(log_odds - np.logaddexp.reduce(np.append(log_odds, 0.0)))
    return np.hypot(*errors.T), probabilities


def _find_limits(variances: Array) -> Array:
    """Return the largest differences from an entry that estimates with these variances allow."""
    sigmas = np.sqrt(variances + SURVEY.tape_m**2)
    return np.asarray(np.maximum(SURVEY.contradiction_sigmas * sigmas, SURVEY.least_contradiction_m))


def _align_robustly(found: Points, stated: Points, limits: Array) -> tuple[float, Array]:
    """Return the cost and the motion (3,) that brings the most anchors to within ``limits`` of their entries."""
    moving, fixed = (np.pad(as_rows(points), ((0, 0), (0, 1))) for points in (found, stated))

    def find_misses(motion: Array) -> Array:
        return np.asarray(np.abs(as_points(se2.compose(motion, moving)) - stated) / limits)

    pairs = list(map(list, combinations(range(len(found)), 2)))
    motions = [align(fixed, moving, 0.0)]
    chosen = pairs[:: len(pairs) // _MOST_PAIRS + 1]
    agreeing = (find_misses(align(fixed[pair], moving[pair], 0.0)) < 1.0 for pair in chosen)
    motions += (
        align(fixed[agrees], moving[agrees], 0.0) for agrees in agreeing if agrees.sum() >= max(2, len(found) / 2)
    )
    costs = [float(np.sum(np.minimum(find_misses(motion), 1.0) ** 2)) for motion in motions]
    return min(costs), motions[int(np.argmin(costs))]


def _move(recording: Recording, state: State, T_new_old: Array, *, flips: bool) -> None:
    """Express a survey in another frame, after mirroring it across the x axis if it ``flips``."""
    sign, moving = np.array([1.0, -1.0, -1.0]) if flips else np.ones(3), recording.track_of >= 0
    state.poses[moving] = se2.compose(T_new_old, sign * state.poses[moving])
    state.poses[recording.is_tag, 2] = 0.0
    positions = as_points(se2.transform(T_new_old, sign[:2] * as_rows(state.positions)))
    state.place(state.is_placed.copy(), positions[state.is_placed])
