"""The unknowns of a survey, and the ranges that they predict.

A range is d · (1 + scale) + a common offset + the offsets of its two radios + a slow error + noise, where d is the
distance between the antennas. The slow error belongs to the anchor and to the cell of the site from which it is
measured.
"""

from dataclasses import dataclass, replace
from itertools import accumulate
from math import inf
from typing import NamedTuple

import numpy as np

from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.sensors.priors import presumed_model
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array
from dgorl.sensing.kinds import DEFAULT_RANGE_SIGMA
from dgorl.tools.smoothing.survey.recording import Mask, Points, Ranges, Recording, as_points
from dgorl.tools.smoothing.survey.tuning import SURVEY
from dgorl.tools.smoothing.tuning import SMOOTHING

ODOMETRY_ERRORS = ("speed_scale", "turn_scale", "curvature", "yaw_rate_bias")
HELD = 1e-4
"""The prior σ of a parameter that is not estimated."""


class Layout(NamedTuple):
    """The indices of the parameters for A anchors among R radios. The slow errors follow from ``slow`` on.

    ``x`` and ``y`` have shape (A,). ``z`` (R,) is an anchor's height, or the offset of a drone's reported heights.
    ``offset`` is (R,), ``shared`` holds the common offset, the scale and the delay, and ``odometry`` (R, 4)
    holds the ``ODOMETRY_ERRORS``. The rows of the anchors in it mean nothing.
    """

    x: Indices
    y: Indices
    z: Indices
    offset: Indices
    shared: Indices
    odometry: Indices
    slow: int

    @property
    def coordinates(self) -> Indices:
        """The indices (A, 3) of each anchor's x, y and z."""
        return np.column_stack([self.x, self.y, self.z[: len(self.x)]])


@dataclass
class State:
    """An estimate, which the steps of a survey change in place.

    ``values``, and the ``mean`` and ``sigma`` of their prior, have shape (p,). ``noise`` (A + 2,) is the σ of the
    ranges of each anchor, of those between robots, and of those between anchors. ``cells`` (M,) is the index of each
    range's slow error, or −1. Only the poses that ``is_located`` (N,) marks have a value, and only the anchors that
    ``is_placed`` (A,) marks.
    """

    layout: Layout
    poses: Array
    values: Array
    mean: Array
    sigma: Array
    noise: Array
    cells: Indices
    is_located: Mask
    is_placed: Mask

    @property
    def positions(self) -> Points:
        """The position (A,) of each anchor."""
        return np.asarray(self.values[self.layout.x] + 1j * self.values[self.layout.y])

    @property
    def heights(self) -> Array:
        """The height (A,) of each anchor."""
        return self.values[self.layout.coordinates[:, 2]]

    def place(self, anchors: Indices | Mask | int, positions: Points | complex) -> None:
        """Put some anchors at these positions."""
        self.values[self.layout.x[anchors]] = positions.real
        self.values[self.layout.y[anchors]] = positions.imag
        self.is_placed[anchors] = True

    def copy(self) -> State:
        """Return an independent copy."""
        return replace(self, **{name: each.copy() for name, each in vars(self).items() if name != "layout"})


def create_state(recording: Recording) -> State:
    """Return the priors, with no pose and no anchor located. Stated heights are weak, so that the log tests them."""
    anchors, radios, ranges = recording.anchors, len(recording.names), recording.ranges
    ends = list(accumulate([anchors, anchors, radios, radios, 3, len(ODOMETRY_ERRORS) * (radios - anchors)]))
    x, y, z, offset, shared, odometry = np.split(np.arange(ends[-1]), ends[:-1])
    odometry = np.pad(odometry.reshape(-1, len(ODOMETRY_ERRORS)), ((anchors, 0), (0, 0)))
    mean, sigma = np.zeros(ends[-1]), np.full(ends[-1], inf)
    moving, stated = ranges.z[ranges.radio >= anchors], recording.stated_heights
    usual = (
        np.nanmedian(stated) if np.isfinite(stated).any() else SURVEY.anchor_rise_m + moving.sum() / max(len(moving), 1)
    )
    mean[z[:anchors]] = np.where(np.isnan(stated), usual, stated)
    sigma[z] = np.concatenate(
        [np.where(np.isnan(stated), SURVEY.own_height_m, SURVEY.untested_height_m), _find_level_sigmas(recording)]
    )
    sigma[offset] = SURVEY.own_offset_m
    sigma[shared] = SURVEY.common_offset_m, SURVEY.range_scale, SURVEY.range_delay_s
    for radio in range(anchors, radios):
        model = presumed_model(STATISTICS, recording.configuration, recording.names[radio])
        sigma[odometry[radio]] = [SURVEY.odometry_prior_factor * getattr(model, name) for name in ODOMETRY_ERRORS]
    return State(
        Layout(x, y, z, offset, shared, odometry, ends[-1]),
        np.zeros((len(recording.steps), 3)),
        mean.copy(),
        mean,
        sigma,
        np.full(anchors + 2, SURVEY.first_noise_m),
        np.full(len(ranges.stamp), -1),
        recording.track_of < 0,
        np.zeros(anchors, bool),
    )


