"""What can befall the robots of a closed loop, and the limits of their wheels. Times are seconds of the simulation."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from math import inf, isfinite
from numbers import Real

import numpy as np

from dgorl.errors import ConfigurationError
from dgorl.se2 import Array

_ROUNDING_S = 1e-9
"""A delay of whole steps must not take one step more."""


def _expect_time(owner: object, **values: float) -> None:
    for name, value in values.items():
        if not isinstance(value, Real) or not 0 <= float(value) < inf:
            wanted = "a finite number of at least 0 seconds"
            raise ConfigurationError(f"{type(owner).__name__}: {name} must be {wanted}, got {value!r}")


@dataclass(frozen=True)
class Outage:
    """The network fails ``at`` this time for ``duration`` seconds.

    Each robot then has only its own odometry and its own ranges. It receives the rest afterward.
    """

    at: float
    duration: float
    robot: str | None = None
    """The only robot that is cut off, if the others still reach each other."""

    def __post_init__(self) -> None:
        _expect_time(self, at=self.at, duration=self.duration)


@dataclass(frozen=True)
class PowerLoss:
    """A ``robot`` dies ``at`` this time, and brakes. If its ``radio_answers``, its peers keep their ranges."""

    robot: str
    at: float
    radio_answers: bool = False

    def __post_init__(self) -> None:
        _expect_time(self, at=self.at)


@dataclass(frozen=True)
class Kidnapping:
    """A ``robot`` is carried to a true ``pose`` (x, y, theta) ``at`` this time, which none of its sensors notices.

    If that ``is_reported``, the estimator is told, as by ``moved`` on a real robot.
    """

    robot: str
    at: float
    pose: Sequence[float]
    is_reported: bool = False

    def __post_init__(self) -> None:
        _expect_time(self, at=self.at)
        if np.shape(self.pose) != (3,) or not all(isinstance(x, Real) and isfinite(x) for x in self.pose):
            raise ConfigurationError(f"Kidnapping: pose must be a finite (x, y, theta), got {self.pose!r}")


@dataclass(frozen=True)
class Episode:
    """A trouble of a ``robot`` that begins ``at`` this time, and may end."""

    robot: str
    at: float
    duration: float = field(default=inf, kw_only=True)
    """In seconds. By default, the trouble never ends."""

    def __post_init__(self) -> None:
        _expect_time(self, at=self.at)
        if self.duration != inf:
            _expect_time(self, duration=self.duration)


@dataclass(frozen=True)
class Latency(Episode):
    """An episode in which something waits in a queue. The queue empties at once when the episode ends."""

    delay: float
    """In seconds."""

    def __post_init__(self) -> None:
        super().__post_init__()
        _expect_time(self, delay=self.delay)

    def postpone(self, now: float) -> float:
        """Return the time in seconds at which the queue releases what enters it at ``now``."""
        return min(now + self.delay, self.at + self.duration) - _ROUNDING_S


@dataclass(frozen=True)
class LateData(Latency):
    """The measurements of a ``robot`` and of its links arrive late, from the time ``at`` on.

    They reach every estimator after the ``delay``, with their true timestamps.
    """

    only_ranges: bool = field(default=False, kw_only=True)
    """Whether its odometry and its gyro stay on time."""


@dataclass(frozen=True)
class LateCommands(Latency):
    """The base of a ``robot`` obeys each command only after a ``delay``, from the time ``at`` on."""


@dataclass(frozen=True)
class StuckRadio(Episode):
    """The radio of a ``robot`` hangs ``at`` this time. Each of its links repeats one range, with new timestamps."""


@dataclass(frozen=True)
class DeadBand(Episode):
    """From the time ``at`` on, each wheel of a ``robot`` stands while it is asked for less than a ``speed``."""

    speed: float
    """In m/s. The distance between the wheels is the ``track`` of ``Wheels``."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if not isinstance(self.speed, Real) or not 0 <= float(self.speed) < inf:
            raise ConfigurationError(f"DeadBand: speed must be at least 0 m/s, got {self.speed!r}")

    def apply(self, v: float, omega: float, track: float) -> tuple[float, float]:
        """Return the speed and the turn rate that remain of a command."""
        wanted = v - omega * track / 2, v + omega * track / 2
        left, right = (each if abs(each) >= self.speed else 0.0 for each in wanted)
        return (left + right) / 2, (right - left) / track


Trouble = Outage | PowerLoss | Kidnapping | LateData | LateCommands | StuckRadio | DeadBand


@dataclass(frozen=True)
class Wheels:
    """The limits of a differential drive. The defaults are those of a small indoor robot."""

    acceleration: float = 1.0
    """In m/s². It also limits braking."""
    turn_acceleration: float = 4.0
    """In rad/s²."""
    top_speed: float = 1.0
    """Of each wheel, in m/s. A command that needs more is slowed down along its arc."""
    track: float = 0.3
    """The distance between the wheels, in meters."""
    least_speed: float = 0.0
    """A robot does not move if both wheels would be slower than this, in m/s."""

    def __post_init__(self) -> None:
        for name, value in vars(self).items():
            if not isinstance(value, Real) or not (0 < float(value) < inf or (name == "least_speed" and value == 0)):
                raise ConfigurationError(f"Wheels: {name} must be a positive number, got {value!r}")

    def saturate(self, commands: Array) -> Array:
        """Return the speeds and turn rates (N, 2) that the wheels can hold."""
        fastest = np.abs(commands) @ [1.0, self.track / 2]
        shares = np.where(fastest < self.least_speed, 0.0, self.top_speed / np.maximum(fastest, self.top_speed))
        return np.asarray(commands * shares[:, None])

    def limit_change(self, changes: Array, seconds: float) -> Array:
        """Return the part of some changes of speed and turn rate (N, 2) that is possible in this time."""
        most = np.array([self.acceleration, self.turn_acceleration]) * seconds
        return np.asarray(np.clip(changes, -most, most))
