"""The C++ core, which builds, optimizes and marginalizes sliding-window factor graphs of SE(2) poses.

Poses are (x, y, θ) in meters and radians, in one common frame. Perturbations are applied on the right, as X·Exp(ξ), and
vec(X) is the vector (x, y, θ) of a pose. Arrays should be C-contiguous float64 or int64; others are converted. Factors
of one type are added in one call, with one array row per factor.

An invalid argument raises a ValueError that names it, such as ``ranges.sigma: must be positive (row 3)``. Results are
bit-identical from run to run. Expensive calls release the GIL, and several threads may read the same graph.
"""

from collections.abc import Iterable, Sequence
from typing import Any, Literal, final

import numpy as np
from numpy.typing import ArrayLike, NDArray

_Array = NDArray[np.float64]
_Indices = NDArray[np.int64]
_Reason = Literal["converged", "stalled", "max_iterations", "failed"]

OUTAGE_S: float
"""A longer odometry measurement bridges an outage, so its covariance says nothing about the robot's other ones."""
PARKED_SPEED: float
TURN_RADIUS_M: float
"""A motion is a standstill if its travel, with a turn counted at this radius, is slower than that speed in m/s."""
SHORTEST_HEIGHT_GAP_S: float
HEIGHT_GAP_FACTOR: float
"""A gap in the heights lasts longer than that time, and than this many times the interval before it."""
NLOS_BIAS_SIGMA_M: float
"""The standard deviation of the NLOS bias that an obstacle adds to a range."""
BLOCKED_SHARE: float
"""The share of the ranges that are blocked on a site about which nothing is known."""

NONE: int
HUBER: int
CAUCHY: int
HUBER_NEGATIVE: int
"""A kernel for scalar factors: Huber for negative residuals (too long a range, too weak an RSSI), else quadratic."""
CAUCHY_NEGATIVE: int
"""A kernel for scalar factors: Cauchy for negative residuals (too long a range, too weak an RSSI), else quadratic."""

@final
class Solution:
    """The results of optimizing a factor graph of N poses from B initial guesses. For :meth:`Graph.solve`, B is 1."""

    @property
    def poses(self) -> _Array:
        """The N optimized poses (B, N, 3) for each of the B initial guesses."""
    @property
    def cost(self) -> _Array:
        """The final cost (B,) for each initial guess, as defined in :meth:`Graph.cost`."""
    @property
    def iterations(self) -> _Indices:
        """The number of linear systems (B,) that each optimization solved."""
    @property
    def reason(self) -> list[_Reason]:
        """The termination reason of each optimization.

        ``converged`` means that the last step was below the tolerance, or that Newton's quadratic convergence predicts
        a next step below a thousandth of it. ``stalled`` means that no step lowers the cost. ``failed`` means that the
        cost is not finite, or that no damping makes the system nonsingular.
        """
    @property
    def covariance(self) -> _Array | None:
        """The joint covariance (3m, 3m) of the poses selected in :meth:`Graph.solve`, or None after ``optimize``."""

