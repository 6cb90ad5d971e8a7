"""Parses command-line arguments into a frozen dataclass, whose field docstrings are the help texts."""

import io
import re
import shutil
import sys
import textwrap
from collections.abc import Callable, Sequence
from contextlib import nullcontext, redirect_stderr
from pathlib import Path
from typing import Annotated, Any, Literal, Optional, get_args, get_origin

import tyro
from tyro.conf import FlagCreatePairsOff, Positional, UseAppendAction, arg
from tyro.constructors import ConstructorRegistry, PrimitiveConstructorSpec, PrimitiveTypeInfo

from dgorl.io.text import nearest, printable

_NO_HINT = ""
"""Suppresses tyro's hint "(default: None)". Instead, an option's docstring says what happens if it is omitted."""
# For `X | None`, tyro loads typeguard, which takes 8 MB. The options of a robot's commands therefore use Optional.
Endpoint = Annotated[Optional[str], arg(metavar="ENDPOINT", help_behavior_hint=_NO_HINT)]  # noqa: UP045
Seconds = Annotated[Optional[float], arg(metavar="SECONDS", help_behavior_hint=_NO_HINT)]  # noqa: UP045
Folder = Annotated[Optional[Path], arg(metavar="DIR", help_behavior_hint=_NO_HINT)]  # noqa: UP045
FromTime = Annotated[str | None, arg(name="from", metavar="TIME", help_behavior_hint="")]
UntilTime = Annotated[str | None, arg(metavar="TIME", help_behavior_hint="")]
File = Annotated[Optional[Path], arg(metavar="FILE", help_behavior_hint=_NO_HINT)]  # noqa: UP045
TopicMap = Annotated[Path | None, arg(aliases=("--topic-map",), metavar="FILE", help_behavior_hint=_NO_HINT)]
OutFolder = Annotated[Path | None, arg(metavar="DIR", help_behavior_hint=_NO_HINT, aliases=("-o",))]
OutFile = Annotated[Path | None, arg(metavar="FILE", help_behavior_hint=_NO_HINT, aliases=("-o",))]
LogPath = Annotated[Path | None, arg(metavar="LOG", help_behavior_hint=_NO_HINT)]
LogArgument = Positional[Annotated[Path, arg(metavar="LOG")]]
Names = UseAppendAction[Annotated[tuple[str, ...], arg(metavar="NAME", help_behavior_hint="(repeatable)")]]
Window = Annotated[str | None, arg(metavar="SECONDS|all", help_behavior_hint=_NO_HINT)]
Seed = Annotated[int | None, arg(metavar="INT", help_behavior_hint=_NO_HINT)]

LOOPBACK = "127.0.0.1"
"""The default address of the live view, which only this machine can reach."""


def one_of(choices: Sequence[str]) -> PrimitiveConstructorSpec[str]:
    """Return a parser for an option that takes one of the choices, and suggests the nearest one after a typo."""

    def read(texts: list[str]) -> str:
        if texts[0] not in choices:
            raise ValueError(f"`{texts[0]}` is not one of {', '.join(choices)}{nearest(texts[0], choices)}")
        return texts[0]

    return PrimitiveConstructorSpec(
        nargs=1,
        metavar="NAME",
        instance_from_str=read,
        is_instance=lambda value: value in choices,
        str_from_instance=lambda value: [value],
    )


_registry = ConstructorRegistry()
_ANCHOR_COMMANDS = ("demo", "simulate", "radios")
_DECORATION = re.compile(r"\x1b\[[\d;]*m|╭.*|[\u2500-\u257f]")
"""Matches the colors, the title and the box that tyro draws around an error."""


def parse[T](
    options: type[T],
    command: str,
    description: str | None,
    arguments: Sequence[str],
    *,
    report: Callable[[str], None] | None = None,
    default: T | None = None,
) -> T:
    """Parse the arguments of ``dgorl COMMAND``. Raises SystemExit after printing help (0) or a usage error (2).

    If ``report`` is given, it receives a usage error as one line, which is then not printed. ``default`` supplies the
    values of all omitted options, including the required ones. Raises LogError for a faulty file of anchors.
    """
    if command in _ANCHOR_COMMANDS:
        arguments = _expand_anchor_file(arguments, command)
    captured = io.StringIO()
    # tyro echoes arguments unescaped, and a shell glob can turn a file name with control characters into one.
    is_printable = all(argument == printable(argument) for argument in arguments)
    try:
        with _registry, nullcontext() if is_printable and report is None else redirect_stderr(captured):
            return tyro.cli(
                options,
                prog=f"dgorl {command}",
                description=_format_description(description or ""),
                args=arguments,
                default=tyro.MISSING_NONPROP if default is None else default,
                config=(FlagCreatePairsOff,),
            )
    finally:
        if report is None:
            for line in captured.getvalue().splitlines():
                print(printable(line), file=sys.stderr)
        elif error := captured.getvalue():
            report(" ".join(_DECORATION.sub(" ", error).split()))


