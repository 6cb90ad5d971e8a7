"""Generate the references of commands, settings and the Python API from the code. hooks.py adds them to the site."""

import dataclasses
import inspect
import json
import re
import runpy
import textwrap
from collections.abc import Iterator, Mapping
from importlib import import_module
from pathlib import Path
from types import UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin, get_type_hints

from tyro.conf import OmitArgPrefixes, Positional

import dgorl
from dgorl.cli.main import COMMANDS, EXIT_CODES
from dgorl.configuration import Configuration
from dgorl.io.text import as_dict
from dgorl.runtime.field_docs import FIELDS_HEADING, field_docstrings

MIN_SHARED_OPTIONS = 6
RUN_OPTIONS = re.compile(
    r"\| `(--map, --topic-map FILE|--msgs DIR|--landmarks|--truth FILE|--no-report|\[LOG \.\.\.\])`"
    r"|\| `--json` \|  \| Print [\w ]+ as one JSON object\. \|"
)
"""The rows of options that mean the same in every command, so that only `run` describes them."""
POSITIONAL, UNPREFIXED = (get_args(marker[int])[1] for marker in (Positional, OmitArgPrefixes))

COMMANDS_INTRODUCTION = """\
`dgorl COMMAND --help` shows the same options. `dgorl --version` prints the version, and
`dgorl --install-completion` sets up tab completion for your shell.
"""
API_INTRODUCTION = """\
Import these names from `dgorl`. [Use DGORL from Python](../how-to/python.md) has examples.
"""
VALUE_MODULES = {"WORLD": "dgorl.measurements", "Measurement": "dgorl.measurements", "__version__": "dgorl"}
"""The modules of the public names that do not record where they are defined."""


def unwrap(hint: Any) -> tuple[Any, tuple[Any, ...]]:
    """Split an ``Annotated`` type into the plain type and its annotations."""
    if get_origin(hint) is not Annotated:
        return hint, ()
    inner, *annotations = get_args(hint)
    plain, more = unwrap(inner)
    return plain, (*annotations, *more)


def choices(hint: Any) -> list[str]:
    """Return the fixed words that a type allows, or an empty list if it also allows other values."""
    plain, _ = unwrap(hint)
    if get_origin(plain) is Literal:
        return [str(word) for word in get_args(plain)]
    if get_origin(plain) is Mapping:
        return choices(get_args(plain)[1])
    if get_origin(plain) in (Union, UnionType, tuple):
        parts = [choices(part) for part in get_args(plain) if part not in (..., type(None))]
        return [word for part in parts for word in part] if all(parts) else []
    return []


def prose(text: str) -> str:
    """Turn a docstring into one line of Markdown, with angle brackets escaped outside code spans."""
    parts = " ".join(text.replace("``", "`").split()).split("`")
    parts[::2] = [re.sub(r"([*\[\]])", r"\\\1", part).replace("<", "&lt;") for part in parts[::2]]
    return "`".join(parts)


def row(name: str, default: str, description: str, words: list[str]) -> str:
    """Format a table row. The allowed words are appended unless the description names them all."""
    if not all(word in description for word in words):
        description = f"{description.rstrip().rstrip('.')}. Choices: {', '.join(f'`{word}`' for word in words)}."
    cells = (f"`{name}`", f"`{default}`" if default else "", prose(description))
    return "| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |"


def format_default(value: Any) -> str:
    """Format an option's default as it would be typed. Absent values and disabled flags give an empty string."""
    if value is None or value is False or value is dataclasses.MISSING:
        return ""
    if isinstance(value, Path) and value.is_absolute():  # This is a file of the installed package.
        return value.name
    return ",".join(map(str, value)) if isinstance(value, tuple | list) else str(value)


def dataclass_rows(options: type, prefix: str = "") -> Iterator[str]:
    """Yield a table row for each option that tyro derives from a dataclass."""
    hints, descriptions = get_type_hints(options, include_extras=True), field_docstrings(options)
    for field in dataclasses.fields(options):
        plain, annotations = unwrap(hints[field.name])
        if isinstance(plain, type) and dataclasses.is_dataclass(plain):
            yield from dataclass_rows(plain, prefix if UNPREFIXED in annotations else f"{prefix}{field.name}.")
            continue
        metavar = next((note.metavar for note in annotations if getattr(note, "metavar", None)), "")
        if POSITIONAL in annotations:
            name = metavar or field.name.upper()
        else:
            aliases = [alias for note in annotations for alias in getattr(note, "aliases", None) or ()]
            spelling = next((note.name for note in annotations if getattr(note, "name", None)), field.name)
            flags = ", ".join([*aliases, f"--{prefix}{spelling}".replace("_", "-")])
            name = flags if plain is bool else f"{flags} {metavar or ('FILE' if plain is Path else 'VALUE')}"
        yield row(name, format_default(field.default), descriptions.get(field.name, ""), choices(plain))


