"""Print a configuration template that lists every setting with its default, meaning and unit. All settings are
commented out, so the unchanged file gives the same results as no file.

Examples:
  dgorl config > mine.yaml
  dgorl config --json
"""

import dataclasses
import inspect
import json
import textwrap
from collections.abc import Iterator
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


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl config``."""

    json: bool = False
    """Print the defaults as one JSON object, for programs to read. Unlike the template, it sets every value if it is
    passed to --config."""


def main(options: Options) -> None:
    """Print the configuration template, or the default settings as JSON."""
    defaults = Configuration()
    print(json.dumps(as_dict(defaults)) if options.json else "\n".join([HEADER, *template_lines(defaults)]))


def template_lines(settings: Any, indent: str = "") -> Iterator[str]:
    """Yield the YAML lines of a settings dataclass, with each setting commented out below its description."""
    descriptions = field_docstrings(type(settings))
    for field in dataclasses.fields(settings):
        value = getattr(settings, field.name)
        if not indent:
            yield ""
        if dataclasses.is_dataclass(value):
            yield from _description_lines((inspect.getdoc(value) or "").partition("\n\n")[0], indent)
            # A section without settings overrides nothing, so it need not be commented out.
            yield f"{indent}{field.name}:"
            yield from template_lines(value, f"{indent}  ")
        else:
            yield from _description_lines(descriptions.get(field.name, ""), indent)
            yield f"{indent}# {field.name}: {json.dumps(as_dict(value), ensure_ascii=False)}"  # JSON is valid YAML.


def _description_lines(text: str, indent: str) -> list[str]:
    prefix = f"{indent}## "
    plain = " ".join(text.replace("``", "`").split())
    return textwrap.wrap(plain, LINE_WIDTH, initial_indent=prefix, subsequent_indent=prefix)
