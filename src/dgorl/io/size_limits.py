"""Upper limits on the size of inputs.

The limits are far above real use. They turn a typing error or a damaged file into a prompt error message instead of
hours of computation or exhausted memory. Check a limit before allocating anything that grows with the value.
"""

import re
from dataclasses import dataclass

from dgorl.errors import SizeLimitError


@dataclass(frozen=True)
class Limit:
    """The largest accepted value of one quantity. ``quantity`` is a plural noun phrase, as in "12 robots"."""

    maximum: int
    quantity: str

    def problem(self, value: float) -> str | None:
        """Return a sentence without a final period if the value exceeds the limit or is NaN, and None otherwise."""
        if value <= self.maximum:
            return None
        shown = f"{value:,}" if isinstance(value, int) else f"{value:,.0f}" if value < 1e15 else f"{value:.3g}"
        return f"{shown} {self.quantity} exceed the limit of {self.maximum:,}"

    def check(self, value: float, where: object, remedy: str) -> None:
        """Raise SizeLimitError with the message ``where: problem; remedy`` if the value exceeds the limit."""
        if problem := self.problem(value):
            raise SizeLimitError(f"{where}: {problem}; {remedy}")


ROBOTS = Limit(500, "robots")
"""The limit on robots in a log or a simulation. Every robot estimates every other one, so costs grow quadratically."""
BEACONS = Limit(2_000, "beacons")
"""The limit on beacons in a log, a configuration or a simulation."""
TAGS = Limit(2_000, "tags")
"""The limit on declared tags. Their cost grows linearly."""
LOG_DURATION_S = Limit(7 * 86_400, "seconds of recorded activity")
"""The limit on the duration of a log, not counting the pauses that a replay skips."""
REPLAY_UPDATES = Limit(2_000_000, "updates")
"""The limit on updates in one replay, whose number is the log duration divided by the period."""
RESULT_PAIRS = Limit(25_000, "result tables (ego robots x peers)")
"""The limit on pairs of robots in one result folder. Each pair has up to four files."""
RESULT_ROWS = Limit(20_000_000, "result rows (updates x ego robots x peers)")
"""The limit on the relative poses that a command keeps in memory in order to write and score them."""
CANDIDATES = Limit(1_000, "candidate poses")
"""The limit on the setting ``candidates``, which sizes the search during initialization."""
FLEET_ROBOTS = Limit(100, "agent processes")
"""The limit on robots in ``dgorl fleet``, which starts one process for each."""

SIMULATION_STEPS = Limit(1_000_000, "simulation steps")
SIMULATION_MEASUREMENTS = Limit(20_000_000, "simulated measurements")
"""The limit on a scenario's measurements, estimated as steps x (robots + links x sensors x antenna pairs)."""
TERRAIN_CELLS = Limit(16_000_000, "terrain grid cells")
"""The limit on the cells of an elevation map, whether simulated or read from a file."""
MAP_CELLS = Limit(100_000_000, "cells of an occupancy map")
"""The limit on the image of a site map. That is 500 m by 500 m at a resolution of 5 cm."""
STORED_MAP_BYTES = Limit(2 * 1_048_576, "bytes of a compressed occupancy map")
"""The limit on the map that the estimator uses, because a journal holds it for each run."""

LINE_BYTES = Limit(1_048_576, "bytes in one line")
"""The limit on the length of one line in a text file or a JSON stream."""
NESTING_DEPTH = Limit(64, "levels of nesting")
"""The limit on the depth of nested lists and mappings in JSON or YAML."""
YAML_BYTES = Limit(4 * 1_048_576, "bytes of YAML")
"""The limit on the size of a configuration, team or map file."""
YAML_VALUES = Limit(1_000_000, "YAML values (with aliases expanded)")
"""The limit on values in a YAML file. A few lines of nested aliases can expand to billions of values."""

_STRING_OR_BRACKET = re.compile(rb'"[^"]*"?|[\[\]{}]')


def json_problem(line: str | bytes) -> str | None:
    """Return why a line of JSON is too long or too deeply nested to parse safely, or None if it is within the limits.

    The line is only scanned, in linear time and without recursion. It does not have to be valid JSON.
    """
    data = line.encode(errors="replace") if isinstance(line, str) else line
    if problem := LINE_BYTES.problem(len(data)):
        return problem
    if data.count(b"[") + data.count(b"{") <= NESTING_DEPTH.maximum:
        return None
    depth = deepest = 0
    unescaped = data.replace(rb"\\", b"").replace(rb"\"", b"")  # Every remaining quote begins or ends a string.
    for token in _STRING_OR_BRACKET.findall(unescaped):
        if token in (b"[", b"{"):
            depth += 1
            deepest = max(deepest, depth)
        elif token in (b"]", b"}"):
            depth = max(depth - 1, 0)
    return NESTING_DEPTH.problem(deepest)
