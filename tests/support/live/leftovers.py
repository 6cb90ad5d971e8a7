"""Closes the databases of agents that a test leaves running. Python would warn about them during a later test."""

from collections.abc import Iterator
from contextlib import contextmanager

JOURNALS = []
"""The journals that simulated teams have opened."""


@contextmanager
def closing_new_journals() -> Iterator[None]:
    """Close the databases of the journals that are opened in this block. Closing one twice does no harm."""
    first = len(JOURNALS)
    yield
    while len(JOURNALS) > first:
        JOURNALS.pop()._database.close()
