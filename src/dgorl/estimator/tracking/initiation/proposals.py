"""Initiates a track from proposed poses. It widens their covariance, tests them, and logs the reason for a refusal.

Poses from the search, fixes, a saved state and every other source go through it. Their covariance is widened by what
their source has ignored. Refusals are logged at the level ``DEBUG``.
"""

import logging
from collections.abc import Collection, Iterator, Sequence, Set
from contextlib import contextmanager
from dataclasses import dataclass, replace
from enum import Enum, auto
from itertools import combinations
from typing import NamedTuple

import numpy as np

from dgorl.errors import Undetermined
from dgorl.estimator.events import EventKind, report
from dgorl.estimator.expansion.agreement import find_other_positions
from dgorl.estimator.optimization.graph.component import Component, DeadReckonedPose
from dgorl.estimator.optimization.graph.marginalization import prior_from_covariance
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.initiation.replay import (
    find_continued,
    spread_by_calibration,
    start_by_replay,
    with_replayed_heights,
)
from dgorl.estimator.tracking.start import start_track
from dgorl.estimator.tracking.track import Track
from dgorl.se2 import Array

_LOG = logging.getLogger("dgorl.estimator")


class Origin(Enum):
    """Where proposed poses come from. Pickled events hold these texts, so they cannot change."""

    SEARCH = "the search"
    MAP = "the search on the site map"
    LINKS = "known or measured poses"
    FIXES = "fixes"
    OPERATOR = "an operator"
    SAVED_STATE = "the saved state"
    SURVEY = "the survey of the beacons"


class Admission(Enum):
    """How proposed poses enter a track. Pickled events fix this name, and other code uses ``Initiation``."""

    ADMITTED = INITIATED = auto()
    FUSED = auto()
    """They agree with the track, and only correct it."""
    REPLACES = auto()
    """They contradict the track, or its pose is in doubt."""
    GIVES_HEADING = auto()
    """They replace a heading that the track does not know, and only correct its position."""
    DISPUTED = auto()
    """They are held back, because the pose of the track is validated."""
    DISMISSED = auto()
    """Their dispute has ended without them."""


Initiation = Admission


class Refusal(Enum):
    """Why proposed poses are refused. Pickled events hold these texts, so they cannot change."""

    UNDETERMINED = "the measurements leave a pose undetermined"
    STRAYED = "the handover to the tracker ends far from them"
    TOO_UNCERTAIN = "they are too uncertain"
    SHORT_PATH = "the path is too short to be checked on the site map"  # Only pickled events of 0.11.0 have it.
    UNLIKELY_ON_MAP = "the particles on the site map lie elsewhere"


class Accuracy(NamedTuple):
    """The σ of a proposed position, and the largest that is accepted."""

    sigma_m: float
    limit_m: float


@dataclass(frozen=True)
class Proposal:
    """The newest poses of a ``component`` at ``stamp`` seconds. It continues the largest of the tracks ``before``."""

    origin: Origin
    component: Component
    stamp: float
    before: Sequence[Track] = ()
    optimistic: Array | None = None
    """The part of the component's covariance that ignores a correlation. A replay computes its own covariance."""
    has_other_sensors: bool = False
    """Whether the poses were estimated with other settings of the sensors."""
    dead_reckoned: Sequence[DeadReckonedPose] = ()
    sources: Sequence[tuple[SegmentKey, bool]] = ()
    """The members whose fixes give the world frame, each with whether these have a heading."""
    with_own_fix: Sequence[SegmentKey] = ()
    """The members whose world poses come from their own fixes just now."""
    is_unverified: bool = False
    """Whether these poses are unverified until the ranges agree."""
    judged_at: float | None = None
    """The measurements up to this time in seconds show which sensors the team has. The default is ``stamp``."""
    accuracies: Sequence[Accuracy] = ()
    """Those that the poses ``with_own_fix`` must reach."""


def initiate_track(view: MeasurementView, proposal: Proposal) -> Track | Refusal:
    """Return the track that has the proposed poses, or the reason against it. The parts then stay apart."""
    component = proposal.component
    for each in proposal.accuracies:
        if each.sigma_m > each.limit_m:
            return refuse(
                proposal.origin, proposal.with_own_fix, proposal.stamp, Refusal.TOO_UNCERTAIN, **each._asdict()
            )
    try:
        if proposal.origin is not Origin.SEARCH:
            track = _start(view, proposal).with_sources(proposal.sources)
            by_operator = proposal.origin is Origin.OPERATOR
            _report_initiation(proposal)
            return track.with_pose_origins(
                proposal.with_own_fix, by_operator=by_operator, are_unverified=proposal.is_unverified
            )
        track, new = start_by_replay(view, component, proposal.stamp, proposal.before, proposal.dead_reckoned)
        if track.model.has_height_offsets:
            component = with_replayed_heights(view, component, track)
    except Undetermined:
        return refuse(proposal.origin, component.segments, proposal.stamp, Refusal.UNDETERMINED)
    if strays := _find_strays(track, component, new):
        shift_m, limit_m = max(strays)
        return refuse(proposal.origin, new, proposal.stamp, Refusal.STRAYED, shift_m=shift_m, limit_m=limit_m)
    _report_initiation(proposal)
    return track


