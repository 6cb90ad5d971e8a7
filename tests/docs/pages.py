"""Extract the runnable blocks from a documentation page.

The chapters of the guide run in order, as one page. Every page runs in a fresh folder with the logs ``my_log``,
``logs/lab`` and ``logs/field``, the bag ``recording.mcap``, a ``team.yaml``, and copies of ``examples/`` and
``configs/``.

- A ``python`` block is executed. All blocks of a page share one namespace.
- A line that starts with ``dgorl`` in an ``sh`` block must exit with code 0. Pipelines and other commands are not run.
- A block with ``title="lab.yaml"`` after its language is written to that file.
- ``<!-- output -->`` above a block compares it with the previous block's output, as ``missing_lines`` describes.
- ``<!-- fails -->`` above a block expects exit code 1.
- ``<!-- not run: reason -->`` above a block skips it.
"""

import re
import shlex
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path

ROOT = Path(__file__).parents[2]
GUIDE = "docs/guide"
BLOCK = re.compile(
    r"^(?: *<!-- *(?P<mark>[^\n]*?) *-->\n+)?"
    r"(?P<indent> *)```(?P<language>\w*)(?: +title=\"(?P<file>[^\"]+)\")?[^\n]*\n(?P<body>.*?)^(?P=indent)```$",
    re.DOTALL | re.MULTILINE,
)
SHELL_LANGUAGES = ("", "sh", "bash", "shell")
NUMBER = re.compile(r"[-+−]?\d+(?:,\d{3}(?!\d))*(?:\.\d*)?(?:e[-+]?\d+)?")
PLACEHOLDER = "\0"
TOLERANCE = Decimal("0.1")
"""Processors round differently, which can change an estimate by a part of its standard deviation."""


@dataclass(frozen=True)
class Block:
    """A fenced code block. ``mark`` is the comment above it, and ``file`` is the path in its title."""

    language: str
    body: str
    mark: str = ""
    file: str = ""

    @property
    def commands(self) -> list[str]:
        """Return the ``dgorl`` command lines of a shell block, except those that are part of a pipeline."""
        if self.language not in SHELL_LANGUAGES or self.mark == "output":
            return []
        lines = self.body.replace("\\\n", " ").splitlines()
        return [line for line in lines if line.startswith("dgorl ") and "|" not in shlex.split(line, comments=True)]


def parse_blocks(markdown: str) -> list[Block]:
    """Return the code blocks of a page in order, except those that are marked as not run."""
    blocks = [
        Block(
            match["language"],
            re.sub(rf"(?m)^{match['indent']}", "", match["body"]),
            match["mark"] or "",
            match["file"] or "",
        )
        for match in BLOCK.finditer(markdown)
    ]
    return [block for block in blocks if not block.mark.startswith("not run")]


def read_blocks(page: str) -> list[Block]:
    """Return the code blocks of the page at a path relative to the repository root."""
    paths = guide_chapters() if page == GUIDE else [ROOT / page]
    return [block for path in paths for block in parse_blocks(path.read_text("utf-8"))]


def guide_chapters() -> list[Path]:
    """Return the chapters of the guide, in the order of the site."""
    return [ROOT / "docs" / name for name in re.findall(r"guide/\S+", (ROOT / "mkdocs.yml").read_text("utf-8"))]


def runnable_pages() -> list[str]:
    """Return the paths of all pages that contain a command or a Python program."""
    pages = sorted(path.relative_to(ROOT).as_posix() for path in (ROOT / "README.md", *ROOT.glob("docs/**/*.md")))
    pages = [GUIDE, *(page for page in pages if not page.startswith(GUIDE))]
    return [page for page in pages if any(b.commands or b.language == "python" for b in read_blocks(page))]


def split_command(line: str) -> tuple[list[str], str | None]:
    """Return the arguments of a ``dgorl`` command line, and the file to which it redirects its output."""
    arguments = [word for word in shlex.split(line, comments=True)[1:] if word != "&"]
    if ">" in arguments:
        index = arguments.index(">")
        return arguments[:index], arguments[index + 1]
    return arguments, None


def missing_lines(sample: str, printed: str) -> list[str]:
    """Return the lines of a sample output that do not occur, in order, in what was printed.

    Spacing and the length of table rules are ignored, and ``...`` matches any text. Numbers must agree within the
    relative ``TOLERANCE``, or within one unit of the sample's last decimal place.
    """
    actual, numbers, position, missing = _normalize(printed), NUMBER.findall(printed), 0, []

    def find(part: str, start: int) -> int | None:
        """Return the end of the first match from ``start`` on."""
        expected, shown = _normalize(part), NUMBER.findall(part)
        while (start := actual.find(expected, start)) >= 0:
            found = numbers[actual.count(PLACEHOLDER, 0, start) :]
            if all(_agree(a, b) for a, b in zip(shown, found, strict=False)):
                return start + len(expected)
            start += 1
        return None

    for line in sample.splitlines():
        for part in re.split(r"\.\.\.|…", line):
            if (end := find(part, position)) is None:
                missing.append(line)
                break
            position = end
    return missing


def _agree(shown: str, found: str) -> bool:
    expected, value = (Decimal(text.replace("−", "-").replace(",", "")) for text in (shown, found))
    last_place = Decimal(10) ** expected.as_tuple().exponent if "." in shown else 0
    return abs(value - expected) <= max(abs(expected) * TOLERANCE, last_place)


def _normalize(text: str) -> str:
    return re.sub(r"[\s─━]+", "", NUMBER.sub(PLACEHOLDER, text))