@final
class Graph:
    """A factor graph of N poses, each of which belongs to a time slot, such as the index of its keyframe.

    ``slots`` (N,) gives each pose's nonnegative slot in any unit. Several poses may share a slot, in any order. The
    slot −1 is allowed only for fixed poses such as the world frame. ``fixed`` (N,) marks the poses that are constant.

    A beacon is a stationary radio, so all of its poses share the same variables. For a pose of a beacon,
    ``first_beacon_pose`` (N,) gives the index of that beacon's first pose. For a pose of a moving robot, it is −1.

    ``linked`` (2M,) is a flattened list of the pose pairs that may share a factor. Groups of poses that it does not
    connect are solved independently, which is cheaper. If it is None, any two poses may share a factor.

    A factor between free, moving poses must stay within one slot or connect two adjacent occupied slots. Robust kernels
    act on the whitened residual, or on its norm for relative poses. Their ``width`` is in standard deviations.
    """

    def __init__(
        self,
        slots: ArrayLike,
        fixed: ArrayLike,
        first_beacon_pose: ArrayLike | None = None,
        linked: ArrayLike | None = None,
    ) -> None: ...
    def add_relative_poses(
        self,
        i: ArrayLike,
        j: ArrayLike,
        at_i: ArrayLike,
        at_j: ArrayLike,
        delta: ArrayLike,
        information: ArrayLike,
        kernel: int = 0,
        width: float = 1.0,
    ) -> None:
        """Add M relative pose factors with the error e = vec(δ⁻¹ (X_i·B_i)⁻¹ (X_j·B_j)).

        ``i`` and ``j`` (M,) are pose indices. ``at_i`` and ``at_j`` (M, 3) are the offsets B: each robot's pose at the
        measurement time in the frame of its keyframe. ``delta`` (M, 3) is the measurement δ. ``information`` (M, 3, 3)
        must be symmetric and positive semidefinite.
        """
    def add_odometry(self, i: ArrayLike, j: ArrayLike, delta: ArrayLike, information: ArrayLike) -> None:
        """Add M odometry factors, which measure the motion ``delta`` (M, 3) from poses ``i`` to poses ``j`` (M,).

        ``information`` (M, 3, 3) is the inverse covariance of each motion. No robust kernel is applied.
        """
    def add_ranges(
        self,
        i: ArrayLike,
        j: ArrayLike,
        at_i: ArrayLike,
        at_j: ArrayLike,
        height: ArrayLike,
        range: ArrayLike,
        sigma: ArrayLike,
        kernel: int = 0,
        width: float = 1.0,
    ) -> None:
        """Add M range factors with the residual (d − range)/σ, where d = √(|a − b|² + height²).

        ``at_i`` and ``at_j`` (M, 2) locate the antennas a and b in the frames of poses i and j. ``height`` (M,) is
        their height difference. ``range`` and ``sigma`` have shape (M,). All values are in meters.
        """
    def judge_stretches(self, stretches: ArrayLike) -> None:
        """Replace the kernel of the M ranges that were added last by a hidden Markov model of NLOS.

        Each row of ``stretches`` (M, 3) holds a number for the link, the timestamp and the radio's probability of NLOS.
        """
    def nlos_probabilities(self, poses: ArrayLike, group: int) -> _Array:
        """Return the probability (M,) that each range of a group with stretches is blocked, at ``poses`` (N, 3)."""
    def add_rssi(
        self,
        i: ArrayLike,
        j: ArrayLike,
        at_i: ArrayLike,
        at_j: ArrayLike,
        height: ArrayLike,
        rssi: ArrayLike,
        rssi_at_1m: ArrayLike,
        exponent: ArrayLike,
        sigma: ArrayLike,
        kernel: int = 0,
        width: float = 1.0,
    ) -> None:
        """Add M RSSI factors with the residual (RSSI − (A − 10 η log₁₀ d))/σ.

        ``at_i``, ``at_j`` and ``height`` are as in :meth:`add_ranges`. ``rssi`` and ``rssi_at_1m`` (A) are in dBm,
        ``sigma`` is in dB, and ``exponent`` is η. Each has shape (M,). Below 0.1 m, log d² is continued along its
        tangent in d².
        """
    def add_bearings(
        self,
        observer: ArrayLike,
        target: ArrayLike,
        at_observer: ArrayLike,
        at_target: ArrayLike,
        bearing: ArrayLike,
        sigma: ArrayLike,
        kernel: int = 0,
        width: float = 1.0,
    ) -> None:
        """Add M bearing factors, each of which measures the direction from an observer to a point on a target.

        ``observer`` and ``target`` (M,) are pose indices. ``at_observer`` (M, 3) is the sensor's pose in the observer's
        frame, and ``at_target`` (M, 2) is the observed point in the target's frame, in meters. ``bearing`` and
        ``sigma`` (M,) are in radians. The residual is wrap(predicted bearing − measured bearing)/σ.
        """
    def add_prior(
        self,
        reference: int,
        members: ArrayLike,
        relative: ArrayLike,
        information: ArrayLike,
        gradient: ArrayLike,
        pivots: ArrayLike | None = None,
    ) -> None:
        """Add a marginalization prior with the cost ½ δᵀHδ + gᵀδ, where δ_j = vec(Z_j⁻¹ X_ref⁻¹ X_j).

        ``reference`` is the index of the pose X_ref, or −1 for a prior on absolute poses. ``members`` (m,) are the
        indices of the poses X_j, and ``relative`` (m, 3) holds their linearization points Z_j relative to the
        reference. ``information`` is the symmetric H (3m, 3m), and ``gradient`` is g (3m,). ``pivots`` (m, 2) are those
        of ``DensePrior``.
        """
    def optimize(
        self,
        initial: ArrayLike,
        max_iterations: int = 50,
        step_tolerance: float = 1e-9,
        initial_damping: float = 1e-6,
    ) -> Solution:
        """Run Levenberg–Marquardt independently from each of B initial guesses (B, N, 3).

        ``step_tolerance`` bounds the largest component of the last step, in meters or radians. The graph may have gauge
        freedom.
        """
    def solve(
        self,
        initial: ArrayLike,
        select: ArrayLike,
        max_iterations: int = 50,
        step_tolerance: float = 1e-9,
        initial_damping: float = 1e-6,
    ) -> Solution:
        """Optimize from one initial guess (N, 3), and compute the joint covariance of the poses ``select`` (m,).

        This is faster than calling :meth:`optimize` and then :meth:`covariance`. Raises Undetermined if the graph does
        not constrain every pose.
        """
    def cost(self, poses: ArrayLike) -> float:
        """Return the total cost of all factors at the poses (N, 3).

        The cost is ½ Σ ρ(eᵀΩe) plus the costs of the priors, where e is a factor's error, Ω its information matrix and
        ρ its robust kernel.
        """
    def evidence(
        self, poses: ArrayLike, select: ArrayLike, soft: ArrayLike, information: ArrayLike
    ) -> tuple[_Array, _Array]:
        """Return the terms of the Laplace approximation of the posterior around each of B sets of poses (B, N, 3).

        The results are log det(H + Π) (B,) and the joint covariance (B, 3m, 3m) of the poses ``select`` (m,) under H +
        Π. H is the Gauss–Newton Hessian. Π is a weak prior that keeps it invertible: it adds the diagonal
        ``information`` (k, 3) to the poses with the indices ``soft`` (k,). Raises Undetermined if a pose is
        unconstrained even with Π.
        """
    def derivatives(self, poses: ArrayLike, group: int) -> tuple[_Array, _Array]:
        """Return the whitened residuals (M, d) of one ``add_*`` call, and their Jacobians (M, d, 6).

        ``group`` is the index of that call, which must not have added a prior. The Jacobians are with respect to the
        right perturbations of both poses. Factors between poses that share their variables are omitted.
        """
    def covariance(self, poses: ArrayLike, select: ArrayLike) -> _Array:
        """Return the joint covariance (3m, 3m) of the right perturbations of the selected poses (m,).

        The graph is linearized at the poses (N, 3), and robust factors are weighted by ρ'. Fixed poses have zero
        blocks. The call is cheapest for poses in the last slots. Raises Undetermined if the graph does not constrain
        every pose.
        """
    def pair_covariances(self, poses: ArrayLike, first: ArrayLike, second: ArrayLike) -> _Array:
        """Return the joint covariances (K, 6, 6) of the pose pairs (first[k], second[k]), as in :meth:`covariance`.

        The poses of a pair must be in the same or adjacent slots, so that one pass over the slots serves all pairs.
        Raises ValueError for pairs that are farther apart, and Undetermined if the graph does not constrain every pose.
        """
    def marginalize(self, poses: ArrayLike, slot: int) -> tuple[_Indices, _Array, _Array]:
        """Marginalize the free poses before ``slot``, with the factors and robust weights linearized at ``poses``.

        Returns the k free poses that share a factor with them, and their information (3k, 3k) and gradient (3k,).
        Raises Undetermined if a pose before ``slot`` is not constrained.
        """
    def sum_variances(
        self, poses: ArrayLike, ends: ArrayLike, jacobians: ArrayLike, sums: ArrayLike, count: int
    ) -> _Array:
        """Return the variances (count,) that the uncertainty of the poses (N, 3) gives to sums of M linear terms.

        A term has the ``jacobians`` (M, 6) by its two poses ``ends`` (M, 2), and belongs to the sum with the index
        ``sums`` (M,). Raises Undetermined if the graph does not constrain every pose.
        """
    def gauss_newton_step(self, poses: ArrayLike) -> _Array:
        """Return the undamped Gauss–Newton step (N, 3) as right perturbations, with zeros for fixed poses.

        Robust factors are weighted as in :meth:`covariance`.
        """
    def hessian(self, poses: ArrayLike, exact: bool = False) -> tuple[_Array, _Array]:
        """Return the dense Hessian (3F, 3F) and the gradient (3F,) for the F free poses, in index order.

        By default this is the Gauss–Newton Hessian with robust weights, as in :meth:`covariance`. With ``exact``, it
        includes all second derivatives of the cost along x += R ξ_xy, θ += ξ_θ.
        """

