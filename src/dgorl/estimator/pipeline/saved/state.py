"""The saved state as plain data, which a journal stores as JSON. Times are in seconds."""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field, replace

import numpy as np

from dgorl.estimator.sensors.noise import Noise
from dgorl.measurements import Fix
from dgorl.se2 import Array


@dataclass(frozen=True)
class SavedMember:
    """The pose of a robot or beacon in its component's frame, and the end of its odometry in that ``epoch``."""

    name: str
    epoch: int
    pose: tuple[float, float, float]
    seen_until: float
    is_unconfirmed: bool = False
    """Whether it is switched on, but its pose is still unverified."""
    sources: tuple[bool, ...] = ()
    """For each source of its fixes that agrees with the world frame, whether it has a heading."""


@dataclass(frozen=True)
class SavedComponent:
    """Tracked poses, and the upper triangle of the joint covariance of their right perturbations."""

    members: tuple[SavedMember, ...]
    upper: tuple[float, ...]
    has_world: bool

    def __post_init__(self) -> None:
        size = 3 * len(self.members)
        if len(self.upper) != size * (size + 1) // 2:
            raise ValueError("the covariance does not fit the members")

    @property
    def covariance(self) -> Array:
        """The whole covariance (3n, 3n)."""
        matrix = np.zeros((3 * len(self.members),) * 2)
        matrix[np.triu_indices(len(matrix))] = self.upper
        return matrix + np.triu(matrix, 1).T

    def among(self, names: Collection[str]) -> SavedComponent:
        """Return the marginal of the members with these names."""
        rows = np.repeat([each.name in names for each in self.members], 3).astype(bool)
        members = tuple(each for each in self.members if each.name in names)
        return replace(self, members=members, upper=pack(self.covariance[np.ix_(rows, rows)]))

    def with_members(self, convert: Callable[[SavedMember], SavedMember]) -> SavedComponent:
        """Return the component with a function applied to each member."""
        return replace(self, members=tuple(map(convert, self.members)))

    def without_world(self) -> SavedComponent:
        """Return the component with only the poses of its members relative to each other."""
        return replace(self.with_members(lambda each: replace(each, sources=())), has_world=False)


@dataclass(frozen=True)
class OutdatedFixes:
    """Selects the fixes that were made with an earlier survey of the site. Journals and peers still deliver them."""

    until: float | None = None
    """All earlier fixes are outdated. None stands for the first update of the run."""
    docks: tuple[tuple[float, ...], ...] = ()
    """The earlier poses of the docks, which a peer reports until it has reloaded too."""

    def __contains__(self, fix: Fix) -> bool:
        if self.until is not None and fix.stamp < self.until:
            return True
        return (fix.x, fix.y, fix.theta) in self.docks


@dataclass(frozen=True)
class SavedState:
    """What the checkpoint at ``stamp`` has concluded from the measurements since ``began``."""

    stamp: float
    began: float
    components: tuple[SavedComponent, ...]
    calibration: Mapping[str, Mapping[str, tuple[float, float]]]
    """The mean and the variance of each parameter, by robot and name. The empty name stands for the team."""
    jumps: tuple[tuple[str, str, int], ...]
    has_fixes: bool = False
    has_other_sensors: bool = False
    """Whether the poses were estimated with other settings of the sensors."""
    distrusted: tuple[tuple[str, float], ...] = ()
    """See ``WorldFrame.distrusted``."""
    noise: Mapping[str, Noise] = field(default_factory=dict)
    """See ``Checkpoint.noise``. Poses that were estimated in clutter would contradict the ranges without it."""
    outdated: OutdatedFixes | None = None

    @property
    def members(self) -> list[SavedMember]:
        """The members of all components."""
        return [each for component in self.components for each in component.members]

    def among(self, names: Collection[str]) -> SavedState:
        """Return the state with only the poses of these members."""
        return replace(self, components=tuple(each.among(names) for each in self.components))


def pack(covariance: Array) -> tuple[float, ...]:
    """Return the upper triangle of a matrix."""
    return tuple(covariance[np.triu_indices(len(covariance))].tolist())
