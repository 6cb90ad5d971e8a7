"""Error and consistency metrics of a replay.

Estimates are not aligned with the ground truth. Position metrics use the located updates, whose status is ``position``
or ``tracked``. Heading and NEES (normalized estimation error squared) metrics use only ``tracked`` updates. Metrics
named ``all_ticks_*`` use every update that has a pose. Updates without ground truth are ignored, and a metric without
any samples is None.
"""

from collections.abc import Callable, Iterable, Sequence
from statistics import NormalDist
from typing import Any

import numpy as np
from numpy.typing import NDArray

from dgorl.estimate import ReasonCode, Status
from dgorl.geometry.ellipse import major_sigma
from dgorl.se2 import Array, wrap
from dgorl.tools.evaluation.records import PairRecord, Records

CHI2_95_2DOF = 5.991464547107979
"""The 95 % quantile of the chi-squared distribution with two degrees of freedom."""
CHI2_95_1DOF = 3.841458820694124
"""The same with one degree of freedom."""
_LEAST_Z_SIGMA_M = 1e-3
"""A height that is configured has no σ, and is scored with this one."""
WRONG_ERROR_M = 1.5
"""A located peer counts in ``wrong_fraction`` if its position error exceeds this many meters."""
WRONG_SIGMAS, WRONG_M = 5.0, 2.0
"""A located pose is wrong if its position error exceeds both this Mahalanobis distance and this distance in meters."""


def position_error(record: PairRecord) -> Array:
    """Return the error (T, 2) of the peer's position in the ego robot's body frame, in meters."""
    return np.asarray(record.pose[:, :2] - record.truth[:, :2])


def heading_error(record: PairRecord) -> Array:
    """Return the error (T,) of the peer's relative heading, in radians."""
    return wrap(record.pose[:, 2] - record.truth[:, 2])


def position_nees(record: PairRecord) -> Array:
    """Return the normalized estimation error squared (T,) of the position, or NaN without estimate or ground truth."""
    return _mahalanobis(position_error(record), record.covariance[:, :2, :2])


def is_wrong(record: PairRecord) -> NDArray[np.bool_]:
    """Return for each update (T,) whether the peer is reported as located at a wrong position."""
    return record.located & (position_nees(record) > WRONG_SIGMAS**2) & (_squared_position(record) > WRONG_M**2)


def wrong_seconds(
    records: Sequence[PairRecord], test: Callable[[PairRecord], NDArray[np.bool_]] = is_wrong
) -> float | None:
    """Return the time in which any of these pairs has a wrong pose, or None without ground truth.

    Each update counts for at most the median period, so a pause in the log adds nothing.
    """
    if not any(np.isfinite(record.truth[:, 0]).any() for record in records):
        return None
    period = _median(np.concatenate([np.diff(record.t) for record in records]))
    stamps = np.sort(np.concatenate([record.t[test(record)] for record in records]))
    return period and float(np.minimum(np.diff(stamps, append=np.inf), period).sum())


def nees(record: PairRecord) -> Array:
    """Return the normalized estimation error squared (T,) of the pose, or NaN without estimate or ground truth."""
    error = np.column_stack([position_error(record), heading_error(record)])
    return _mahalanobis(error, record.covariance)


def position_sigma(covariance: Array) -> Array:
    """Return the position standard deviation (T,) along the major axis of pose covariances (T, 3, 3)."""
    return major_sigma(covariance[:, 0, 0], covariance[:, 0, 1], covariance[:, 1, 1])


def bound_95(record: PairRecord) -> Array:
    """Return the semi-major axis (T,) of the 95 % position ellipse, in meters."""
    return np.asarray(np.sqrt(CHI2_95_2DOF) * position_sigma(record.covariance))


def nees_band(count: int, dof: int = 3, level: float = 0.95) -> tuple[float, float]:
    """Return the interval that holds the mean of ``count`` independent NEES values with probability ``level``.

    The Wilson-Hilferty approximation is within 1 % if ``count * dof`` is at least 9.
    """
    n = count * dof
    z = NormalDist().inv_cdf((1 + level) / 2) * np.sqrt(2 / (9 * n))
    center = 1 - 2 / (9 * n)
    return float(dof * max(center - z, 0.0) ** 3), float(dof * (center + z) ** 3)


def time_to_track(record: PairRecord) -> float | None:
    """Return the seconds from the first update until the peer's position is first known, or None if it never is."""
    located = np.flatnonzero(record.located)
    return float(record.t[located[0]] - record.t[0]) if len(located) else None


def summarize(records: Records) -> dict[str, Any]:
    """Return the metrics of a run for summary.json: on its updates, for the whole team and for each observing robot.

    The keys (``ticks``, ``team``, ``egos`` and those below them) are a stable interface.
    """
    egos = {}
    for ego in records.egos:
        peers = records.of(ego)
        egos[ego] = {
            "tick_ms": {
                "median": _quantile(records.tick_s[ego], 0.5),
                "p99": _quantile(records.tick_s[ego], 0.99),
            },
            **figures(list(peers.values())),
            "rejected": dict(sorted(records.last[ego].rejected.items())) if ego in records.last else {},
            "peers": {
                peer: figures([record]) | {"time_to_track_s": time_to_track(record)} | _final_status(record)
                for peer, record in peers.items()
            },
        }
    summary = {"ticks": len(records.stamps), "team": figures(records.between_robots()), "egos": egos}
    codes = (enumerate(record.reason_code or ()) for record in records.pairs.values())
    failed = {k for own in codes for k, code in own if code is ReasonCode.INTERNAL_ERROR}
    return summary | ({"internal_errors": len(failed)} if failed else {})