def option_table(command: str, rows: list[str], first_described: dict[str, str]) -> list[str]:
    """Return a command's option table. Options that another command describes become a link to it.

    ``first_described`` maps each row to the command that shows it in full, and is updated here.
    """
    shared: dict[str, list[str]] = {}
    for text in rows:
        without_prefix = re.sub(r"^\| `--\w+\.", "| `--", text)
        if without_prefix in first_described and text.startswith("| `-"):
            shared.setdefault(first_described[without_prefix], []).append(text)
    shared = {other: group for other, group in shared.items() if len(group) >= MIN_SHARED_OPTIONS}
    if command not in ("run", "ros2"):
        inputs = [text for text in rows if RUN_OPTIONS.match(text) and text not in shared.get("run", ())]
        shared |= {"run": [*shared.get("run", ()), *inputs]} if inputs else {}
    own = [text for text in rows if not any(text in group for group in shared.values())]
    first_described.update(dict.fromkeys(own, command))
    lines = ["| Option | Default | Description |", "|---|---|---|", *own]
    for other, group in shared.items():
        flags = [re.findall(r"--[a-z0-9.-]+|\[LOG \.\.\.\]", text)[0] for text in group]
        has_prefix = re.match(r"--\w+\.", flags[0])
        listed = f"`{flags[0]}` and all the others with that prefix" if has_prefix else f"`{'`, `'.join(flags)}`"
        lines += ["", f"As in [`dgorl {other}`](#dgorl-{other}): {listed}."]
    return lines


def commands_page() -> str:
    """Return the page with the exit codes, and the options and examples of every command."""
    lines = ["# Commands", "", COMMANDS_INTRODUCTION, "| Exit code | Meaning |", "|---|---|"]
    lines += [f"| {code} | {meaning} |" for code, meaning in EXIT_CODES.items()]
    first_described: dict[str, str] = {}
    for name in COMMANDS:
        module = import_module(f"dgorl.cli.commands.{name}")
        description, *examples = re.split(r"Examples?:\n", module.__doc__ or "", maxsplit=1)
        lines += ["", f"## dgorl {name}", "", prose(description)]
        if examples:
            lines += ["", "```text", textwrap.dedent(examples[0]).strip(), "```"]
        lines += ["", *option_table(name, list(dataclass_rows(module.Options)), first_described)]
    return "\n".join(lines) + "\n"


def setting_rows(settings: Any, prefix: str = "") -> Iterator[str]:
    """Yield a table with the settings of one section."""
    hints, descriptions = get_type_hints(type(settings)), field_docstrings(type(settings))
    yield from ("| Setting | Default | Description |", "|---|---|---|")
    for field in dataclasses.fields(settings):
        value = getattr(settings, field.name)
        if not dataclasses.is_dataclass(value):
            default = value if isinstance(value, str) else json.dumps(as_dict(value))
            yield row(prefix + field.name, default, descriptions.get(field.name, ""), choices(hints[field.name]))


def settings_section() -> str:
    """Return the tables of all settings."""
    defaults = Configuration()
    lines = ["## All settings", ""]
    lines += setting_rows(defaults)
    for field in dataclasses.fields(defaults):
        section = getattr(defaults, field.name)
        if dataclasses.is_dataclass(section):
            lines += ["", f"### {field.name}", "", prose((section.__doc__ or "").partition(FIELDS_HEADING)[0]), ""]
            lines += setting_rows(section, f"{field.name}.")
    return "\n".join(lines) + "\n"


def definition_path(name: str) -> str:
    """Return the dotted path at which a public name is defined."""
    item = getattr(dgorl, name)
    return item.__name__ if inspect.ismodule(item) else f"{VALUE_MODULES.get(name) or item.__module__}.{name}"


def api_page() -> str:
    """Return a page on which mkdocstrings renders every public name."""
    names = sorted({*dgorl.__all__, "open"}, key=lambda name: name.strip("_").lower())
    return "\n".join(["# Python API", "", API_INTRODUCTION, *(f"::: {definition_path(name)}\n" for name in names)])


PAGES = {
    "reference/commands.md": commands_page,
    "reference/python-api.md": api_page,
    "method/constants.md": runpy.run_path(str(Path(__file__).with_name("constants.py")))["constants_page"],
}
