"""An NLOS flag that is always set is ignored and named."""

from __future__ import annotations

from dgorl import Range
from dgorl.motion.nlos_flags import without_stuck_flags


def test_only_a_radio_that_flags_everything_loses_its_flags():
    stuck = [Range("r1", "r2", k / 10, 5.0, nlos_probability=1.0) for k in range(200)]
    honest = [Range("r2", "r1", k / 10, 5.0, nlos_probability=float(k > 40)) for k in range(200)]
    kept, (fault,) = without_stuck_flags([*stuck, *honest])
    assert [m.nlos_probability for m in kept[:200]] == [None] * 200
    assert kept[200:] == honest
    assert (fault.robot, fault.sensor) == ("r1", "radio")