def find_candidates(
    graph: Graph,
    inflated: Graph,
    rings: ArrayLike,
    annuli: ArrayLike,
    guesses: ArrayLike,
    pi: ArrayLike,
    limit: int,
) -> tuple[_Array, _Array, _Array]:
    """Find candidates for pose 1 of a two-pose ``graph``, relative to pose 0, which is fixed at the origin.

    Particles are placed on the ``rings`` of measured distances, and those in the intersection of the ``annuli`` are
    kept. They are scored with ``inflated``, which is the same graph with its noise inflated by the particle spacing.
    The best distinct particles are optimized. Optima within a Mahalanobis distance of 3 are merged.

    A row of ``rings`` (A, 8) holds the sensor positions in the frames of poses 0 and 1 (two values each), the distance
    in meters, its relative standard deviation, and the offsets in [0, 1) of the bearing and heading grids. A row of
    ``annuli`` (R, 7) holds the two sensor positions, their height difference, and the minimum and maximum distance in
    meters. ``guesses`` (W, 3) holds additional initial guesses. ``pi`` (3,) is the diagonal information of a weak prior
    on pose 1.

    Returns at most ``limit`` candidates, best first: their poses (k, 3), their log probability masses (k,) and the
    covariances (k, 3, 3) of their right perturbations.
    """

def chain(start: ArrayLike, deltas: ArrayLike) -> _Array:
    """Compose ``start`` (3,) with the increments (K, 3), and return all poses start, start·δ₁, … as (K + 1, 3)."""

@final
class Segment:
    """A continuous part of one robot's trajectory, without an odometry restart or a long gap.

    Keyframe k is at k / 2 seconds, and preintegrated odometry connects successive keyframes.
    """

    is_gyro_aided: bool
    """Whether the declared odometry type says that the turns come from a gyro."""
    rested_at: float
    """The time in seconds at which the robot's gyro first measured its bias at rest, or infinity."""
    number: int
    """The index by which measurement tables and the caller's arrays refer to this trajectory segment."""
    @property
    def begin(self) -> float:
        """The time at which the odometry of this trajectory segment starts, in seconds."""
    @property
    def epoch(self) -> int: ...
    @property
    def first(self) -> int:
        """The index of the oldest keyframe that this trajectory segment still holds."""
    @property
    def last(self) -> int:
        """The index of the newest keyframe of this trajectory segment."""
    @property
    def end(self) -> float:
        """The time at which the odometry of this trajectory segment ends, in seconds."""
    def senses_turn(self, stamp: float) -> bool:
        """Return whether the turn just before ``stamp`` seconds is real even if the wheels slip or stall."""
    @property
    def restarts(self) -> list[float]:
        """The times in seconds, after the first keyframe, at which the robot was switched on again."""
    def is_off(self, stamp: float) -> bool:
        """Return whether the robot was switched off just before ``stamp`` seconds, and is assumed to stand."""
    def reported_until(self, stamp: float) -> float:
        """Return the same as :meth:`covered_until`, without such an assumed standstill."""
    def covered_until(self, stamp: float) -> float:
        """Return the time up to which this trajectory segment has odometry, as of the time ``stamp``.

        Only odometry that started before ``stamp`` counts, and the result is at most ``stamp``. It is −inf if there is
        no such odometry. Times are in seconds.
        """
    def next_odometry(self, stamp: float) -> float:
        """Return the first time at or after ``stamp`` (seconds) at which this segment has more odometry, or inf.

        If ``stamp`` is within a short gap in the odometry, the result is the end of the gap.
        """
    def twist(self, stamp: float) -> tuple[float, float, float]:
        """Return the robot's mean velocity (vx, vy, ω) in its own frame, in m/s and rad/s.

        The mean is taken over the last 0.3 s of the odometry that is available at ``stamp`` (seconds).
        """
    def tail(self, stamp: float) -> Segment:
        """Return a copy that predicts the same motion from ``stamp`` seconds on, without the older odometry."""
    def last_twist(self, stamp: float) -> tuple[float, float, float]:
        """Return the twist of the last odometry step that is available at ``stamp`` seconds. Predictions keep it."""
    def predicted_sigmas(self, stamp: float, motion: _Array) -> tuple[float, float]:
        """Return the least σ of the speed (m/s) and turn rate (rad/s) in a prediction up to ``stamp`` seconds.

        They are the configured ones, or else the robot's recent changes from one keyframe interval to the next.
        """
    def prediction_covariance(self, stamp: float, motion: _Array) -> _Array:
        """Return the covariance (3, 3) of the predicted motion from the end of the available odometry to ``stamp``.

        The covariance is that of a right perturbation. ``motion`` (15,) is the motion model, as in :class:`Trajectory`.
        """
    def uses_gyro(self, stamp: float) -> bool:
        """Return whether a gyro, and not the wheel odometry, measured the rotation just before ``stamp`` (seconds)."""
    def newest(self, stamp: float) -> int:
        """Return the newest keyframe that is reached by odometry that started before ``stamp`` (seconds)."""
    def locate(self, stamp: float) -> tuple[int, _Array]:
        """Return the keyframe at or before ``stamp`` (seconds), and the pose (3,) at ``stamp`` relative to it."""

