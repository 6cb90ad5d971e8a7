"""Opens input files so that a command can read them repeatedly, even if they are pipes."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from io import BufferedReader, BytesIO
from pathlib import Path

_CONTENTS = ContextVar[dict[Path, bytes] | None]("pipe_contents", default=None)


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


def read_input(path: Path) -> bytes:
    """Return the whole content of a file, as opened by :func:`open_input`. Raises OSError."""
    with open_input(path) as file:
        return file.read()
