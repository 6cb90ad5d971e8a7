"""Poses in SE(2), as arrays (..., 3) of x, y and theta in meters and radians. All functions broadcast.

``T_a_b`` maps frame b into frame a. Perturbations are on the right: X · Exp(ξ).
"""

from math import cos, remainder, sin, tau

import numpy as np
from numpy.typing import ArrayLike, NDArray

from dgorl import _core

Array = NDArray[np.float64]


def wrap(angle: ArrayLike) -> Array:
    """Wrap angles into (−π, π]. An angle that is already in that range is returned exactly."""
    a = np.asarray(angle, dtype=float)
    inside = (a > -np.pi) & (a <= np.pi)
    if inside.all():  # the usual case, which avoids the slow remainder
        return a.copy()
    return np.where(inside, a, np.pi - np.mod(np.pi - a, 2 * np.pi))


def _poses(x: Array, y: Array, theta: Array) -> Array:
    """Stack coordinates (...,) into poses (..., 3). This is faster than np.stack."""
    T = np.empty((*np.shape(x), 3))
    T[..., 0] = x
    T[..., 1] = y
    T[..., 2] = wrap(theta)
    return T


def compose(T_a_b: ArrayLike, T_b_c: ArrayLike) -> Array:
    """Compose two poses: return T_a_c = T_a_b · T_b_c."""
    return _core.compose(T_a_b, T_b_c)


def inverse(T_a_b: ArrayLike) -> Array:
    """Invert a pose: return T_b_a, the pose of frame a in frame b."""
    return _core.inverse(T_a_b)


def between(T_w_a: ArrayLike, T_w_b: ArrayLike) -> Array:
    """Return the pose of frame b in frame a, given both in a common frame w: T_a_b = T_w_a⁻¹ · T_w_b."""
    return _core.between(T_w_a, T_w_b)


def transform(T_a_b: ArrayLike, p_b: ArrayLike) -> Array:
    """Transform points (..., 2) from frame b into frame a."""
    a, p = np.asarray(T_a_b, dtype=float), np.asarray(p_b, dtype=float)
    c, s = np.cos(a[..., 2]), np.sin(a[..., 2])
    x = a[..., 0] + c * p[..., 0] - s * p[..., 1]
    y = a[..., 1] + s * p[..., 0] + c * p[..., 1]
    return np.stack([x, y], axis=-1)


def quarter_turn(v: Array) -> Array:
    """Rotate vectors (..., 2) counterclockwise by 90°."""
    return np.stack([-v[..., 1], v[..., 0]], axis=-1)


def rotation(theta: ArrayLike) -> Array:
    """Return the rotation matrices (..., 2, 2) of angles."""
    t = np.asarray(theta, dtype=float)
    turn = np.empty((*t.shape, 2, 2))
    turn[..., 0, 0] = turn[..., 1, 1] = np.cos(t)
    turn[..., 1, 0] = np.sin(t)
    turn[..., 0, 1] = -turn[..., 1, 0]
    return turn


def adjoint(T_a_b: ArrayLike) -> Array:
    """Return the adjoint matrices (..., 3, 3), for which T · Exp(ξ) = Exp(Ad(T) ξ) · T."""
    return _core.adjoint(T_a_b)


def _sinc_terms(theta: Array) -> tuple[Array, Array]:
    """Return sin θ / θ and (1 − cos θ) / θ, in a form that stays accurate near zero."""
    small = np.abs(theta) < 1e-4
    t = np.where(small, 1.0, theta)
    a = np.where(small, 1.0 - theta**2 / 6.0, np.sin(t) / t)
    b = np.where(small, theta / 2.0 - theta**3 / 24.0, 2.0 * np.sin(t / 2.0) ** 2 / t)
    return a, b


def exp(xi: ArrayLike) -> Array:
    """Return the pose after moving with the constant twist (vx, vy, omega) for one unit of time."""
    x = np.asarray(xi, dtype=float)
    a, b = _sinc_terms(x[..., 2])
    px = a * x[..., 0] - b * x[..., 1]
    py = b * x[..., 0] + a * x[..., 1]
    return _poses(px, py, x[..., 2])


def arc(twist: tuple[float, float, float], seconds: float) -> tuple[float, float, float]:
    """Return the displacement (x, y, theta) after holding one twist (vx, vy, omega) for ``seconds``.

    The angle is not wrapped. For a single twist, this is 20 times faster than :func:`exp`.
    """
    vx, vy, omega = twist
    half = omega * seconds / 2
    chord = seconds * (sin(half) / half) if half else seconds
    c, s = chord * cos(half), chord * sin(half)
    return c * vx - s * vy, s * vx + c * vy, 2 * half


def twist_of_arc(displacement: tuple[float, float, float], seconds: float) -> tuple[float, float, float]:
    """Return the constant twist that gives one displacement in ``seconds``. It is 20 times faster than :func:`log`."""
    x, y, theta = displacement
    half = remainder(theta, tau) / 2
    chord = seconds * (sin(half) / half) if half else seconds
    c = cos(half) / chord
    s = sin(half) / chord
    return c * x + s * y, c * y - s * x, 2 * half / seconds


def log(T_a_b: ArrayLike) -> Array:
    """Return the constant twist that moves frame a to frame b in one unit of time. This inverts :func:`exp`."""
    p = np.asarray(T_a_b, dtype=float)
    theta = wrap(p[..., 2])
    a, b = _sinc_terms(theta)
    d = a * a + b * b
    vx = (a * p[..., 0] + b * p[..., 1]) / d
    vy = (-b * p[..., 0] + a * p[..., 1]) / d
    return np.stack([vx, vy, theta], axis=-1)
