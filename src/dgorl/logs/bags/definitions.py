"""Message definitions: those stored in a bag, those of ROS itself, and those in a folder of ``.msg`` files."""

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from dgorl.errors import LogError
from dgorl.io.input_files import read_text
from dgorl.logs.bags.fields import MESSAGE, PLAIN
from dgorl.logs.bags.message_types import (
    BULK_TYPES,
    KIDNAP_STATUS,
    PX4_LOCAL_POSITION,
    PX4_ODOMETRY,
    STANDARD_TYPES,
    WHEEL_DROPS,
)

if TYPE_CHECKING:
    from rosbags.typesys.store import Typestore

_PX4_ODOMETRY_FIELDS = (
    "uint64 timestamp", "uint64 timestamp_sample", "uint8 pose_frame", "float32[3] position", "float32[4] q",
    "uint8 velocity_frame", "float32[3] velocity", "float32[3] angular_velocity", "float32[3] position_variance",
    "float32[3] orientation_variance", "float32[3] velocity_variance", "uint8 reset_counter", "int8 quality",
)  # fmt: skip
"""The fields of VehicleOdometry in PX4 1.14 and later. ROS 2 Humble bags, which are common, store no definitions."""
_PX4_POSITIONS = ("position",), ("x", "y", "z")
_PX4_HEADINGS = ("q",), ("heading", "xy_valid", "xy_reset_counter", "heading_reset_counter")
"""The sets of fields in which the releases of PX4 give a pose."""
_FLAG_DEFINITIONS = {
    KIDNAP_STATUS: "std_msgs/Header header\nbool is_kidnapped",
    WHEEL_DROPS[0]: "uint8 wheel\nuint8 state",
}
"""The messages with which a Create 3 and a Kobuki report a lift."""
_SEPARATOR = "=" * 80 + "\n"


def known_types(msgs: Path | None) -> Typestore:
    """Return the standard types of ROS 2 Humble, the last release whose bags store no definitions.

    They include the lift flags of known bases. Raises LogError if ``msgs`` is given but is not a folder.
    """
    from rosbags.typesys import Stores, get_types_from_msg, get_typestore

    if msgs is not None and not msgs.is_dir():
        raise LogError(msgs, None, "no such folder; --msgs takes a folder that contains .msg files")
    types = get_typestore(Stores.ROS2_HUMBLE)
    types.register({name: get_types_from_msg(text, name)[name] for name, text in _FLAG_DEFINITIONS.items()})
    return types


def types_of(stored: Iterable[tuple[str, str]], msgs: Path | None) -> Typestore:
    """Return the types of one bag file, given the name and stored definition of each.

    A stored definition takes precedence, unless it lacks a field that the readers expect of a standard type. One that
    cannot be parsed, such as that of a service, leaves its type undefined. Raises LogError for a ``.msg`` file that
    cannot be parsed.
    """
    from rosbags.typesys import Stores, get_types_from_msg, get_typestore

    names, parsed = set[str](), dict[str, Any]()
    standard = known_types(msgs).fielddefs
    expected = _with_dependencies(STANDARD_TYPES, standard)
    for name, text in stored:
        names.add(name)
        if text and name not in BULK_TYPES:
            with suppress(Exception):  # The parser raises several unrelated exception types.
                found = _parse(name, text)
                parsed |= {kind: each for kind, each in found.items() if _is_readable(kind, each, expected)}
    types, available = get_typestore(Stores.EMPTY), {**standard, **parsed}
    # Registering a type generates code, so the standard types are registered only if something may refer to them.
    types.register(available if msgs is not None else _with_dependencies(names, available))
    if msgs is not None:
        define(types, msgs, names)
    if PX4_ODOMETRY in names - types.fielddefs.keys():
        types.register(get_types_from_msg("\n".join(_PX4_ODOMETRY_FIELDS), PX4_ODOMETRY))
    return types


def define(types: Typestore, msgs: Path, wanted: Collection[str]) -> None:
    """Load the ``.msg`` files in the folder ``msgs`` into ``types``, to define the ``wanted`` types that are missing.

    Raises LogError for a file that cannot be parsed.
    """
    packages = {name.partition("/")[0] for name in set(wanted) - types.fielddefs.keys()}
    for file in sorted(msgs.rglob("*.msg")):
        _register(types, file, packages)


def _is_readable(kind: str, definition: Any, standard: Mapping[str, Any]) -> bool:
    """Return whether a definition has the fields that the readers use. ROS only adds fields to a ``standard`` one."""
    if kind in (PX4_ODOMETRY, PX4_LOCAL_POSITION):
        names = {name for name, _ in definition[1]}
        return all(any(names.issuperset(form) for form in forms) for forms in (_PX4_POSITIONS, _PX4_HEADINGS))
    return kind not in standard or all(field in definition[1] for field in standard[kind][1])


def _with_dependencies(names: Iterable[str], available: Mapping[str, Any]) -> dict[str, Any]:
    """Return the definitions of the named types and of all types nested in them."""
    found, pending = {}, list(names)
    while pending:
        if (name := pending.pop()) in available and name not in found:
            found[name] = available[name]
            for _, (code, detail) in available[name][1]:
                element_code, element = (code, detail) if code in (PLAIN, MESSAGE) else detail[0]
                if element_code == MESSAGE:
                    pending.append(element)
    return found


def _parse(name: str, text: str) -> dict[str, Any]:
    from rosbags.typesys import get_types_from_idl, get_types_from_msg

    if not text.startswith(f"{_SEPARATOR}IDL: "):
        return get_types_from_msg(text, name) if "/msg/" in name else {}
    parts = (get_types_from_idl(part.partition("\n")[2]) for part in text.split(_SEPARATOR)[1:])
    return {kind: fields for part in parts for kind, fields in part.items()}


def _register(types: Typestore, file: Path, packages: Collection[str]) -> None:
    """Add the message type that a ``.msg`` file defines to ``types``.

    The file's folder gives its ROS package. If the folder is not named after one of ``packages``, the type is added to
    all of them.
    """
    from rosbags.typesys import get_types_from_msg

    folder = file.parent.parent if file.parent.name == "msg" else file.parent
    for package in (folder.name,) if folder.name in packages else packages:
        name = f"{package}/msg/{file.stem}"
        if name not in types.fielddefs:
            try:
                text = read_text(file)
                types.register({name: get_types_from_msg(text, name)[name]})
            except Exception as error:  # The parser raises several unrelated exception types.
                cause = " ".join(str(error).split())
                raise LogError(file, None, f"this is not a valid message definition: {cause}") from error
