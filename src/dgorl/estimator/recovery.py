"""Keeps an internal error of the estimator from ending a run. The affected robots go back to the search."""

import logging
import os
import traceback
from collections.abc import Iterable
from contextlib import AbstractContextManager

from dgorl.errors import ConfigurationError, MissingExtraError
from dgorl.estimator.store.segments import SegmentKey

STRICT = "DGORL_STRICT"
"""If this environment variable is 1, internal errors are raised. The tests and benchmarks set it."""

_OF_THE_USER = ConfigurationError, MissingExtraError  # Only the user can fix these, and no search would help.
_LOG = logging.getLogger("dgorl.estimator")
_logged: set[tuple[type, str, int | None]] = set()


class Failures(AbstractContextManager["Failures"]):
    """Collects the segments whose estimate an internal error has cost, during one checkpoint or update."""

    def __init__(self) -> None:
        self.segments: set[SegmentKey] = set()
        self._guarded: list[Iterable[SegmentKey]] = []

    def guard(self, keys: Iterable[SegmentKey]) -> Failures:
        """Catch an internal error in the work for some segments. Each line that fails is logged once per process."""
        self._guarded.append(keys)
        return self

    def __exit__(self, _: object, error: BaseException | None, __: object) -> bool:
        keys = self._guarded.pop()
        if not isinstance(error, Exception) or isinstance(error, _OF_THE_USER) or os.environ.get(STRICT) == "1":
            return False
        self.segments.update(keys)
        frame = traceback.extract_tb(error.__traceback__)[-1]
        if (place := (type(error), frame.filename, frame.lineno)) not in _logged:
            _logged.add(place)
            _LOG.exception("The estimator has failed, and searches for the affected robots again. Please report this.")
        return True