def _find_level_sigmas(recording: Recording) -> Array:
    """Return the prior σ of each robot's height offset. If nothing else defines the height 0, the first robot does."""
    sigmas = np.array([recording.view.height_offset_sigma(name, inf) for name in recording.names[recording.anchors :]])
    if sigmas.all() and np.isnan(recording.stated_heights).all():
        sigmas[:1] = 0.0
    return np.maximum(sigmas, HELD)


class Prediction(NamedTuple):
    """What a state says about some ``ranges``, which are the ``rows`` (M,) of a recording.

    ``local`` and ``ends`` (M, 2) are the antennas in the frames of their poses and of the survey, and ``z`` their
    heights. ``bias`` is the modeled excess over the ``distance`` without the ``slow`` error, and ``sigma`` the noise.
    """

    rows: Indices
    ranges: Ranges
    local: Points
    ends: Points
    z: Array
    distance: Array
    bias: Array
    slow: Array
    sigma: Array

    @property
    def error(self) -> Array:
        """The amount (M,) by which each range is longer than predicted."""
        return np.asarray(self.ranges.meters - self.distance - self.bias - self.slow)

    @property
    def misfit(self) -> Array:
        """The same, including the slow error."""
        return np.asarray(self.error + self.slow)


def select_usable(recording: Recording, state: State) -> Indices:
    """Return the rows of the ranges whose two ends have a position."""
    has_value = np.append(state.is_placed, np.ones(len(recording.names) - recording.anchors, bool))
    return np.flatnonzero((state.is_located[recording.ranges.pose] & has_value[recording.ranges.radio]).all(axis=1))


def predict(recording: Recording, state: State, rows: Indices) -> Prediction:
    """Return the prediction of some ranges."""
    ranges, layout, values = recording.ranges.take(rows), state.layout, state.values
    common, scale, delay = values[layout.shared]
    origins = np.append(state.positions, np.zeros(len(recording.names) - recording.anchors))
    local = ranges.point + origins[ranges.radio] + delay * ranges.velocity
    is_tag = recording.is_tag[ranges.pose]
    local[is_tag] += find_tag_steps(recording, state, ranges.pose[is_tag]) * ranges.since[is_tag] * KEYFRAMES_PER_SECOND
    poses = state.poses[ranges.pose]
    ends = as_points(poses) + np.exp(1j * poses[..., 2]) * local
    z = ranges.z + values[layout.z[ranges.radio]]
    distance = np.hypot(np.abs(ends[:, 0] - ends[:, 1]), z[:, 0] - z[:, 1]) + 1e-9
    bias = common + values[layout.offset[ranges.radio]].sum(axis=1) + scale * distance
    slow = np.where(state.cells[rows] < 0, 0.0, values[state.cells[rows]])
    sigma = state.noise[_noise_groups(recording, ranges)] * _noise_growth(ranges)
    return Prediction(rows, ranges, local, ends, z, distance, bias, slow, sigma)


def find_tag_steps(recording: Recording, state: State, poses: Indices) -> Points:
    """Return the motion per keyframe of tags at some of their poses, by central differences."""
    track = recording.track_of
    before = poses - (track[poses - 1] == track[poses])
    after = np.minimum(poses + 1, len(track) - 1)
    after = np.where(track[after] == track[poses], after, poses)
    return np.asarray(as_points(state.poses[after] - state.poses[before]) / np.maximum(after - before, 1))


