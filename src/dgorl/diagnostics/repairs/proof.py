"""Replays a part of a log with and without its repairs, because only the whole estimator can show that they help."""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

import numpy as np

from dgorl.configuration import merge, roles_of
from dgorl.diagnostics.repairs.excerpts import Window
from dgorl.diagnostics.repairs.streams import Change, settings_for
from dgorl.diagnostics.repairs.tuning import TUNING
from dgorl.estimate import ReasonCode
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.evaluation.records import LOCATED
from dgorl.evaluation.suspicions import FAULT_CODES
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Measurement, YawRate, known_at
from dgorl.motion.corrections import corrected_names
from dgorl.replay import replay
from dgorl.sensing.kinds import robots_of


class Outcome(NamedTuple):
    """The shares of a replay's estimates that are located without a fault, and that report a fault."""

    sound: float
    faulty: float


def survives_replay(window: Window, change: Change, *, must_improve: bool) -> bool:
    """Return whether the estimator, with all sensors and from unknown poses, does well with a change.

    The replay covers the members of a window and the time up to its end.
    """
    if (after := _replay(window, change)).faulty > TUNING.most_faults:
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
    for tick in ticks:
        for peer in (e[name] for e in tick.estimates.values() for name in window.members if name in e):
            is_faulty = peer.reason_code in (*FAULT_CODES, ReasonCode.MODEL_MISMATCH)
            rows += [(peer.status in LOCATED and not is_faulty, is_faulty)] * bool(tick.stamp >= middle)
    return Outcome(*np.mean(rows or [(False, False)], axis=0).tolist())