@final
class Trajectory:
    """One robot's odometry and the trajectory segments built from it. A gap of more than 1 s ends a segment.

    ``motion`` (15,) holds the motion model, as returned by ``dgorl.estimator.store.segments.motion_values``.
    """

    def __init__(self, motion: ArrayLike, stays_when_off: bool = False) -> None: ...
    def fly_from(self, stamp: float) -> bool:
        """Let the robot fly from ``stamp`` seconds on, so that it may be fast. Return whether segments are rebuilt."""
    def stay_until(self, stamp: float) -> bool:
        """Let a robot that has fallen silent at rest stand until ``stamp`` seconds, and return whether it does."""
    @property
    def segments(self) -> list[Segment]: ...
    @property
    def jumps(self) -> int:
        """The number of odometry measurements that were dropped because they far exceed the speed limits."""
    @property
    def spans(self) -> _Array:
        """The start and end times (N, 2) of all odometry measurements, in seconds."""
    @property
    def rows(self) -> list[list[float]]:
        """All stored odometry measurements in time order, each as the 13 numbers that :meth:`add` takes."""
    def replace(self, since: float, rows: Sequence[Sequence[float]]) -> None:
        """Replace the odometry that ends after ``since`` (seconds) with ``rows``, and rebuild the segments."""
    def has(self, row: Sequence[float]) -> bool:
        """Return whether this odometry measurement, in the form that :meth:`add` takes, is already stored."""
    def add(self, rows: Sequence[Sequence[float]]) -> float:
        """Add odometry measurements in any order, and return the time from which the division into segments changed.

        The result is inf if existing segments were only extended, and −inf if all were rebuilt.

        Each row holds 13 numbers. The first seven are the start and end in seconds, the epoch (which changes when the
        odometry restarts), flags (1 for a twist, plus 2 for a gyro), and the values (v, 0, ω) or (dx, dy, dθ). The last
        six are the upper triangle of a displacement's covariance in its starting frame, or NaN if none is given.
        """
    def forget(self, before: int) -> None:
        """Discard the odometry and the keyframes before the keyframe with the index ``before``."""
    def rewind(self, since: float) -> None:
        """Discard the odometry measurements that end after ``since`` (seconds), and rebuild the segments."""

@final
class Table:
    """The measurements of one kind between robots, such as all ranges, sorted by timestamp.

    Each measurement is a tuple that begins with the timestamp, both robot names, the value, its standard deviation,
    both antenna indices and the probability of NLOS. The arguments ``low`` and ``high`` are inclusive timestamps in
    seconds. ``link_model`` selects the filter for each radio link: 0 for none, 1 for stale or uneven ranges, and 2 for
    correlated RSSI shadowing.
    """

    def __init__(self, link_model: int = 0) -> None: ...
    def __len__(self) -> int: ...
    def insert(self, measurements: Iterable[tuple[Any, ...]]) -> None: ...
    def remove(self, measurements: Iterable[tuple[Any, ...]]) -> None: ...
    def count(self, measurement: tuple[Any, ...]) -> int: ...
    def keep(self, low: float, high: float) -> None: ...
    def assign_segments(self, trajectories: dict[str, Trajectory]) -> None:
        """Locate each measurement on the trajectories of its two robots, unless this has already been done.

        For each robot, this finds the trajectory segment, the preceding keyframe and the motion since that keyframe.
        """
    def clear_segments(self, robot: str, since: float) -> None:
        """Undo :meth:`assign_segments` for ``robot`` from ``since`` (seconds) on, because its odometry changed."""
    def tuples(self, low: float, high: float) -> list[tuple[float, str, str, float, float, int, int, float]]:
        """Return the measurements from ``low`` to ``high`` (seconds), as tuples of their first eight fields."""
    def max_counts(self, low: float, high: float) -> tuple[int, int, int]:
        """Count the measurements from ``low`` to ``high`` (seconds), and return the three largest counts.

        These are the maximum over ordered pairs of robots, over the robots that a measurement names first, and over the
        robots that it names second.
        """
    def partners(self, robot: str, low: float, high: float) -> set[str]:
        """Return the robots that share a measurement with ``robot`` from ``low`` to ``high`` (seconds).

        Measurements count even if no odometry covers their time.
        """
    def newest(
        self, robot: str, low: float, high: float, count: int
    ) -> dict[str, list[tuple[float, float, float, int, int]]]:
        """Return for each partner of ``robot`` their last ``count`` measurements from ``low`` to ``high`` (seconds).

        The newest comes first. Each has its timestamp, value and σ, and the antennas of the robot and of the partner.
        """
    def between(self, low: float, high: float, numbers: ArrayLike | None, ends: bool) -> tuple[Any, ...]:
        """Return the measurements from ``low`` to ``high`` (seconds) as the columns of ``store.tables.Rows``.

        If ``numbers`` is given, it maps each trajectory segment's number to a new one, and −1 excludes that segment's
        measurements. The keyframes, offsets, antennas and twists are filled in only if ``ends`` is true.
        """