def _expand_anchor_file(arguments: Sequence[str], command: str) -> list[str]:
    """Replace ``--anchors FILE.yaml`` by the options that it stands for. They come first, so that the user's win."""
    for k, argument in enumerate(arguments):
        option, has_value, value = argument.partition("=")
        end = k + 1 if has_value else k + 2
        name = value if has_value else "".join(arguments[k + 1 : end])
        if option == "--anchors" and name.lower().endswith((".yaml", ".yml")):
            from dgorl.cli.anchor_file import read_anchor_options  # It loads PyYAML and msgspec, which is slow.

            options = read_anchor_options(
                Path(name), counts_from_antennas=command != "radios", keeps_names=command == "demo"
            )
            return [*options, *arguments[:k], *arguments[end:]]
    return list(arguments)


def _format_description(documentation: str) -> str:
    """Wrap the first paragraph of a command's docstring to the terminal width, and leave its examples unchanged."""
    summary, _, examples = documentation.strip().partition("\n\n")
    return f"{textwrap.fill(' '.join(summary.split()), shutil.get_terminal_size().columns)}\n\n{examples}".strip()


@_registry.primitive_rule
def _comma_separated(info: PrimitiveTypeInfo) -> PrimitiveConstructorSpec[Any] | None:
    """Parse a tuple of fixed choices from one comma-separated argument, such as ``range,rssi``."""
    inner = get_args(info.type)
    if get_origin(info.type) is not tuple or len(inner) != 2 or get_origin(inner[0]) is not Literal:
        return None
    choices = get_args(inner[0])

    def read(texts: list[str]) -> tuple[str, ...]:
        chosen = tuple(texts[0].split(","))
        for word in chosen:
            if word not in choices:
                raise ValueError(f"`{word}` is not one of {', '.join(choices)}")
        return chosen

    return PrimitiveConstructorSpec(
        nargs=1,
        metavar=",".join(choices),
        instance_from_str=read,
        is_instance=lambda value: isinstance(value, tuple) and all(word in choices for word in value),
        str_from_instance=lambda value: [",".join(value)],
    )


@_registry.primitive_rule
def _points(info: PrimitiveTypeInfo) -> PrimitiveConstructorSpec[Any] | None:
    """Parse the positions or poses in one argument, such as ``"1,2 -3,4.5"``, or their number if that is allowed."""
    position = tuple[float, float]
    metavars: dict[Any, str] = {
        tuple[position, ...]: '"X,Y ..."',
        tuple[position | tuple[float, float, float], ...]: '"X,Y[,YAW] ..."',
        int | tuple[position, ...]: 'N|FILE.yaml|"X,Y ..."',
    }
    metavar = next((text for kind, text in metavars.items() if kind == info.type), None)
    if metavar is None:
        return None

    def read(texts: list[str]) -> Any:
        from dgorl.io.setting_types import of_type  # It loads msgspec, which would slow the start of every command.

        if int in get_args(info.type) and re.fullmatch(r"-?\d+", texts[0]):
            return int(texts[0])
        words = re.sub(r"\s*,\s*", ",", texts[0]).replace(";", " ").split()
        try:
            points = tuple(tuple(map(float, word.split(","))) for word in words)
            return of_type(points, info.type)
        except TypeError, ValueError:
            raise ValueError(f"write {metavar} with numbers in meters, got `{texts[0]}`") from None

    def write(value: Any) -> list[str]:
        return [str(value) if isinstance(value, int) else " ".join(",".join(map(str, each)) for each in value)]

    return PrimitiveConstructorSpec(
        nargs=1,
        metavar=metavar,
        instance_from_str=read,
        is_instance=lambda value: isinstance(value, int | tuple),
        str_from_instance=write,
    )


@_registry.primitive_rule
def _text_or_none(info: PrimitiveTypeInfo) -> PrimitiveConstructorSpec[Any] | None:
    """Parse optional text, where the argument ``none`` stands for None."""
    if set(get_args(info.type)) != {str, type(None)}:
        return None
    return PrimitiveConstructorSpec(
        nargs=1,
        metavar="TEXT",
        instance_from_str=lambda texts: None if texts[0] == "none" else texts[0],
        is_instance=lambda value: value is None or isinstance(value, str),
        str_from_instance=lambda value: ["none" if value is None else value],
    )
