"""Reading and writing of YAML without aliases, with size limits and line numbers."""

import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import yaml

from dgorl.errors import ConfigurationError, LogError
from dgorl.io import size_limits
from dgorl.io.input_files import open_text
from dgorl.io.text import quoted


class YamlFile:
    """Reads a YAML file. ``data`` is its content, and ``lines`` holds the line of each dotted key.

    A file that ``is_lenient`` may have no-break spaces, and its names stay text.
    If it ``allows_duplicates``, the last value of a key counts. Raises LogError with the line and the cause.
    """

    def __init__(self, path: Path, *, is_lenient: bool = False, allows_duplicates: bool = False) -> None:
        self.path = path
        text = _read_text(path)
        try:
            self.data, root = plain_yaml(text.replace("\N{NO-BREAK SPACE}", " ") if is_lenient else text)
        except PlainYamlError as error:
            raise LogError(path, error.line, str(error)) from error
        if is_lenient and isinstance(root, yaml.MappingNode):
            self.data = _construct_with_names(root)
        self.lines: dict[str, int] = {}
        for key, line in _list_keys(root):
            if key in self.lines and not allows_duplicates:
                what = f"{quoted(key)} appears twice (first in line {self.lines[key]}); remove one of them"
                raise LogError(path, line, what)
            self.lines[key] = line

    def error(self, key: str, what: str) -> LogError:
        """Return an error at the line of a dotted key, or of its nearest parent that is in the file."""
        while key not in self.lines and "." in key:
            key = key.rpartition(".")[0]
        return LogError(self.path, self.lines.get(key), what)

    def locate(self, error: ConfigurationError, section: str = "") -> LogError:
        """Return an error in the file's settings at the line of the first key that it names, or else of ``section``."""
        what = str(error).removeprefix(": ")
        named = (word for word in re.findall(r"[\w.-]+", what) if word in self.lines)
        return self.error(next(named, section), what)


class PlainYamlError(ValueError):
    """The text is not YAML, or it uses a feature that is not supported. ``line`` counts from 1."""

    def __init__(self, line: int, what: str) -> None:
        self.line = line
        super().__init__(what)


class _Plain(yaml.SafeLoader):
    """A YAML loader that limits nesting and refuses aliases, because a few aliases can expand to gigabytes."""

    def __init__(self, text: str, check: Callable[[int, int], str | None]) -> None:
        super().__init__(text)
        self._check, self._depth, self._count = check, 0, 0

    def compose_node(self, parent: yaml.Node | None, index: Any) -> yaml.Node:
        event = self.peek_event()  # type: ignore[no-untyped-call]
        if getattr(event, "anchor", None) is not None:
            kind = "an alias (`*`)" if isinstance(event, yaml.AliasEvent) else "an anchor (`&`)"
            what = f"{kind} is not supported; write the value out"
            raise yaml.MarkedYAMLError(problem=what, problem_mark=event.start_mark)
        self._depth, self._count = self._depth + 1, self._count + 1
        if problem := self._check(self._depth, self._count):
            raise yaml.MarkedYAMLError(problem=problem, problem_mark=event.start_mark)
        node = super().compose_node(parent, index)
        self._depth -= 1
        if isinstance(node, yaml.ScalarNode) and not node.value.isascii():
            try:  # Stored calibrations escape a character above U+FFFF as a surrogate pair, which PyYAML does not join.
                node.value = node.value.encode("utf-16", "surrogatepass").decode("utf-16")
            except UnicodeDecodeError:
                what = "an escape from \\ud800 to \\udfff is only half of a character; write the character itself"
                raise yaml.MarkedYAMLError(problem=what, problem_mark=event.start_mark) from None
        return node

    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        try:
            return super().construct_object(node, deep)
        except (ValueError, TypeError) as error:
            raise yaml.MarkedYAMLError(problem=str(error), problem_mark=node.start_mark) from error


class _PlainDumper(yaml.SafeDumper):
    """A YAML writer that repeats a shared value instead of writing an alias."""

    def ignore_aliases(self, data: Any) -> bool:
        return True


def yaml_text(value: Any) -> str:
    """Return a value as YAML text that :func:`plain_yaml` can read."""
    text: str = yaml.dump(value, Dumper=_PlainDumper, sort_keys=False, default_flow_style=None, allow_unicode=True)
    return text


def yaml_line(value: Any) -> str:
    """Return a mapping with one key as a single line of YAML."""
    text: str = yaml.dump(value, Dumper=_PlainDumper, sort_keys=False, default_flow_style=True, width=2**20)
    return text.strip()[1:-1]


_REMEDIES = {"'\\t'": "; separate and indent with spaces, not tabs", "'`'": "; remove the Markdown code fence"}


def plain_yaml(text: str) -> tuple[Any, yaml.Node | None]:
    """Parse YAML text, and return its value and its root node, which holds the line numbers.

    Raises PlainYamlError for invalid YAML, for anchors and aliases, and for text beyond the size limits.
    """

    def check(depth: int, count: int) -> str | None:
        too_deep = size_limits.NESTING_DEPTH.problem(depth)
        return f"nested too deeply: {too_deep}" if too_deep else size_limits.YAML_VALUES.problem(count)

    if problem := size_limits.YAML_BYTES.problem(len(text)):
        raise PlainYamlError(1, f"{problem}; is this the right file?")
    try:
        loader = _Plain(text, check)
        node = loader.get_single_node()
        return (None if node is None else loader.construct_document(node)), node
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        remedy = next((text for character, text in _REMEDIES.items() if character in str(error.problem)), "")
        raise PlainYamlError(mark.line + 1 if mark else 1, f"not YAML: {error.problem}{remedy}") from error
    except yaml.reader.ReaderError as error:
        line = text.count("\n", 0, error.position) + 1
        raise PlainYamlError(line, f"not YAML: the character U+{ord(text[error.position]):04X}") from error


def _read_text(path: Path) -> str:
    limit = size_limits.YAML_BYTES.maximum
    text = ""
    try:
        with open_text(path) as file:
            while len(text) <= limit and (block := file.read(65_536)):  # One read would allocate the whole limit.
                text += block
    except OSError as error:
        raise LogError(path, None, f"cannot be read: {error.strerror}") from error
    if len(text) > limit:
        raise LogError(path, None, f"the file is larger than the limit of {limit:,} bytes; is this the right file?")
    return text.rstrip("\0\x1a")  # A power loss leaves zeros at the end, and old editors leave Ctrl-Z.


def _construct_with_names(root: yaml.MappingNode) -> Any:
    """Convert a document to Python data, in which all keys and the items of ``robots`` stay text.

    YAML would turn the name ``01`` or ``no`` into a number or boolean.
    """

    def keep_as_text(node: yaml.Node) -> None:
        if isinstance(node, yaml.ScalarNode):
            node.tag = "tag:yaml.org,2002:str"

    def visit(node: yaml.Node) -> None:
        for key, value in node.value if isinstance(node, yaml.MappingNode) else ():
            keep_as_text(key)
            visit(value)

    visit(root)
    for key, value in root.value:
        if key.value == "robots" and isinstance(value, yaml.SequenceNode):
            for item in value.value:
                keep_as_text(item)
    return yaml.SafeLoader("").construct_document(root)


def _list_keys(node: yaml.Node | None, prefix: str = "") -> Iterator[tuple[str, int]]:
    """Yield the dotted name and the line number of every key below a YAML node."""
    if isinstance(node, yaml.MappingNode):
        for key, value in node.value:
            name = f"{prefix}{key.value}"
            yield name, key.start_mark.line + 1
            yield from _list_keys(value, f"{name}.")