@final
class Window:
    """The poses and measurements in the sliding window of a :class:`Component`.

    The methods return the arrays that ``dgorl.estimator.optimization.problem`` describes.
    """

    @property
    def base(self) -> int:
        """The index of the window's oldest keyframe. The time slot of a pose is its keyframe minus this value."""
    @property
    def spans(self) -> list[tuple[int, int, int]]:
        """For each trajectory segment: the index of its first pose, the keyframe of that pose, and its pose count."""
    def slots(self) -> tuple[_Indices, _Indices]:
        """Return the time slots (N,) and the ``first_beacon_pose`` indices (N,) of all poses. See :class:`Graph`."""
    def poses(self) -> _Array:
        """Return the initial guess (N, 3) of all poses."""
    def odometry(self) -> tuple[_Indices, _Indices, _Array, _Array]: ...
    def measurements(
        self, source: int
    ) -> tuple[_Array, _Indices, _Indices, _Indices, _Array, _Array, _Array, _Array, _Array] | tuple[()]:
        """Return the window's measurements from the table with the index ``source``, or () if there are none.

        The tuple holds their timestamps, followed by the fields ``antennas``, ``i``, ``j``, ``at_i``, ``at_j``,
        ``height``, ``value`` and ``sigma`` of ``problem.Scalars``. Tables are numbered in the order of
        ``Component.add_measurements``.
        """
    def discarded(self, source: int, since: float) -> list[tuple[int, int, float, bool]]:
        """Return the ranges of table ``source`` after ``since`` (seconds) that were left out as NLOS or stale.

        Each result holds the indices of both trajectory segments, the timestamp, and whether the range was stale.
        """
    def bodies(self, source: int) -> tuple[tuple[_Array, _Array], tuple[_Array, _Array]]:
        """Return the pose and velocity of both robots at the time of each measurement of table ``source``.

        The result holds one pair of arrays (M, 3) for the first robots of the measurements and one for the second
        robots. Each pair is the pose relative to the preceding keyframe, and the twist (vx, vy, ω).
        """
    def relative_poses(self) -> tuple[_Indices, _Indices, _Array, _Array, _Array, _Array, _Indices] | tuple[()]:
        """Return the fields of ``problem.RelativePoses``, with 0 or 1 for ``measured``, or () if there are none."""
    def motion_derivatives(self) -> _Array:
        """Return the derivatives (M, 10, 3) of each odometry step by its robot's parameters that change the motion."""
    def reported(self, source: int) -> tuple[_Array, _Array]:
        """Return the measurements' keys (M, 6) for ``Component.leave_out``, and their probability of NLOS (M,)."""
    def propagate(
        self,
        poses: ArrayLike,
        covariance: ArrayLike,
        considered: tuple[_Indices, _Array] | None,
        now: float,
    ) -> tuple[_Array, _Array]:
        """Propagate every robot's newest pose to ``now`` (seconds), and return these poses and their joint covariance.

        ``poses`` (N, 3) is the window's optimum, and ``covariance`` (3n, 3n) is the joint covariance of the newest
        poses of its n trajectory segments. If the world frame is part of the window, it comes last in the results.

        ``considered`` adds the uncertainty of the calibration; see ``graph.propagation.ConsiderCovariance``.
        """

@final
class Component:
    """Collects the inputs of the sliding window of a component, which is a set of robots that are localized together.

    Its members are trajectory segments. They must be added before measurements, and nothing can be added while a window
    of the component exists. ``world`` is true if the component is also localized in the world frame. ``motion`` is as
    in :class:`Trajectory`. ``radio`` is the path-loss model: the RSSI A at 1 m in dBm, and the exponent η.
    """

    def __init__(self, world: bool, motion: ArrayLike, radio: tuple[float, float]) -> None: ...
    def add_member(
        self,
        segment: Segment,
        first: int,
        poses: ArrayLike,
        is_beacon: bool,
        calibration: ArrayLike | None,
        noise: Sequence[float],
        antennas: Sequence[Sequence[float]],
        heights: ArrayLike | None = None,
        odometry_faults: Sequence[Sequence[float]] = (),
        height_offset: float = 0.0,
        unknown_offset: float = 0.0,
    ) -> None:
        """Add a trajectory segment, with the initial guess ``poses`` (K, 3) for its keyframes from ``first`` on.

        ``calibration`` (13,) holds the robot's odometry calibration as in :func:`apply_calibration`, and ``noise`` (3,)
        scales its odometry variances in x, y and θ. ``antennas`` lists its antenna positions (x, y, z) in its own
        frame, in meters. An empty list means one antenna at the origin. ``heights`` is as in :func:`heights_at`.
        ``odometry_faults`` holds the fields of each ``sensors.odometry_faults.OdometryFault``, by which the odometry is
        corrected. A factor graph adds ``height_offset`` to the heights, in meters. It widens the ranges
        by an offset with the variance ``unknown_offset``.
        """
    def add_measurements(
        self,
        table: Table,
        factor: str,
        unit: float,
        kernel: int,
        width: float,
        scale: float,
        corrections: ArrayLike,
        correlated_share: float = 0.0,
        delay: float = 0.0,
        link_offsets: ArrayLike | None = None,
    ) -> None:
        """Add a table of measurements, which become factors of the type ``factor``: range, rssi or bearing.

        ``link_offsets`` (n + 1, n + 1) is the part of each bias that the tracker takes as known.
        ``corrections`` (2, n + 1, n + 1) holds a bias and a factor on the standard deviation for each pair of the n
        trajectory segments. A value is corrected to ``scale`` · (value − bias), and ``unit`` converts it to the unit of
        the factor. ``correlated_share`` is the fraction of the variance that is spatially correlated shadowing.
        Each measurement is ``delay`` seconds older than its timestamp.
        """
    def add_anchor(
        self, name: str, place: Sequence[float], antennas: Sequence[Sequence[float]], heights: ArrayLike | None
    ) -> None:
        """Add a surveyed beacon that measures tags without being a member. ``place`` is x, y and σ in meters."""
    def add_radio(
        self,
        name: str,
        member: int,
        top_speed: float,
        antennas: Sequence[Sequence[float]],
        heights: ArrayLike | None,
        is_tag: bool,
        boresight: float,
        starts_in_front: bool,
    ) -> None:
        """Add a radio that the tracker follows as a tag while it has no odometry.

        ``member`` is the index of its newest segment, or -1. ``top_speed`` is in m/s. ``boresight`` is the direction in
        radians that its bearing sensor faces if that is mirrored, and otherwise NaN.
        """
    def copy(self) -> Component:
        """Return a copy to which more can be added."""
    def add_fix(
        self,
        member: int,
        stamp: float,
        position: Sequence[float],
        heading: float | None,
        covariance: Sequence[float],
        antenna: Sequence[float],
        mount_sigma: float,
    ) -> None:
        """Add a fix for the tracker. ``covariance`` is the upper triangle in the axes of the world."""
    def add_link(
        self,
        members: Sequence[int],
        stamps: Sequence[float],
        delta: Sequence[float],
        information: ArrayLike,
        is_measured: bool,
    ) -> None:
        """Add the pose ``delta`` of one member relative to another, each at its timestamp, in time order.

        ``members`` holds the index of the reference, or −1 for the world, and that of the robot.
        """
    def set_site(self, site: Site, nlos_bias: float, variance: float, is_located: bool) -> None:
        """Correct the ranges of its windows for obstacles, each with a mean ``nlos_bias`` of this ``variance``.

        The site's map applies only if the component ``is_located`` in the world frame.
        """
    def leave_out(self, keys: ArrayLike) -> None:
        """Omit the measurements with these keys (K, 6).

        A key is a timestamp, the uncorrected value, the numbers of both segments, the pair of antennas and the source.
        A relative pose has the value x and the source −1.
        """
    def window(self, low: float, limit: float) -> Window:
        """Build the sliding window with the measurements from ``low`` to ``limit`` (seconds)."""

