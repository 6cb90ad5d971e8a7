"""Replays a part of a log with and without its repairs, because only the whole estimator can show that they help."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from enum import Enum, auto
from math import hypot
from pathlib import Path
from typing import NamedTuple

import numpy as np

from dgorl.configuration import Configuration, merge, roles_of
from dgorl.estimate import ReasonCode
from dgorl.estimator.store.heights import heights_of
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Measurement, Range, YawRate, known_at
from dgorl.replay import replay
from dgorl.sensing.corrections import Corrector, corrected_names
from dgorl.sensing.kinds import robots_of
from dgorl.sensing.radio import antennas_of
from dgorl.tools.diagnostics.repairs.excerpts import Window
from dgorl.tools.diagnostics.repairs.streams import (
    Change,
    height_gap,
    interpolate_ranges,
    settings_for,
    split_into_links,
)
from dgorl.tools.diagnostics.repairs.tuning import TUNING
from dgorl.tools.evaluation.records import LOCATED
from dgorl.tools.evaluation.suspicions import FAULT_CODES

_LEAST_COMPARISONS = 8
"""A name's ranges are compared with the replay only if it is located at this many of them."""
Distances = Mapping[tuple[str, str], Sequence[tuple[float, float]]]
"""For an ego and a located peer, pairs of a timestamp and their horizontal distance in meters."""


class Outcome(NamedTuple):
    """The shares of a replay's estimates that are located without a fault, and that report a fault.

    ``explained`` and ``short`` are the worst shares that a name has of ranges that fit the located poses, and of ranges
    that are too short for them or for any poses.
    """

    sound: float
    faulty: float
    explained: float = 1.0
    short: float = 0.0


class Proof(Enum):
    """What a replay says about a repair."""

    REFUTED = auto()
    OPEN = auto()
    """The replay finds nothing against the repair, but locates no robot."""
    CONFIRMED = auto()


def prove_by_replay(window: Window, change: Change, *, must_improve: bool) -> Proof:
    """Return whether the estimator, with all sensors and from unknown poses, does well with a change.

    The replay covers the members of a window and the time up to its end.
    """
    after = _replay(window, change)
    if not _is_acceptable(after, window, must_improve=must_improve):
        return Proof.REFUTED
    return Proof.CONFIRMED if after.sound else Proof.OPEN


def _is_acceptable(after: Outcome, window: Window, *, must_improve: bool) -> bool:
    if after.faulty > TUNING.most_faults:
        return False
    # Locating more is no proof, because the estimator passes over the ranges that contradict its poses.
    if after.explained < TUNING.least_clear_share or after.short > TUNING.most_short:
        return False
    if after.sound >= 1 - TUNING.most_lost and not must_improve:  # No result without the change could refute it.
        return True
    before = _replay(window, Change())
    gain = after.sound - before.sound
    return gain >= -TUNING.most_lost and (not must_improve or max(gain, before.faulty - after.faulty) > 0)


def _replay(window: Window, change: Change) -> Outcome:
    streams, given = window.streams, window.streams.configuration
    start = max(window.ranges[-1].stamp - TUNING.replay_s, streams.stamps[0] - TUNING.margin_s)
    end = max(start, streams.stamps[0]) + TUNING.replay_s
    settings = settings_for(change, given, tuple(streams.wheels))
    settings |= {"period": CHECKPOINT_INTERVAL / 2, "clock": "shared", "neighbourhood": "all"}
    configuration = merge(given, settings, "the repair")
    names = {*window.members, *given.beacons, *corrected_names(configuration)}
    data: list[Measurement] = [
        m for m in streams.measurements if not isinstance(m, YawRate) and start <= known_at(m) <= end
    ]
    for gyro in streams.gyros.values():
        data += streams.usable(gyro.samples[slice(*np.searchsorted(gyro.stamp, (start, end)))], change.corrections)
    robots = {*streams.wheels, *filter(None, roles_of(given).values())}
    log = Log(Path("repairs"), tuple(sorted(robots)), in_order(m for m in data if names.issuperset(robots_of(m))))
    ticks = replay(log, configuration, initial="unknown", egos=sorted(window.members & streams.wheels.keys()))
    rows, middle = list[tuple[bool, bool]](), (max(start, streams.stamps[0]) + min(end, streams.stamps[-1])) / 2
    located = defaultdict[tuple[str, str], list[tuple[float, float]]](list)
    for ego, estimate in (item for tick in ticks if tick.stamp >= middle for item in tick.estimates.items()):
        for name in (name for name in window.members if name in estimate):
            peer = estimate[name]
            is_faulty = peer.reason_code in (*FAULT_CODES, ReasonCode.MODEL_MISMATCH)
            rows.append((peer.status in LOCATED and not is_faulty, is_faulty))
            if rows[-1][0] and peer.pose is not None:
                located[ego, name].append((estimate.stamp, hypot(*peer.pose[:2])))
    sound, faulty = np.mean(rows or [(False, False)], axis=0).tolist()
    if sum(map(len, located.values())) < _LEAST_COMPARISONS:  # The ranges cannot check so few poses.
        sound = 0.0
    return Outcome(sound, faulty, *_compare_ranges(log, configuration, located))


def _compare_ranges(log: Log, configuration: Configuration, located: Distances) -> tuple[float, float]:
    """Return the shares ``explained`` and ``short`` of :class:`Outcome`. Ranges that the estimator leaves out count."""
    # Some radios report a failure as a range of 0, for which the repair is not to blame.
    valid = (m for m in log.measurements if not isinstance(m, Range) or m.range > 0)
    measurements = in_order(Corrector(configuration).apply_all(valid))
    heights, errors, impossible = heights_of(measurements), defaultdict[str, list[float]](list), [0.0]
    for link in split_into_links(measurements, configuration):
        (a, b), noise = link.ends, 3 * float(np.median(link.sigma))
        vertical = height_gap(configuration, heights, link.ends, link.stamp)
        impossible.append(float(np.mean(link.meters <= np.maximum(np.abs(vertical) - noise, 0.0))))
        if pairs := [*located.get((a, b), ()), *located.get((b, a), ())]:
            stamps, horizontal = np.array(pairs).T
            # A located peer may have no heading, so its antennas can be anywhere around it.
            levers = sum(max(hypot(x, y) for x, y, _ in antennas_of(configuration, end).values()) for end in link.ends)
            error = interpolate_ranges(stamps, [link]) - np.hypot(horizontal, np.interp(stamps, link.stamp, vertical))
            for end in link.ends:
                errors[end] += (error[np.isfinite(error)] / (TUNING.range_tolerance_m + noise + levers)).tolist()
    tested = [np.array(own) for own in errors.values() if len(own) >= _LEAST_COMPARISONS]
    explained = min((float(np.mean(np.abs(own) <= 1)) for own in tested), default=1.0)
    return explained, max([*impossible, *(float(np.mean(own < -1)) for own in tested)])
