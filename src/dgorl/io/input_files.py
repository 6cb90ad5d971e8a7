"""Opens input files so that a command can read them repeatedly, even if they are pipes, and decodes their text."""

import codecs
import re
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from io import BufferedReader, BytesIO, TextIOWrapper
from math import inf
from pathlib import Path

from charset_normalizer import CharsetMatch, from_bytes

from dgorl.errors import LogError

_CONTENTS = ContextVar[dict[Path, bytes] | None]("pipe_contents", default=None)
_CODECS = {
    "utf_8": "utf-8-sig",
    "utf_16": "utf-16",
    "utf_16_le": "utf-16-le",
    "utf_16_be": "utf-16-be",
    "utf_32": "utf-32",
    "latin_1": "windows-1252",
}
"""The codec for each encoding that may be detected. Latin-1 stands for Windows-1252, because any bytes fit it."""
_SAMPLE_BYTES = 2**18
_BLOCK_CHARACTERS = 2**16
_BAD_BYTES = "\ud800"
"""Stands for bytes that do not fit the encoding. No valid text has this half of a surrogate pair."""
_DECIDING_LINES = re.compile(rb"\A[\0-\x7f]*.{0,1024}[^\n]*\n?", re.DOTALL)
"""The lines up to 1 kB after the first byte that is not ASCII. A damaged later line thus cannot change all names."""
_CUT_END = bytes([0, *range(128, 256)])
"""A power loss leaves zeros, and perhaps the beginning of a character."""
_BINARY_FORMATS = {
    b"PK\x03\x04": "a spreadsheet or a ZIP archive; export it as CSV or unpack it",
    b"\xd0\xcf\x11\xe0": "a spreadsheet; export it as CSV",
    b"\x1f\x8b": "compressed with gzip; unpack it",
    b"version https://git-lfs": "a Git LFS pointer; run `git lfs pull`",
}


@contextmanager
def remembering_pipes() -> Iterator[None]:
    """Within this context, keep what :func:`open_input` reads from a pipe or terminal, which delivers it only once."""
    token = _CONTENTS.set({})
    try:
        yield
    finally:
        _CONTENTS.reset(token)


def open_input(path: Path) -> BufferedReader:
    """Open a file for reading bytes from its beginning. Raises OSError."""
    contents = _CONTENTS.get()
    if contents is None:
        return path.open("rb")
    if path not in contents:
        file = path.open("rb")
        if file.seekable():
            return file
        with file:
            contents[path] = file.read()
    return BufferedReader(BytesIO(contents[path]))


@contextmanager
def open_text(path: Path, *, may_be_cut: bool = False) -> Iterator[TextIOWrapper]:
    """Open a text file in UTF-8, UTF-16, UTF-32 or Windows-1252. A file that ``may_be_cut`` can end inside a character.

    Raises OSError, and LogError for a known binary format or for bytes that do not fit the file's encoding.
    """
    with open_input(path) as opened, BufferedReader(opened, _SAMPLE_BYTES) as file:
        start = file.peek()
        for signature, what in _BINARY_FORMATS.items():
            if start.startswith(signature):
                raise LogError(path, None, f"this is not a text file: it is {what}")
        encoding = _detect_encoding(start)
        try:
            with TextIOWrapper(file, encoding, "dgorl-cut-end" if may_be_cut else "strict") as text:
                yield text
        except UnicodeDecodeError as error:
            raise _explain_bad_bytes(path, encoding) from error


def read_text(path: Path) -> str:
    """Return the whole text of a file, as :func:`open_text` decodes it."""
    with open_text(path) as file:
        return file.read()


def _explain_bad_bytes(path: Path, encoding: str) -> LogError:
    """Return the error for the first bytes that do not fit. The decoder only knows their place in its last chunk."""
    line = 1
    before = ""
    with TextIOWrapper(open_input(path), encoding, "dgorl-mark") as text:
        while block := text.read(_BLOCK_CHARACTERS):
            sound, mark, _ = block.partition(_BAD_BYTES)
            line += sound.count("\n")
            before = (before + sound).rpartition("\n")[2][-20:]
            if mark:
                break
    name = encoding.removesuffix("-sig").upper()
    what = f"the character after {before!r} does not fit the file's encoding, {name}"
    return LogError(path, line, f"{what}; correct it, or save the file as UTF-8")


def _detect_encoding(start: bytes) -> str:
    sample = _DECIDING_LINES.findall(start)[0].rstrip(_CUT_END)
    sample += bytes(-len(sample) % 4)  # UTF-16 and UTF-32 need whole units.
    matches = from_bytes(sample, cp_isolation=list(_CODECS), threshold=inf, preemptive_behaviour=False)
    # The library's own ranking is made for prose, and takes a UTF-8 table with the robot `Ü1` for Windows-1252.
    return _CODECS[max(matches, key=_rate_reading).encoding]


def _rate_reading(match: CharsetMatch) -> tuple[float, bool]:
    """Return the share of ASCII, in which zeros count against a reading. UTF-8 wins a tie."""
    text = str(match).rstrip("\0")
    ascii_count = len(text.encode("ascii", "ignore"))
    return (ascii_count - 2 * text.count("\0")) / max(len(text), 1), match.encoding == "utf_8"


def _replace_cut_end(error: UnicodeError) -> tuple[str, int]:
    if not isinstance(error, UnicodeDecodeError) or any(error.object[error.end :]):
        raise error
    return "\N{REPLACEMENT CHARACTER}", error.end


def _mark_bad_bytes(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeDecodeError)
    return _BAD_BYTES, error.end


codecs.register_error("dgorl-cut-end", _replace_cut_end)
codecs.register_error("dgorl-mark", _mark_bad_bytes)
