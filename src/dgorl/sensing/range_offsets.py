"""Attributes the range biases of links to the one radio that causes them."""

from collections.abc import Mapping
from statistics import median

SMALLEST_OFFSET_M = 0.25
"""Sound radios differ by less than this."""


def find_biased_radio(biases: Mapping[tuple[str, ...], float]) -> tuple[str, float] | None:
    """Return the radio whose links all stand out, and by how many meters its ranges are too long, or None.

    ``biases`` holds the bias of each pair. The radio needs two links, and another link must show what is normal.
    """
    found = []
    for name in sorted({name for pair in biases for name in pair}):
        own = [bias for pair, bias in biases.items() if name in pair]
        others = [bias for pair, bias in biases.items() if name not in pair]
        if len(own) < 2 or not others:
            continue
        typical = median(own)
        excess = typical - median(others)
        is_uniform = all(abs(bias - typical) < abs(excess) / 2 for bias in own)
        if is_uniform and abs(excess) > SMALLEST_OFFSET_M and abs(typical) > abs(median(others)):
            found.append((name, excess))
    return max(found, key=lambda each: abs(each[1]), default=None)