def _report_initiation(proposal: Proposal) -> None:
    component = proposal.component
    members = set(component.members)
    if proposal.origin is Origin.MAP:  # The particles have found one robot, and say nothing about the others.
        members -= {key for track in proposal.before for key in track.component.segments}
    report(EventKind.INITIATION, members, proposal.origin, Initiation.INITIATED, sigma_m=_largest_sigma(component))


def _largest_sigma(component: Component) -> float:
    """Return the largest σ of any coordinate of the proposed positions, in meters."""
    variances = np.zeros(3) if component.covariance is None else component.covariance.diagonal()
    return float(np.sqrt(variances.reshape(-1, 3)[:, :2].max(initial=0.0)))


def find_driven(view: MeasurementView, track: Track, now: float) -> set[SegmentKey]:
    """Return the robots of a track that are back from a restart by ``now`` seconds, but whose pose cannot have lasted.

    The others stay in it, and the ranges must agree with them.
    """
    if not view.absences:
        return set()
    return {key for key in track.component.segments if view.has_driven_unseen(key, track.stamp, now)}


def refuse(origin: Origin, keys: Collection[SegmentKey], stamp: float, refusal: Refusal, **numbers: float) -> Refusal:
    """Report why the poses of some segments are refused at ``stamp`` seconds, and return that reason."""
    report(EventKind.INITIATION, keys, origin, refusal, **numbers)
    names = ", ".join(sorted(key.robot for key in keys))
    _LOG.debug("At %.1f s, the poses of %s from %s are refused: %s.", stamp, names, origin.value, refusal.value)
    return refusal


@contextmanager
def refusing_undetermined(origin: Origin, keys: Collection[SegmentKey], stamp: float) -> Iterator[None]:
    """Refuse the poses of some segments if their preparation fails numerically. The parts then stay apart."""
    try:
        yield
    except Undetermined, np.linalg.LinAlgError:
        refuse(origin, keys, stamp, Refusal.UNDETERMINED)


def _start(view: MeasurementView, proposal: Proposal) -> Track:
    """Return the track of poses that need no replay, because they depend little on the calibration."""
    component = replace(proposal.component, covariance=_widen(proposal))
    if proposal.origin in (Origin.SAVED_STATE, Origin.SURVEY):
        component = _with_own_prior(component, proposal.stamp)
    earlier = find_continued(component, proposal.before)
    if earlier is not None:
        earlier = earlier.without(earlier.paths.keys() - component.sequences.keys())
    judged_at = proposal.stamp if proposal.judged_at is None else proposal.judged_at
    return start_track(view, component, proposal.stamp, earlier, judged_at)


def _widen(proposal: Proposal) -> Array:
    covariance = proposal.component.covariance
    assert covariance is not None
    if proposal.optimistic is not None:
        covariance = covariance + (STATISTICS.optimism_factor - 1.0) * proposal.optimistic
    if proposal.has_other_sensors:
        covariance = covariance + spread_by_calibration([not key.beacon for key in proposal.component.segments])
    return covariance


def _with_own_prior(component: Component, stamp: float) -> Component:
    """Return a component without any past, whose sliding window begins with its present poses."""
    assert component.covariance is not None
    poses = np.concatenate([component.sequences[key].poses for key in component.members])
    covariance = np.pad(component.covariance, (0, 3 * component.has_world))
    prior = prior_from_covariance(round(stamp * KEYFRAMES_PER_SECOND), component.members, poses, covariance)
    return replace(component, priors=(prior,))


def _find_strays(track: Track, component: Component, new: Set[SegmentKey]) -> list[tuple[float, float]]:
    """Return the shifts in meters, with their limits, by which a replay has left the search's poses of ``new`` members.

    Both have used the same measurements. These then allow a curved set of poses, of which each has found only a part.
    """
    pairs = (pair for pair in combinations(component.segments, 2) if not new.isdisjoint(pair))
    return [each for pair in pairs for each in find_other_positions(component, track.component, pair)]