@final
class ObstacleGrid:
    """The obstacles of an occupancy map. Its first row has the least y, and a free cell is zero."""

    def __init__(self, cells: NDArray[np.uint8], resolution: float, origin: tuple[float, float, float]) -> None: ...
    def count(self, lines: ArrayLike) -> _Indices:
        """Return the number of obstacles (M,) between the world positions (x, y) at both ends of ``lines`` (M, 4)."""
    def clearances(self, positions: ArrayLike) -> _Array:
        """Return the distances (M,) in meters from some world positions (M, 2) to the nearest obstacle."""

@final
class Site:
    """The model of a site's obstacles, from ``ObstacleStatistics`` and its map."""

    def __init__(self, statistics: object, map: ObstacleGrid) -> None: ...
    def count_along(self, length: float) -> float:
        """Return the expected number of obstacles on a link of which only the length in meters is known."""

@final
class NlosBiasClasses:
    """The evidence for each size that the NLOS bias of a site's obstacles may have."""

@final
class Cloud:
    """The particles of one robot's world pose. They never change."""

    @property
    def travel(self) -> float:
        """How far the robot has driven since its filter began, in meters."""
    @property
    def misfit(self) -> float:
        """By how many nats the particles have recently predicted the walls and the ranges worse than chance."""
    def modes(self) -> list[tuple[float, _Array, _Array]]:
        """Return the probability, the pose (3,) and the covariance (3, 3) of each mode, the likeliest first."""
    def share_near(self, pose: Sequence[float], distance: float, angle: float) -> float:
        """Return the probability of the poses within a distance in meters and an angle in radians of a world pose."""

@final
class ParticleFilter:
    """The measurements from ``low`` to ``now`` seconds of a component with a site, for Monte Carlo localization.

    The members with a world pose have their estimated paths, and each searched one has that of its odometry.
    """

    def __init__(self, tuning: object, component: Component, low: float, now: float) -> None: ...
    def run(
        self,
        member: int,
        earlier: Cloud | None,
        first_misfit: float,
        first: int,
        peers: Sequence[tuple[float, bool]],
        with_wheels: Sequence[float],
        with_gyro: Sequence[float],
        start_bias_sigma: float,
        nlos_bias: NlosBiasClasses,
        seed: int,
    ) -> tuple[Cloud | None, NlosBiasClasses]:
        """Follow a member from the keyframe ``first`` to its newest one. There is no cloud while its area is too large.

        ``peers`` has the σ of each member's world position, or infinity, and whether its earlier ranges are new.
        """

@final
class Border:
    """Adds p calibration parameters to the variables of a graph. It modifies that graph, which nothing else may use.

    The parameters have a Gaussian prior with the ``mean`` (p,) and ``information`` (p, p), and change factors linearly.
    """

    def __init__(self, graph: Graph, mean: ArrayLike, information: ArrayLike) -> None: ...
    def add(self, group: int, parameters: ArrayLike, derivatives: ArrayLike) -> None:
        """Let each of a group's M factors depend on k ``parameters`` (M, k), where the index p means none.

        The ``derivatives`` (M, k, 5) of odometry are those of its motion, followed by two zeros. Those of a
        measurement are those of its two points (x, y) and of its measured value.
        """
    def optimize(
        self, initial: ArrayLike, values: ArrayLike, is_free: bool, max_iterations: int, step_tolerance: float
    ) -> tuple[_Array, _Array, _Array]:
        """Like :meth:`Graph.optimize`, from the parameter ``values`` (B, p), which stay constant unless ``is_free``.

        Returns the poses (B, N, 3), the values (B, p) and the costs (B,), which include that of the prior.
        """
    def evidence(
        self, poses: ArrayLike, values: ArrayLike, select: ArrayLike, soft: ArrayLike, information: ArrayLike
    ) -> tuple[_Array, _Array, _Array]:
        """Like :meth:`Graph.evidence`, with the parameters integrated out too.

        The third result is the part (B, 3m, 3m) of the covariance that their uncertainty causes.
        """
    def eliminate(self, poses: ArrayLike, select: ArrayLike) -> tuple[_Array, _Array, _Array]:
        """Return the information (p, p) and gradient (p,) of the parameters at zero, if the ``poses`` follow them.

        The third result holds the derivatives (3m, p) of the selected poses (m,). Raises Undetermined if the graph
        does not constrain every pose.
        """

@final
class TrackerModel:
    """What the tracker assumes about the sensors. Parameters are numbered, and -1 stands for none.

    ``statistics``, ``parameters`` and ``sources`` are the classes ``FilterStatistics``, ``CoreParameter`` and
    ``CoreSource`` of ``estimator.tracking``. ``odometry_models`` holds the probability of each odometry model.

    ``radio`` is the configured path-loss model. Unless the tracker ``learns``, parameters only widen its covariance.
    ``levels`` limits the odometry noise to these powers of two. A relative pose jumps if it changes by more than
    ``jump``, which is in meters, in meters per meter of distance and in radians. ``wrong_scale`` is the probability
    that the ranges are at fault if the wheels of all robots disagree with them. ``tag_offset`` is the prior variance
    of the range offset between a member and a tag, and ``antenna_offset`` is that of each single antenna. A map may
    step by ``routine_step`` meters without a dispute.
    """

    def __init__(
        self,
        statistics: object,
        parameters: Sequence[object],
        sources: Sequence[object],
        odometry_models: Sequence[float],
        radio: tuple[float, float],
        learns: bool,
        levels: tuple[int, int],
        jump: tuple[float, float, float],
        wrong_scale: float = 0.0,
        tag_offset: float = 0.0,
        antenna_offset: float = 0.0,
        routine_step: float = 0.0,
    ) -> None: ...

_Team = tuple[_Array, _Array]

