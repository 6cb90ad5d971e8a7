"""The declaration of a group."""

from cmath import isfinite
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from math import inf
from numbers import Real

from dgorl.errors import ConfigurationError
from dgorl.io.text import brief
from dgorl.measurements import valid_name

_EXAMPLE = 'write Group("r1", {"r2": (0.0, 1.5), "r3": (0.0, -1.5)})'
_FARTHEST_M = 100.0


@dataclass(frozen=True)
class Group:
    """Robots that share a load, and move as one body. Invalid values raise ConfigurationError."""

    leader: str
    """The member in whose frame the slots and the outline lie."""
    slots: Mapping[str, Sequence[float]]
    """The position (x, y) of each other member in meters, by name."""
    outline: Sequence[Sequence[float]] = ()
    """The corners (x, y) of the load in meters and in order. The lines between the members always count too."""
    _: KW_ONLY
    slack: float = 0.25
    """By how many meters the distance between two members may change."""
    largest_error: float = 1.0
    """The limit on 2σ of each member's position in the leader's frame, in meters."""

    def __post_init__(self) -> None:
        if not isinstance(self.slots, Mapping) or not self.slots or self.leader in list(self.slots):
            raise ConfigurationError(f"a group needs a leader, and a slot for each other member; {_EXAMPLE}")
        for name in (self.leader, *self.slots):
            if not valid_name(name):
                raise ConfigurationError(f"{brief(repr(name))} is not the name of a robot; {_EXAMPLE}")
        for name in ("slack", "largest_error"):
            value = getattr(self, name)
            if not isinstance(value, Real) or not 0 < float(value) < inf:
                raise ConfigurationError(f"a group's {name} must be a positive number of meters, got {value!r}")
        places = _read_points(self.slots.values(), "slots")
        if len({0j, *places}) <= len(places):
            raise ConfigurationError("two members of a group have the same slot; the leader's is (0, 0)")
        corners = _read_points(self.outline, "outline")
        # The copies keep a declared group from changing with the caller's lists.
        object.__setattr__(self, "slots", {name: (p.real, p.imag) for name, p in zip(self.slots, places, strict=True)})
        object.__setattr__(self, "outline", tuple((each.real, each.imag) for each in corners))


def find_slots(group: Group) -> dict[str, complex]:
    """Return the slots of all members, the leader's first."""
    return {group.leader: 0j} | {name: complex(*slot) for name, slot in group.slots.items()}


def check_groups(groups: Sequence[Group]) -> None:
    """Raise TypeError for anything but groups, and ConfigurationError if they share a member."""
    members: set[str] = set()
    for group in groups:
        if not isinstance(group, Group):
            raise TypeError(f"declare takes groups, not a {type(group).__name__}; {_EXAMPLE}")
        if shared := members.intersection(find_slots(group)):
            raise ConfigurationError(f"{min(shared)} is in two groups; a robot can belong to only one")
        members.update(find_slots(group))


def _read_points(points: Iterable[Sequence[float]], name: str) -> list[complex]:
    problem = f"a group's {name} must have points (x, y) in meters, within {_FARTHEST_M:g} m of its leader"
    try:
        found = [complex(float(x), float(y)) for x, y in points]
    except TypeError, ValueError:
        raise ConfigurationError(problem) from None
    if not all(isfinite(each) and abs(each) <= _FARTHEST_M for each in found):
        raise ConfigurationError(problem)
    return found