def figures(records: Sequence[PairRecord]) -> dict[str, float | None]:
    """Return error and consistency metrics, such as the position RMSE, pooled over these pairs and their updates."""
    located = _pool(records, _squared_position, _located)
    heading_squares = _pool(records, lambda r: heading_error(r) ** 2, _tracked)
    consistency = _pool(records, nees, _tracked)
    share = np.concatenate([np.empty(0, dtype=bool), *(r.located for r in records)])
    return {
        "position_rmse_m": _root_mean(located),
        "heading_rmse_deg": _degrees(_root_mean(heading_squares)),
        "position_median_m": _median(np.sqrt(located)),
        "all_ticks_position_rmse_m": _root_mean(_pool(records, _squared_position, _any)),
        "all_ticks_heading_rmse_deg": _degrees(_root_mean(_pool(records, lambda r: heading_error(r) ** 2, _any))),
        "tracked_fraction": _mean(share),
        "wrong_fraction": _mean(located > WRONG_ERROR_M**2),
        "coverage_95": _mean(_pool(records, position_nees, _located) <= CHI2_95_2DOF),
        "nees_mean": _mean(consistency),
        "nees_median": _median(consistency),
        "truth_fraction": _mean(np.isfinite(np.concatenate([np.empty(0), *(r.truth[:, 0] for r in records)]))),
        "wrong_s": wrong_seconds(records),
        **_height_figures(records),
    }


def _height_figures(records: Sequence[PairRecord]) -> dict[str, float | None]:
    """Return the metrics of z and of the spatial position, or none unless both the run and the truth have heights."""
    records = [record for record in records if record.true_height is not None]
    if not records:
        return {}
    return {
        "z_rmse_m": _root_mean(_pool(records, lambda r: height_error(r) ** 2, _has_height)),
        "z_coverage_95": _mean(_pool(records, _height_nees, _has_height) <= CHI2_95_1DOF),
        "spatial_rmse_m": _root_mean(_pool(records, _squared_spatial, _has_height)),
        "spatial_wrong_s": wrong_seconds(records, _is_wrong_in_space),
    }


def height_error(record: PairRecord) -> Array:
    """Return the error (T,) of the peer's height above the ego in meters, or NaN without estimate or ground truth."""
    if record.height is None or record.true_height is None:
        return np.full(len(record.t), np.nan)
    return np.asarray(record.height[:, 0] - record.true_height)


def _height_nees(record: PairRecord) -> Array:
    assert record.height is not None
    return np.asarray((height_error(record) / np.maximum(record.height[:, 1], _LEAST_Z_SIGMA_M)) ** 2)


def _squared_spatial(record: PairRecord) -> Array:
    return _squared_position(record) + height_error(record) ** 2


def _is_wrong_in_space(record: PairRecord) -> NDArray[np.bool_]:
    is_unlikely = position_nees(record) + _height_nees(record) > WRONG_SIGMAS**2
    return record.located & is_unlikely & (_squared_spatial(record) > WRONG_M**2)


def _has_height(record: PairRecord) -> NDArray[np.bool_]:
    return record.located & np.isfinite(height_error(record))


def _final_status(record: PairRecord) -> dict[str, str]:
    """Return a peer's status, the reason for it and the suggested remedy at the last update."""
    if not len(record.t):
        return {}
    return {"status": str(record.status[-1]), "reason": record.reason[-1], "resolve_by": record.resolve_by[-1]}


def _pool(
    records: Iterable[PairRecord],
    value: Callable[[PairRecord], Array],
    counts: Callable[[PairRecord], NDArray[np.bool_]],
) -> Array:
    """Concatenate ``value`` over all records, for the updates that ``counts`` selects and that have ground truth."""
    parts = [value(r)[counts(r) & np.isfinite(_squared_position(r))] for r in records]
    return np.concatenate(parts) if parts else np.empty(0)


def _squared_position(record: PairRecord) -> Array:
    return np.asarray(np.sum(position_error(record) ** 2, axis=1))


def _located(record: PairRecord) -> NDArray[np.bool_]:
    return record.located


def _tracked(record: PairRecord) -> NDArray[np.bool_]:
    return record.having(Status.TRACKED)


def _any(record: PairRecord) -> NDArray[np.bool_]:
    return np.ones(len(record.t), dtype=bool)


def _mahalanobis(error: Array, covariance: Array) -> Array:
    """Return the squared Mahalanobis distance of each row, or NaN where an input is NaN."""
    known = np.isfinite(error).all(axis=1) & np.isfinite(covariance).all(axis=(1, 2))
    out = np.full(len(error), np.nan)
    e = error[known]
    out[known] = np.einsum("ni,ni->n", e, np.linalg.solve(covariance[known], e[..., None])[..., 0])
    return out


def _mean(values: NDArray[Any]) -> float | None:
    return float(values.mean()) if len(values) else None


def _median(values: Array) -> float | None:
    return float(np.median(values)) if len(values) else None


def _root_mean(squares: Array) -> float | None:
    return float(np.sqrt(squares.mean())) if len(squares) else None


def _degrees(angle: float | None) -> float | None:
    return None if angle is None else float(np.degrees(angle))


def _quantile(seconds: Array, q: float) -> float | None:
    return float(1e3 * np.quantile(seconds, q)) if len(seconds) else None
