"""The tuning values of the tracker's procedures. What it assumes about the sensors is in ``statistics``."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class TrackingTuning:
    """Values that are the same for every team. Settings that users choose are in ``Configuration``."""

    correlated_measurements: float = 4.0
    """A factor graph has no slow errors. It counts their variance this many times, because measurements share them."""

    replay_s: float = 30.0
    """A new track starts up to this many seconds before its merge."""
    replay_variance_factor: float = 9.0
    replay_sigmas: tuple[float, float, float] = (0.1, 0.1, 0.07)
    """Its covariance is this many times the graph's, plus these σ in meters and radians for what the graph ignores."""
    linked_variance_factor: float = 2.0
    """The factor on the graph's covariance for a track that measured relative poses start without a replay."""
    graph_update_s: float = 10.0
    """An update that optimizes the factor graph keeps the poses of at least this many seconds."""

    parting_sigma_m: float = 10.0
    """Groups without contact part at this σ of their relative position, which is too wide to linearize a range."""

    jump_factor: float = 2.0
    """A correction is a jump if it exceeds this many times the status limits, which ordinary ones can reach."""
    misfit_fading: float = 0.7
    """The factor by which the consistency statistic of the innovations fades from one checkpoint to the next."""
    widening_sigmas: float = 2.0
    """A covariance is widened if that statistic exceeds its mean plus this many standard deviations."""


TRACKING = TrackingTuning()
