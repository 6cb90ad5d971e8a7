"""The options for reading a bag. They are apart from the reader, which other formats need not load."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Watch = Callable[[Iterable[Any], int], Iterable[Any]]
"""Wraps an iterable of messages, given their total count, so that a caller can show progress."""


@dataclass(frozen=True)
class BagOptions:
    """Options for reading a bag.

    ``map`` is a topic map; without it, one is inferred. ``msgs`` is a folder of ``.msg`` files. ``more`` lists
    further bags of the same experiment, such as those of the other robots. ``config`` is a file of settings, which may
    declare anchors as beacons, and tags. A log that is read ``for_survey`` needs neither odometry nor the positions of
    its anchors.
    """

    map: Path | None = None
    msgs: Path | None = None
    watch: Watch = lambda messages, _: messages
    more: tuple[Path, ...] = ()
    config: Path | None = None
    for_survey: bool = False


GUESSED = BagOptions()
