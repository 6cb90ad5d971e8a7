"""Opens input files so that a command can read them repeatedly, even if they are pipes, and decodes their text."""

from __future__ import annotations

import codecs
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from io import BufferedReader, BytesIO, TextIOWrapper
from pathlib import Path

from dgorl.errors import LogError

_CONTENTS = ContextVar[dict[Path, bytes] | None]("pipe_contents", default=None)
_BYTE_ORDER_MARKS = (
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)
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
def open_text(path: Path) -> Iterator[TextIOWrapper]:
    """Open a text file in UTF-8, UTF-16 or UTF-32. Bytes that are not valid UTF-8 are read as Windows-1252.

    Raises OSError, and LogError for a known binary format.
    """
    with open_input(path) as file:
        encoding = _encoding_of(path, file.peek(32))
        errors = "dgorl-windows-1252" if encoding == "utf-8-sig" else "replace"
        with TextIOWrapper(file, encoding, errors) as text:
            yield text


def read_text(path: Path) -> str:
    """Return the whole text of a file, as :func:`open_text` decodes it."""
    with open_text(path) as file:
        return file.read()


def _as_windows_1252(error: UnicodeError) -> tuple[str, int]:
    if not isinstance(error, UnicodeDecodeError):
        raise error
    return error.object[error.start : error.end].decode("cp1252", "replace"), error.end


codecs.register_error("dgorl-windows-1252", _as_windows_1252)


def _encoding_of(path: Path, start: bytes) -> str:
    for signature, what in _BINARY_FORMATS.items():
        if start.startswith(signature):
            raise LogError(path, None, f"this is not a text file: it is {what}")
    for mark, encoding in _BYTE_ORDER_MARKS:
        if start.startswith(mark):
            return encoding
    even, odd = start[0:8:2], start[1:8:2]
    if len(start) >= 8 and any(even) != any(odd):
        return "utf-16-le" if any(even) else "utf-16-be"
    return "utf-8-sig"
