"""Checks that the ranges between tags and anchors are as frequent and as precise as the estimator assumes."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

import numpy as np

from dgorl.configuration import Configuration
from dgorl.findings import Finding, warning
from dgorl.io.text import brief
from dgorl.tools.diagnostics.repairs.clues import coarse_stamps, excess_noise
from dgorl.tools.diagnostics.repairs.streams import Link

AREA = "log"
_LONGEST_PERIOD_S = 2.5
"""A tag is located if each anchor measures it every 2 s, but hardly if every 3 s."""
_BURST_S = 0.2
"""The ranges of a link within this time count as one."""


def check_tag_ranges(links: Sequence[Link], configuration: Configuration) -> Iterator[Finding]:
    """Report ranges to anchors that are too rare, too noisy or coarsely stamped. Each link must have one tag."""
    links = [link for link in links if any(map(configuration.beacons.get, link.ends))]
    if not links:
        return
    if slow := _find_slow_tags(links, configuration):
        what = f"the anchors measure {brief(', '.join(slow))} only every {min(slow.values()):.3g} s or less often"
        yield warning(AREA, what, "raise the rate, because they locate a tag only with ranges at least every 2 s")
    if coarse := coarse_stamps(links):
        what = f"the timestamps of the tags' ranges are rounded to a resolution of {coarse[0]:g} s"
        yield warning(AREA, what, "record them with three decimals")
    elif noise := excess_noise(links):
        what = (
            f"the ranges of the tags are noisier than assumed: they scatter by {noise[0]:.2f} m, not {noise[1]:.2g} m"
        )
        advice = f"if they are in meters, set `ranging.sigma` to at least {noise[0]:.2g}; walls add further errors"
        yield warning(AREA, what, advice)


def _find_slow_tags(links: Sequence[Link], configuration: Configuration) -> dict[str, float]:
    """Return the tags that even their fastest link measures too rarely, each with that period in seconds."""
    periods = defaultdict[str, list[float]](list)
    tags = configuration.tags
    for link in links:
        (tag,) = tags.intersection(link.ends)
        if len(gaps := np.diff(np.unique(link.stamp // _BURST_S))):
            periods[tag].append(_BURST_S * float(np.median(gaps)))
    return {tag: min(own) for tag, own in sorted(periods.items()) if min(own) > _LONGEST_PERIOD_S}
