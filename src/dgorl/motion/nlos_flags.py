"""Finds radios that report NLOS for every range, so that none of their ranges would be used."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from dgorl.measurements import Measurement, Range
from dgorl.motion.faults import SensorFault

LEAST_RANGES = 100
"""Fewer ranges may all be blocked."""
STUCK_SHARE = 0.98
"""A radio's flag is stuck if it marks this share of its ranges."""


def without_stuck_flags(measurements: Sequence[Measurement]) -> tuple[list[Measurement], list[SensorFault]]:
    """Return the measurements without the NLOS probabilities of such radios, and a fault for each of them."""
    ranges = [m for m in measurements if isinstance(m, Range)]
    total, flagged = (
        Counter(m.robot for m in ranges),
        Counter(m.robot for m in ranges if (m.nlos_probability or 0) > 0.5),
    )
    stuck = {robot for robot, count in flagged.items() if count >= max(STUCK_SHARE * total[robot], LEAST_RANGES)}
    faults = [
        SensorFault(
            robot,
            "radio",
            min(m.stamp for m in ranges if m.robot == robot),
            "reports NLOS for nearly every range",
            "its nlos_probability is ignored",
            "check that 1 means blocked and 0 means line of sight",
        )
        for robot in sorted(stuck)
    ]
    kept = [replace(m, nlos_probability=None) if isinstance(m, Range) and m.robot in stuck else m for m in measurements]
    return kept, faults