@final
class TrackerRun:
    """The mixture of a tracker at one time. Each ``component`` must have the members of that tracker."""

    def weights(self) -> tuple[list[float], list[int]]:
        """Return the published share of each hypothesis, and the index of the likeliest one of its mode."""
    def count_states(self) -> int:
        """Return the number n of states in each hypothesis."""
    def linearize_motion(self, component: Component, stamp: float, shift: ArrayLike) -> _Team:
        """Return the stacked poses (m,) after one step to ``stamp`` seconds, and their Jacobian (m, n).

        The step starts from the mean of the best hypothesis plus ``shift`` (n,).
        """
    def linearize_measurements(self, component: Component, stamp: float, shift: ArrayLike) -> _Team:
        """Return the same for the expected minus the measured values since ``stamp`` seconds."""
    def publish(self, component: Component) -> tuple[_Team, list[tuple[float, _Team]], _Team, list[Any]]:
        """Return the poses and covariance of ``Window.propagate``, the distinct modes, and the tags.

        The last two results are the ``poses`` and ``covariances`` of ``Tags``, and the fields of each ``TagState``.
        Both are empty without tags.
        """
    def height_offsets(self) -> tuple[_Array, _Array, _Array]:
        """Return the members' height offsets (n,), their covariance, and that without the mirror image in height."""
    def tag_jumps(self) -> dict[str, int]:
        """Return how often each tag has been found or has jumped since the tracker's start."""
    def graph_state(self, component: Component) -> _Team:
        """Return the poses (n, 3) as a factor graph defines them, and the covariance of their right perturbations."""
    def window(self, component: Component, low: float) -> Window:
        """Return the window from ``low`` seconds on, with the poses and labels of the best hypothesis."""
    def left_out(self) -> _Array:
        """Return the key (K, 6) of each measurement since the tracker's start that a graph must leave out."""
    def misfit(self) -> tuple[float, float]:
        """Return the χ² statistic of the innovations since the tracker's start, and its degrees of freedom."""
    def parameters(self) -> tuple[list[int], _Array, _Array]:
        """Return the numbers of the parameters that have had an effect, with their mean and covariance."""
    def noise(self) -> list[tuple[float, float, float, float, float]]:
        """Return the fields of ``sensors.noise.Noise`` for each table."""
    def odometry_noise(self) -> tuple[list[float], _Array]:
        """Return the shares of the H hypotheses, and the factors (H n, 3) on each member's odometry noise."""
    def odometry_faults(self) -> list[tuple[int, float, float, bool, float, float, float]]:
        """Return the best hypothesis's recent faults, each as its member and the fields of ``OdometryFault``."""
    def stall_probabilities(self) -> list[float]:
        """Return for each member the probability that it is stalled."""
    def unverified(self) -> list[int]:
        """Return the members that are switched off, or whose pose no measurements have confirmed since then."""
    def link_support(self) -> list[tuple[float, float, float, bool]]:
        """Return for each member the fields of ``LinkSupport``."""
    def fault_evidence(self) -> list[float]:
        """Return for each member the log likelihood ratio with which this run has blamed it, or 0."""
    def aside_since(self) -> list[float]:
        """Return for each member the time since which it is set aside as faulty, or infinity."""
    def jumps(self) -> list[list[int]]:
        """Return the two members and the count of each pair whose pose has jumped since the tracker's start."""
    def restart(self, members: Sequence[bool], parameters: Sequence[bool], keeps_world: bool = True) -> Tracker:
        """Return a tracker that starts from the marginal of the marked members and parameters."""
    def fix_sources(self) -> list[tuple[int, bool, float, float, float, bool, float, tuple[tuple[float, float], ...]]]:
        """Return each source of fixes as its member, followed by the other fields of ``fix_tests.Source``."""
    def pose_origins(self) -> list[tuple[int, bool, bool, bool]]:
        """Return each member that a fix has given its pose, followed by the fields of ``fix_tests.PoseOrigin``."""
    def with_source(self, member: int, has_heading: bool) -> Tracker:
        """Return a tracker whose world frame rests on a source of a member's fixes."""
    def with_pose_origin(self, member: int, by_operator: bool, is_unverified: bool) -> Tracker:
        """Return a tracker in which a fix has given a member its pose. If that ``is_unverified``, ranges must agree."""
    def coast(self) -> Tracker:
        """Return a tracker with one Gaussian over the same poses and parameters, which uses only odometry."""
    def nlos_bias_classes(self) -> NlosBiasClasses: ...
    def with_nlos_bias_classes(self, classes: NlosBiasClasses) -> Tracker:
        """Return a tracker whose mean NLOS bias of an obstacle follows these classes."""
    def recall(self, estimates: Sequence[tuple[int, float, float, float]]) -> Tracker:
        """Return a tracker that starts with earlier estimates of the parameters that have had no effect yet.

        Each consists of the parameter's number, a mean, a variance and its age in seconds.
        """
    def join(
        self,
        model: TrackerModel,
        component: Component,
        roles: Sequence[object],
        poses: ArrayLike,
        covariance: ArrayLike,
        continued: Sequence[int],
        parameters: Sequence[int],
        anchor: int,
    ) -> Tracker:
        """Return a tracker in which new members join every hypothesis. The first arguments are those of ``Tracker``.

        ``continued`` and ``parameters`` hold the present number of each pose and parameter, or -1 if it is new. The new
        poses are placed relative to the pose ``anchor``, and ``covariance`` covers only them.
        """

@final
class Tracker:
    """A mixture of extended Kalman filters that starts at ``stamp`` seconds, from the last poses of a component.

    ``roles`` holds an ``estimator.tracking.model.Role`` for each member. ``poses`` holds the members' poses, and then
    one with the axes of the world if that is known. ``covariance`` refers to their right perturbations.
    """

    def __init__(
        self,
        model: TrackerModel,
        component: Component,
        roles: Sequence[object],
        poses: ArrayLike,
        covariance: ArrayLike,
        stamp: float,
    ) -> None: ...
    def start(self) -> TrackerRun:
        """Return the mixture at the start."""
    def run(self, component: Component, now: float) -> TrackerRun:
        """Return the mixture at ``now`` seconds. A call repeats only the keyframes whose data has changed."""
    def score(self, component: Component, now: float) -> tuple[TrackerRun, list[tuple[Any, ...]]]:
        """Run to ``now`` seconds without setting any member aside, and also return a row for each scalar measurement.

        A row holds its two members, its log density given all earlier measurements, whether it was most likely clear,
        and the log2 of the largest factor on their odometry noise. The returned run has no paths or labels.
        """
    def trace(self, component: Component, now: float) -> list[tuple[float, int, int, int, float, float, int]]:
        """Repeat a run, and return a row for each scalar measurement, fix and map match.

        A row holds its time, its source, its two members, its innovation and predicted σ, and the index of its use.
        The source is -1 for a fix, and -2 for a map match.
        """
    def forget(self) -> None:
        """Free the memory that speeds up further runs."""

