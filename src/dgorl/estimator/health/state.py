"""The health state machine of the robots. It receives the evidence of all fault tests.

    HEALTHY ──misfit──▶ SUSPECTED ──second checkpoint: discontinuity──▶ RELOCALIZING ──merged again──▶ HEALTHY
                            └──second checkpoint: faulty from the start──▶ EXCLUDED ──fits again──▶ RELOCALIZING

A suspected robot whose next checkpoint fits is healthy again. Measurements that the link model has discarded are no
evidence, so an NLOS burst never makes a robot suspected.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto

from dgorl.estimator.graph.component import Component
from dgorl.estimator.health.detection import Suspect
from dgorl.estimator.health.leave_one_out import FaultHypothesis
from dgorl.estimator.store.segments import SegmentKey


class HealthState(Enum):
    """Whether a robot's trajectory segment is healthy, suspected of a fault, excluded or being relocalized."""

    HEALTHY = auto()
    """Its measurements fit those of the team."""
    SUSPECTED = auto()
    """It does not fit at this checkpoint. It is reported as inconsistent, and the others are estimated without it."""
    EXCLUDED = auto()
    """Its measurements are persistently wrong. It is located relative to its peers, but never influences them."""
    RELOCALIZING = auto()
    """It was removed from its component, and only its measurements after the fault are used to find it again."""


@dataclass(frozen=True)
class Health:
    """The results of the fault tests that run every 5 s, from which each robot's health state follows.

    All times are in seconds.
    """

    suspects: Mapping[SegmentKey, Suspect] = field(default_factory=dict)
    """The members of merged components that failed a consistency test."""
    fault_hypotheses: tuple[FaultHypothesis, ...] = ()
    """The results of the leave-one-out test, for the groups of robots that do not fit together."""
    without_suspect: Mapping[SegmentKey, Component] = field(default_factory=dict)
    """For each suspected robot, the estimate of its component with that robot left out."""
    excluded: Mapping[SegmentKey, float] = field(default_factory=dict)
    """For each excluded robot, the time at which it last failed to fit."""
    valid_from: Mapping[SegmentKey, float] = field(default_factory=dict)
    """For each robot that a fault removed from its component, the time from which its data is used to relocalize it."""

    def state(self, key: SegmentKey) -> HealthState:
        """Return whether a trajectory segment is healthy, suspected of a fault, excluded or being relocalized."""
        if key in self.excluded:
            return HealthState.EXCLUDED
        if key in self.suspects or any(fault.faulty == key for fault in self.fault_hypotheses):
            return HealthState.SUSPECTED
        return HealthState.RELOCALIZING if key in self.valid_from else HealthState.HEALTHY

    def in_state(self, *states: HealthState) -> frozenset[SegmentKey]:
        """Return the trajectory segments that are in one of these states, none of which may be ``HEALTHY``."""
        named = {*self.suspects, *self.excluded, *self.valid_from, *(fault.faulty for fault in self.fault_hypotheses)}
        return frozenset(key for key in named if key is not None and self.state(key) in states)

    @property
    def inconsistent(self) -> frozenset[SegmentKey]:
        """The trajectory segments that are suspected of a fault or excluded, which estimates report as inconsistent."""
        return self.in_state(HealthState.SUSPECTED, HealthState.EXCLUDED)

    def of_segments(self, keys: Collection[SegmentKey]) -> Health:
        """Return a copy that keeps exclusions and relocalization times only for the trajectory segments ``keys``."""
        excluded, valid_from = (
            {key: stamp for key, stamp in stamps.items() if key in keys} for stamps in (self.excluded, self.valid_from)
        )
        return replace(self, excluded=excluded, valid_from=valid_from)


def assess_health(tested: Health, searched: Health, merged: Collection[SegmentKey], horizon: float) -> Health:
    """Combine the fault tests of the localized robots with those made during the search for the other robots' poses.

    ``tested`` holds the former results and ``searched`` the latter. Suspects are kept only if their trajectory segment
    is in ``merged``. A relocalized robot is healthy once it is merged again and its fault lies before the time
    ``horizon``, in seconds.
    """
    without = dict(tested.without_suspect)
    for fault in searched.fault_hypotheses:
        if fault.faulty is not None and fault.others is not None and not fault.segments & tested.suspects.keys():
            without[fault.faulty] = fault.others
    return replace(
        searched,
        valid_from={key: since for key, since in searched.valid_from.items() if key not in merged or since >= horizon},
        suspects={key: suspect for key, suspect in tested.suspects.items() if key in merged},
        without_suspect={key: component for key, component in without.items() if key in merged},
    )
