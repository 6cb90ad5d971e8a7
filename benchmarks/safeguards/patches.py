"""Changes the estimator in this process for a while, and finds out whether a change would affect a replay."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from importlib import import_module
from typing import Any, NamedTuple


class Switch(NamedTuple):
    """How one safeguard is switched off. A *target* is written ``module:attribute``, below ``dgorl.estimator``."""

    title: str
    changes: Mapping[str, object]
    """The new value of each target."""
    families: tuple[str, ...] = ()
    """The families of the gate for which it was built. Without any, all count."""
    decision: str | None = None
    """A pure function through which all its effects pass. Teams in which no result would change need no replay."""

    def combined_with(self, other: Switch) -> Switch:
        """Return the switch for both safeguards."""
        families = tuple(dict.fromkeys(self.families + other.families)) if self.families and other.families else ()
        decision = self.decision if self.decision == other.decision else None
        return Switch(f"{self.title} + {other.title}", {**self.changes, **other.changes}, families, decision)


def resolve(target: str) -> tuple[Any, str]:
    """Return the object that holds a target, and the target's name in it. Raises AttributeError if there is none."""
    module, _, path = target.partition(":")
    *owners, name = path.split(".")
    owner = import_module(f"dgorl.estimator.{module}")
    for each in owners:
        owner = getattr(owner, each)
    getattr(owner, name)
    return owner, name


@contextmanager
def applied(changes: Mapping[str, object]) -> Iterator[None]:
    """Give some targets new values, even in frozen dataclasses, and restore the old ones afterward."""
    with ExitStack() as stack:
        for target, value in changes.items():
            owner, name = resolve(target)
            assign = setattr if isinstance(owner, type) else object.__setattr__
            stack.callback(assign, owner, name, getattr(owner, name))
            assign(owner, name, value)
        yield


@contextmanager
def watching(switches: Mapping[str, Switch]) -> Iterator[set[str]]:
    """Yield a set that collects the names of the switches that would have changed a decision, or that have none."""
    acting = {name for name, each in switches.items() if each.decision is None}
    targets = {each.decision for each in switches.values() if each.decision}
    watchers = {
        target: _watch(target, [item for item in switches.items() if item[1].decision == target], acting)
        for target in targets
    }
    with applied(watchers):
        yield acting


def _watch(target: str, switches: Iterable[tuple[str, Switch]], acting: set[str]) -> object:
    decide = getattr(*resolve(target))

    def decide_both_ways(*arguments: object, **options: object) -> object:
        result = decide(*arguments, **options)
        for name, switch in switches:
            if name not in acting:
                with applied({target: decide}), applied(switch.changes):
                    if getattr(*resolve(target))(*arguments, **options) != result:
                        acting.add(name)
        return result

    return decide_both_ways
