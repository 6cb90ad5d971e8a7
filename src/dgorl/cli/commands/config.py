"""Print a configuration template that lists the settings with their defaults, meanings and units. All of them are
commented out, so the unchanged file gives the same results as no file.

Examples:
  dgorl config > mine.yaml
  dgorl config --research
  dgorl config --json
"""

import dataclasses
import inspect
import json
import textwrap
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from typing import Any

from dgorl.configuration import Configuration
from dgorl.io.text import as_dict
from dgorl.runtime.field_docs import field_docstrings

LINE_WIDTH = 100
HEADER = """\
## DGORL configuration. Use it with `dgorl run LOG --config FILE`.
##
## Each setting is shown with its default, unless its description says what holds without it.
## To set it, remove the "# " before it. Leave the others commented out: a setting in this file
## overrides the log's own value, and DGORL treats it as a known property of your sensors even if
## it equals the default."""
RESEARCH_SETTINGS = ("window", "candidates", "solver", "distribution", "optimize", "limits", "kernel", "width")
"""The names of the settings that compare methods or tune only the factor graphs, in whichever section they stand."""
RESEARCH_HINT = "\n## `dgorl config --research` also lists the settings that compare methods."


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl config``."""

    json: bool = False
    """Print all defaults as one JSON object, for programs to read. Unlike the template, it sets every value if it is
    passed to --config."""
    research: bool = False
    """Also list the settings that compare methods or tune only the factor graphs. A robot team rarely needs them."""


def main(options: Options) -> None:
    """Print the configuration template, or the default settings as JSON."""
    defaults = Configuration()
    if options.json:
        print(json.dumps(as_dict(defaults)))
    elif options.research:
        print(HEADER, *template_lines(defaults), sep="\n")
    else:
        print(HEADER, *template_lines(defaults, omitted=RESEARCH_SETTINGS), RESEARCH_HINT, sep="\n")


def template_lines(settings: Any, indent: str = "", omitted: Collection[str] = ()) -> Iterator[str]:
    """Yield the YAML lines of a settings dataclass, with each setting commented out below its description."""
    descriptions = field_docstrings(type(settings))
    for field in dataclasses.fields(settings):
        if field.name in omitted:
            continue
        value = getattr(settings, field.name)
        if not indent:
            yield ""
        if dataclasses.is_dataclass(value):
            yield from _description_lines((inspect.getdoc(value) or "").partition("\n\n")[0], indent)
            # A section without settings overrides nothing, so it need not be commented out.
            yield f"{indent}{field.name}:"
            yield from template_lines(value, f"{indent}  ", omitted)
        else:
            yield from _description_lines(descriptions.get(field.name, ""), indent)
            yield f"{indent}# {field.name}: {json.dumps(as_dict(value), ensure_ascii=False)}"  # JSON is valid YAML.


def _description_lines(text: str, indent: str) -> list[str]:
    prefix = f"{indent}## "
    plain = " ".join(text.replace("``", "`").split())
    return textwrap.wrap(plain, LINE_WIDTH, initial_indent=prefix, subsequent_indent=prefix)
