"""Recognizes an angle-of-arrival radio with two antennas, which reports a peer behind it as if it were in front.

When a robot turns, a true bearing changes by the opposite angle, and a mirrored one by the same angle. Such a radio
shows both, and never reports a direction behind the robot.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from math import pi

import numpy as np

from dgorl.configuration import Bearings
from dgorl.findings import Code
from dgorl.measurements import Bearing, Measurement, Movement
from dgorl.se2 import wrap
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.trajectory import dead_reckon

INTERVAL_S, LEAST_TURN_RAD = 1.0, 0.25
"""Bearings are compared over one to two such intervals, if the robot turned more than this meanwhile."""
NOISE_RAD, OUTLIER_SHARE = 0.3, 0.03
"""All bearings but the outliers must lie within this angle of the robot's front half."""
LEAST_COUNT, LEAST_SHARE = 10, 0.2
"""Both true and mirrored changes must make up this number and this fraction of the comparisons."""


def mirrored_bearings(measurements: Iterable[Measurement], settings: Bearings, action: str) -> Iterator[SensorFault]:
    """Yield a fault with this ``action`` for each robot whose bearings look mirrored although it is not declared."""
    steps: dict[str, list[Movement]] = defaultdict(list)
    series: dict[str, dict[str, list[tuple[float, float]]]] = defaultdict(lambda: defaultdict(list))
    for m in measurements:
        if isinstance(m, Bearing) and not settings.is_mirrored(m.observer):
            series[m.observer][m.target].append((m.stamp, m.bearing))
        elif isinstance(m, Movement):
            steps[m.robot].append(m)
    for robot in sorted(series.keys() & steps.keys()):
        targets = [np.array(sorted(rows)).T for rows in series[robot].values()]
        if (
            np.mean(np.abs(wrap(np.concatenate([angles for _, angles in targets]))) > pi / 2 + NOISE_RAD)
            > OUTLIER_SHARE
        ):
            continue
        path, ratios = dead_reckon(sorted(steps[robot], key=lambda step: step.start)), list[float]()
        for stamps, angles in targets:
            last = np.minimum(np.searchsorted(stamps, stamps + INTERVAL_S), len(stamps) - 1)
            turns = path.turn_between(stamps, stamps[last])
            is_used = (np.abs(turns) > LEAST_TURN_RAD) & (stamps[last] - stamps <= 2 * INTERVAL_S)
            ratios += (wrap(angles[last] - angles)[is_used] / turns[is_used]).tolist()
        counts = (sum(0.5 < sign * ratio < 2.0 for ratio in ratios) for sign in (-1, 1))
        if min(counts) >= max(LEAST_COUNT, LEAST_SHARE * len(ratios)):
            since = float(min(stamps[0] for stamps, _ in targets))
            symptom = "reports peers behind it as if they were in front, like a radio with two antennas"
            advice = "list it under `bearings.mirrored`"
            yield SensorFault(robot, "bearing sensor", since, symptom, action, advice, Code.BEARINGS_MIRRORED)
