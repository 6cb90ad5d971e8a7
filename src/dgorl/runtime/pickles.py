"""Lets a dataclass load the pickles of earlier releases, which lack its newer fields."""

from dataclasses import fields
from typing import Any


def restorable[T: type](cls: T) -> T:
    """Decorate a frozen dataclass, so that the fields that a pickle lacks get their defaults."""
    names = [field.name for field in fields(cls)]

    def restore(self: Any, state: dict[str, Any] | list[Any]) -> None:
        values = state if isinstance(state, dict) else dict(zip(names, state, strict=False))  # Slots give a list.
        if all(map(values.__contains__, names)):
            for name, value in values.items():
                object.__setattr__(self, name, value)
        else:
            self.__init__(**values)

    cls.__setstate__ = restore  # type: ignore[attr-defined]
    return cls