def robust_cost(residuals: Array) -> Array:
    """Return the costs in nats of residuals in σ, which are positive for ranges that are too long."""
    width = np.where(residuals > 0.0, SURVEY.long_width, SURVEY.short_width)
    return np.asarray(0.5 * width**2 * np.log1p((residuals / width) ** 2))


def estimate_noise(recording: Recording, state: State, seen: Prediction) -> None:
    """Set the noise levels from the shorter half of the ranges, which obstacles do not touch.

    An anchor fits a few ranges too well, so their level is drawn toward the usual one. No anchor counts as noisier than
    the typical one, because a misplaced anchor would then stay where it is.
    """
    groups, errors = _noise_groups(recording, seen.ranges), seen.error / _noise_growth(seen.ranges)
    present, counts = np.unique(groups, return_counts=True)
    low, high = np.array([np.quantile(errors[groups == group], [0.1, 0.45]) for group in present]).T
    levels = (high - low) / 1.156  # The two quantiles of a Gaussian are this many σ apart.
    freedom = np.maximum(counts - SURVEY.least_ranges, 0)
    weight = freedom / (freedom + SMOOTHING.noise_prior_dof)
    levels = np.sqrt(weight * levels**2 + (1.0 - weight) * DEFAULT_RANGE_SIGMA**2)
    state.noise[:] = max(np.median(levels), SURVEY.least_noise_m)
    state.noise[present] = levels.clip(SURVEY.least_noise_m, state.noise[0])
    state.noise[-1] = max(state.noise[-1], SURVEY.static_noise_m)


def add_slow_errors(recording: Recording, state: State) -> None:
    """Give each anchor a slow error for every cell from which it is measured. The cells grow with its reach."""
    seen = predict(recording, state, select_usable(recording, state))
    own = (seen.ranges.radio[:, 0] >= recording.anchors) & (seen.ranges.radio[:, 1] < recording.anchors)
    if not own.any():
        return
    anchors, z = seen.ranges.radio[own, 1], seen.z[own, 0]
    points = seen.ends[own, 0] - seen.ends[own, 0].mean()
    points *= np.exp(-0.5j * np.angle(np.mean(points**2)))  # The cells then do not depend on the frame.
    places, sizes = np.column_stack([points.real, points.imag, z - z.min()]), np.zeros((len(z), 1))
    for anchor in np.unique(anchors):
        sizes[anchors == anchor] = max(SURVEY.least_cell_m, float(np.std(points[anchors == anchor])) / 2)
    most = max(SURVEY.max_cells, SURVEY.least_cells * recording.anchors)
    while (cells := _number_cells(anchors, places / sizes)).max() >= most:
        sizes *= 1.25
    sigmas = np.zeros(cells.max() + 1)
    sigmas[cells] = slow_sigmas(recording, state, seen.ranges)[own]
    state.cells[seen.rows[own]] = len(state.values) + cells
    state.values = np.append(state.values, np.zeros_like(sigmas))
    state.mean = np.append(state.mean, np.zeros_like(sigmas))
    state.sigma = np.append(state.sigma, sigmas)


def slow_sigmas(recording: Recording, state: State, ranges: Ranges) -> Array:
    """Return the σ (M,) of the slow errors of some ranges. A radio with more noise also has more multipath."""
    noise = state.noise[_noise_groups(recording, ranges)]
    return np.asarray(np.maximum(noise, SURVEY.least_slow_error_m) * _noise_growth(ranges))


def _number_cells(anchors: Indices, places: Array) -> Indices:
    columns = np.column_stack([anchors, np.floor(places) - np.floor(places).min(axis=0)]).astype(np.int64)
    codes = np.ravel_multi_index(tuple(columns.T), tuple(columns.max(axis=0) + 1))
    return np.asarray(np.unique(codes, return_inverse=True)[1])


def _noise_groups(recording: Recording, ranges: Ranges) -> Indices:
    anchors = recording.anchors
    return np.where(ranges.radio[:, 0] < anchors, anchors + 1, np.minimum(ranges.radio[:, 1], anchors))


def _noise_growth(ranges: Ranges) -> Array:
    return np.asarray(np.hypot(1.0, ranges.meters / SURVEY.noise_distance_m))
