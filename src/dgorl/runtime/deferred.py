"""Fields of frozen dataclasses that are computed when they are first read.

Most programs read only the poses of an estimate, and texts and maneuvers can cost as much as these. A deferred field
behaves like any other, in comparisons, copies and pickles too. Its function must not depend on anything that changes.
"""

from collections.abc import Callable, Mapping
from typing import Any


class _WithDictionary:
    """Gives instances a dictionary, which ``_stored`` returns without computing anything."""


_stored: Callable[[object], dict[str, Any]] = vars(_WithDictionary)["__dict__"].__get__


class Deferring(_WithDictionary):
    """The base of a dataclass with :func:`deferrable` fields."""

    __slots__ = ("_deferred",)
    _deferred: Mapping[str, Callable[[], object]]

    @property
    def __dict__(self) -> dict[str, Any]:  # type: ignore[override]
        """The values of all fields."""
        for name in getattr(self, "_deferred", ()):
            getattr(self, name)
        return _stored(self)

    def __getstate__(self) -> dict[str, Any]:
        return dict(vars(self))


class _Field:
    """Computes a field that the instance does not hold yet. The class keeps the field's default."""

    def __init__(self, name: str, default: object) -> None:
        self._name, self._default = name, default

    def __get__(self, instance: Deferring | None, owner: type) -> object:
        if instance is None:
            return self._default
        pending = getattr(instance, "_deferred", {})
        if (compute := pending.get(self._name)) is None:  # Another thread may have just stored it.
            return _stored(instance).get(self._name, self._default)
        value = _stored(instance).setdefault(self._name, compute())
        # The function is dropped, because it may keep much memory alive.
        object.__setattr__(instance, "_deferred", {k: each for k, each in pending.items() if k != self._name})
        return value


def deferrable[T: Deferring](*names: str) -> Callable[[type[T]], type[T]]:
    """Return a class decorator that lets :func:`defer` defer these fields of a dataclass."""

    def decorate(cls: type[T]) -> type[T]:
        for name in names:
            setattr(cls, name, _Field(name, getattr(cls, name, None)))
        return cls

    return decorate


def defer[T: Deferring](instance: T, **computations: Callable[[], object]) -> T:
    """Replace some fields of a new instance with the functions that compute them, and return it."""
    for name in computations:
        _stored(instance).pop(name, None)
    object.__setattr__(instance, "_deferred", {**getattr(instance, "_deferred", {}), **computations})
    return instance


class cached[V]:
    """A ``cached_property`` that computes no deferred field. It takes no lock, so two threads may both compute it.

    :func:`changed` would copy its value, so it must not be used in a class whose instances that function changes.
    """

    def __init__(self, compute: Callable[[Any], V]) -> None:
        self._compute, self.__doc__ = compute, compute.__doc__

    def __get__(self, instance: object, owner: type) -> V:
        if instance is None:
            return self  # type: ignore[return-value]
        value = self._compute(instance)
        object.__setattr__(instance, self._compute.__name__, value)
        return value


def changed[T: Deferring](instance: T, **values: object) -> T:
    """Return a copy with some other values. Unlike ``dataclasses.replace``, this computes no deferred field."""
    copy = object.__new__(type(instance))
    if (pending := getattr(instance, "_deferred", {})) and not pending.keys().isdisjoint(values):
        pending = {name: each for name, each in pending.items() if name not in values}
    object.__setattr__(copy, "_deferred", pending)  # Reading an empty slot is slow.
    _stored(copy).update(_stored(instance), **values)
    return copy