def find_faults(residuals: ArrayLike, members: int, fault_cost: float) -> _Array:
    """Apply the tracker's fault tests to residuals, and return each member's onset of a fault, or infinity.

    Each of the rows (M, 8), in time order, holds a source, two members and a pair of antennas, which identify a link,
    then the timestamp, the whitened excess, its change per meter of distance, and the prior probability of NLOS.
    """

def summarize_pairs(
    pairs: ArrayLike, stamps: ArrayLike, distances: ArrayLike
) -> list[tuple[int, tuple[int, float, float, float | None]]]:
    """Return the number of measurements, their first and last timestamp and their median distance for each pair.

    ``pairs`` (M,) identifies each measurement's pair by a code. Negative codes are skipped, and the median ignores NaN.
    """

def heights_at(heights: ArrayLike, stamps: ArrayLike, until: float) -> tuple[_Array, _Array]:
    """Interpolate sorted rows (K, 3) of timestamp, height and σ up to ``until``, and return heights and variances."""

def odometry(
    segments: Sequence[Segment],
    first: Sequence[int],
    last: Sequence[int],
    calibration: ArrayLike | None = None,
    noise: ArrayLike | None = None,
    odometry_faults: Sequence[Sequence[Sequence[float]]] = (),
) -> tuple[_Array, _Array]:
    """Return the preintegrated odometry from keyframe ``first`` to keyframe ``last`` of each of n trajectory segments.

    The results are the motions (K, 3) between successive keyframes and their information (K, 3, 3), concatenated over
    all segments. ``calibration`` (n, 13) is as in :func:`apply_calibration`. ``noise`` (n, 3) scales each segment's
    odometry variances in x, y and θ, but not the noise that is added for gaps in the odometry. ``odometry_faults`` is
    empty, or holds those of each segment as in :meth:`Component.add_member`.
    """

def unknown_motion(
    twist: Sequence[float], duration: float, motion: ArrayLike, sigmas: Sequence[float] = (0.0, 0.0)
) -> tuple[_Array, _Array]:
    """Return the expected motion (3,) in the ``duration`` seconds after a robot had a twist, and its covariance (3, 3).

    The covariance is that of a right perturbation. ``motion`` (15,) is the motion model, as in :class:`Trajectory`.
    ``sigmas`` is the result of :meth:`Segment.predicted_sigmas`.
    """

def parked_steps(delta: ArrayLike) -> _Array:
    """Return 1 for each of the motions (K, 3) between keyframes in which a robot is parked, and otherwise 0."""

def propagate(
    segments: Sequence[Segment],
    stamp: float,
    motion: ArrayLike,
    poses: ArrayLike,
    covariance: ArrayLike,
    calibration: ArrayLike | None = None,
) -> tuple[_Array, _Array]:
    """Propagate n robots from the newest keyframes of their trajectory segments to ``stamp`` (seconds).

    Returns the updated ``poses`` (n, 3) and joint ``covariance`` (3n, 3n). Odometry is used as far as it is available.
    The remaining motion is predicted with the motion model ``motion`` (15,), and its noise grows over time.
    """

def relative(
    poses: ArrayLike, covariance: ArrayLike, ego: int, second_order: float = 0.0
) -> tuple[_Array, _Array, _Array]:
    """Express n poses (n, 3) with the joint covariance (3n, 3n) relative to the pose with the index ``ego``.

    Returns the poses T_ego_j (n, 3) and two covariances (n, 3, 3) of each. The first is that of (x, y, θ) in the ego's
    frame, plus ``second_order`` times the term of :func:`with_second_order`. The second is that of the right
    perturbation.
    """

def compose(T_a_b: ArrayLike, T_b_c: ArrayLike) -> _Array:
    """Return T_a_b · T_b_c for poses (..., 3), with broadcasting."""

def inverse(T_a_b: ArrayLike) -> _Array:
    """Return the inverses T_b_a of poses (..., 3)."""

def adjoint(T_a_b: ArrayLike) -> _Array:
    """Return the adjoint matrices Ad(T) (..., 3, 3) of poses (..., 3)."""

def between(T_w_a: ArrayLike, T_w_b: ArrayLike) -> _Array:
    """Return T_w_a⁻¹ · T_w_b for poses (..., 3), with broadcasting."""

def apply_calibration(
    motion: ArrayLike, duration: ArrayLike, twist: ArrayLike, robot: ArrayLike, calibration: ArrayLike
) -> _Array:
    """Correct short motions (M, 3) from odometry for systematic errors, and return the resulting sensor poses (M, 3).

    ``duration`` (M,) is in seconds, and ``twist`` (M, 3) is the twist at the end of each motion. ``calibration``
    (n, 13) holds each robot's parameters in the order of ``sensors.models.ODOMETRY_PARAMETERS``. ``robot`` (M,) selects
    the row for each motion, where −1 is the last row.
    """

def invert_3x3(matrices: ArrayLike) -> _Array:
    """Return the inverses of matrices (..., 3, 3), several times faster than NumPy. Singular ones give inf or NaN."""

def rotate_covariance(angle: ArrayLike, covariance: ArrayLike) -> _Array:
    """Rotate covariances (..., 3, 3) of (x, y, θ) by ``angle`` (...) in radians."""

def with_second_order(poses: ArrayLike, covariance: ArrayLike, factor: float) -> _Array:
    """Add ``factor`` times the second-order term to first-order covariances (..., 3, 3) of peers at poses (..., 3).

    The term accounts for a bearing error moving the peer along an arc instead of a straight line.
    """
