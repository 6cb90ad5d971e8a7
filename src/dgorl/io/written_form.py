"""Derives the JSON form of a dataclass or a named tuple from its annotations, so that a new field needs no other edit.

An instance becomes an object with a key for each field. An array becomes three numbers, or the upper triangle of a
covariance if its name says so. ``define_form`` states where a class differs from that.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import MISSING, dataclass, field, fields, is_dataclass
from functools import cache
from operator import attrgetter
from types import NoneType
from typing import Annotated, Any, NamedTuple, Union, get_args, get_origin, get_type_hints

import msgspec
import numpy as np

from dgorl.se2 import Array

_Number = Annotated[float, msgspec.Meta(ge=-1e100, le=1e100)]
"""A number whose square is still finite."""
_Upper = tuple[_Number, _Number, _Number, _Number, _Number, _Number]
_UPPER = np.ravel_multi_index(np.triu_indices(3), (3, 3))
_SYMMETRIC = np.array([[0, 1, 2], [1, 3, 4], [2, 4, 5]])


@dataclass(frozen=True)
class Rules:
    """How the written form of a class differs from its fields."""

    left_out: Collection[str] = ()
    optional: Collection[str] = ()
    """The fields without a default that ``build`` supplies if their keys are missing."""
    omitted_if_none: Collection[str] = ()
    null_means: Mapping[str, object] = field(default_factory=dict)
    """The value of each field that JSON can only write as null, such as infinity."""
    derived: Mapping[str, Any] = field(default_factory=dict)
    """The type of each further key. ``derive`` returns their values in this order."""
    derive: Callable[[Any], Sequence[object]] = lambda _: ()
    order: Sequence[str] = ()
    """These keys come first. All others follow in the order of the fields."""
    tag: str | None = None
    """The value of the key ``type``."""
    build: Callable[..., object] | None = None
    """Creates an instance from all keys that were read, in place of the class."""


class _Codec(NamedTuple):
    """The written type of a value, and the conversions to it and back. None stands for no change."""

    written: Any
    write: Callable[[Any], Any] | None = None
    read: Callable[[Any], Any] | None = None


_rules: dict[type, Rules] = {}
_encoder = msgspec.json.Encoder(enc_hook=lambda scalar: scalar.item())  # NumPy's numbers


def define_form(kind: type, rules: Rules) -> None:
    """State the rules of a class, before its first instance is written or read."""
    _rules[kind] = rules


def write_json(instance: object) -> bytes:
    """Return an instance as one line of JSON, without a line break."""
    return _encoder.encode(_form_of(type(instance)).write(instance))


def write_plain(instance: object) -> Any:
    """Return an instance as dictionaries, lists and the other values that JSON has."""
    return msgspec.json.decode(write_json(instance))


def read_json[T](kind: type[T], text: str | bytes) -> T:
    """Return the instance that a JSON text holds. Unknown keys are ignored. Raises msgspec.MsgspecError."""
    form = _form_of(kind)
    instance: T = form.read(form.decoder.decode(text))
    return instance


class _Form:
    """The struct that stands for a class in JSON, and the conversions to it and back."""

    def __init__(self, kind: Any) -> None:
        self._kind = kind
        rules = self._rules = _rules.get(kind, Rules())
        hints = get_type_hints(kind)
        self._names = [name for name in _has_default(kind) if name not in rules.left_out]
        self._get = attrgetter(*self._names)
        codecs = {name: _find_codec(hints[name], name) for name in self._names}
        self._writers = [(name, codec.write) for name, codec in codecs.items() if codec.write is not None]
        self._readers = [(name, codec.read) for name, codec in codecs.items() if codec.read is not None]
        types = {name: codec.written for name, codec in codecs.items()} | dict(rules.derived)
        types |= {name: types[name] | None for name in rules.null_means}
        required = {name for name, has_default in _has_default(kind).items() if not has_default} - {*rules.optional}
        keys = dict.fromkeys([*(name for name in rules.order if name in types), *types])
        layout = [(key, types[key], msgspec.NODEFAULT if key in required else msgspec.UNSET) for key in keys]
        self.struct = msgspec.defstruct(kind.__name__, layout, kw_only=True, tag=rules.tag, gc=False)
        self.decoder = msgspec.json.Decoder(self.struct)

    def write(self, instance: object) -> msgspec.Struct:
        rules = self._rules
        values = dict(zip(self._names, self._get(instance), strict=True))
        for name, write in self._writers:
            if (value := values[name]) is not None:
                values[name] = write(value)
        for name in rules.omitted_if_none:
            if values[name] is None:
                del values[name]
        values.update(zip(rules.derived, rules.derive(instance), strict=True))
        return self.struct(**values)

    def read(self, written: msgspec.Struct) -> Any:
        rules = self._rules
        values = {key: value for key, value in msgspec.structs.asdict(written).items() if value is not msgspec.UNSET}
        for name, read in self._readers:
            if (value := values.get(name)) is not None:
                values[name] = read(value)
        for name, meaning in rules.null_means.items():
            if values[name] is None:
                values[name] = meaning
        if rules.build is not None:
            return rules.build(**values)
        for name in rules.derived:
            values.pop(name, None)
        return self._kind(**values)


_form_of: Callable[[Any], _Form] = cache(_Form)


def _has_default(kind: Any) -> dict[str, bool]:
    """Return for each field of a class whether it has a default."""
    if is_dataclass(kind):
        return {each.name: each.default is not MISSING or each.default_factory is not MISSING for each in fields(kind)}
    return {name: name in kind._field_defaults for name in kind._fields}


def _find_codec(hint: Any, name: str) -> _Codec:
    """Return the codec of a field's type. Its conversions never get None."""
    origin, arguments = get_origin(hint), get_args(hint)
    if hint == Array and name.endswith("covariance"):
        return _Codec(_Upper, lambda matrix: matrix.take(_UPPER).tolist(), lambda upper: np.array(upper)[_SYMMETRIC])
    if hint == Array:
        return _Codec(tuple[_Number, _Number, _Number], np.ndarray.tolist, np.array)
    if is_dataclass(hint) or hasattr(hint, "_fields"):
        form = _form_of(hint)
        return _Codec(form.struct, form.write, form.read)
    if origin is Union:
        (present,) = (each for each in arguments if each is not NoneType)
        inner = _find_codec(present, name)
        return inner._replace(written=inner.written | None)
    if origin is Mapping:
        inner = _find_codec(arguments[1], name)
        written = dict.__class_getitem__((arguments[0], inner.written))
        return _Codec(written, _for_values(inner.write) or dict, _for_values(inner.read))
    if origin is tuple and arguments[-1] is ...:
        inner = _find_codec(arguments[0], name)
        return _Codec(tuple.__class_getitem__((inner.written, ...)), _for_items(inner.write), _for_items(inner.read))
    return _Codec(_Number if hint is float else hint)


def _for_values(convert: Callable[[Any], Any] | None) -> Callable[[Any], Any] | None:
    return None if convert is None else lambda mapping: {key: convert(value) for key, value in mapping.items()}


def _for_items(convert: Callable[[Any], Any] | None) -> Callable[[Any], Any] | None:
    return None if convert is None else lambda items: tuple(map(convert, items))
