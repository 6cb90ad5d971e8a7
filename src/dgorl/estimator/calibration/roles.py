"""Lists the calibration parameters of a component, and tells the core which factors depend on each."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import lru_cache
from itertools import permutations
from typing import NamedTuple

from dgorl import _core
from dgorl.estimator.sensors.models import ODOMETRY_PARAMETERS, OFFSETS, SHARED, Parameter
from dgorl.estimator.store.segments import SegmentKey
from dgorl.sensing.kinds import KINDS

Links = tuple[tuple[str, tuple[int, ...] | None], ...]
"""Kinds of measurement, each with the pairs (a, b) of n members that have one, as n a + b, or None for all pairs."""


class Roles(NamedTuple):
    """The calibration parameters of a component, with the index of each, and their roles in the core."""

    parameters: tuple[Parameter, ...]
    indices: Mapping[Parameter, int]
    core: _core.ParameterRoles


@lru_cache(maxsize=8)
def find_roles(
    keys: tuple[SegmentKey, ...], known: tuple[Parameter, ...], of_robots: tuple[str, ...], links: Links
) -> Roles:
    """List the ``known`` parameters, then those named in ``of_robots`` for each robot, and then those of ``links``."""
    robots, n = [key.robot for key in keys], len(keys)
    parameters = [*known, *(Parameter(name, (key.robot,)) for key in keys if not key.beacon for name in of_robots)]
    for kind, codes in links:
        pairs = permutations(range(n), 2) if codes is None else (divmod(code, n) for code in codes)
        parameters += [Parameter(name, ()) for name in SHARED.get(kind, ()) if name]
        parameters += [offset_of(kind, robots[a], robots[b]) for a, b in pairs if kind in OFFSETS]
    indices = {parameter: k for k, parameter in enumerate(dict.fromkeys(parameters))}

    def find(row: Iterable[Parameter]) -> list[int]:
        return [indices.get(each, len(indices)) for each in row]

    odometry = [find(Parameter(name, (robot,)) for name in ODOMETRY_PARAMETERS) for robot in robots]
    sources = [
        (
            [find(offset_of(kind.name, a, b) for b in robots) for a in robots],
            find(Parameter(name, ()) for name in SHARED.get(kind.name, ("", "", ""))),
        )
        for kind in KINDS
    ]
    return Roles(tuple(indices), indices, _core.ParameterRoles(len(indices), odometry, sources))


def offset_of(kind: str, first: str, second: str) -> Parameter:
    """Return the offset parameter of one kind of measurement from one robot to another."""
    name, of_pair = OFFSETS.get(kind, ("", False))
    return Parameter(name, (min(first, second), max(first, second)) if of_pair else (first,))
