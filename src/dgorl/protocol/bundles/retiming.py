"""Brings the bundles of peers whose clocks differ onto this robot's clock, as ``clock: auto`` does.

The result depends only on the bundles and their order of arrival. A journal keeps both, so its reader repeats it.
"""

from contextlib import suppress
from dataclasses import dataclass, field, replace

from dgorl.errors import MeasurementError
from dgorl.live.clocks.peer_clocks import PeerClocks
from dgorl.live.clocks.shifting import Shifter
from dgorl.measurements import ClockKey
from dgorl.protocol.bundles.bundle import Bundle, Sealed
from dgorl.sensing.clock_skew import skewed_clock
from dgorl.sensing.faults import SensorFault

MOST_WAITING_BYTES = 100_000
"""The bundles of one epoch wait for their clock's offset until they have this size. They then pass as they are."""


@dataclass
class _Waiting:
    bundles: list[Sealed] = field(default_factory=list)
    size: int = 0


class Retimer:
    """Passes bundles on with the timestamps of the clock ``home``. Their signed data stays as it is."""

    def __init__(self, home: ClockKey) -> None:
        self.home = home
        self._clocks = PeerClocks()
        self._waiting: dict[ClockKey, _Waiting] = {}
        self._shifters: dict[str, Shifter] = {}
        self._faults: dict[str, SensorFault] = {}

    @property
    def faults(self) -> list[SensorFault]:
        """A fault for each peer whose latest bundle was shifted."""
        return [fault for _, fault in sorted(self._faults.items())]

    def take(self, sealed: Sealed, *, is_restored: bool = False) -> list[Sealed]:
        """Take the next bundle, and return those whose clock's offset is known now.

        One that ``is_restored`` from the journal may have arrived in an earlier epoch of this robot.
        """
        bundle = sealed.bundle
        for sample in bundle.clocks:
            self._clocks.add(sample)
        clock = bundle.robot, bundle.epoch
        is_own = bundle.robot == self.home[0]
        if not is_own:
            waiting = self._waiting.setdefault(clock, _Waiting())
            waiting.bundles.append(sealed)
            waiting.size += len(sealed.data)
        concerned = list(self._waiting) if bundle.clocks else [] if is_own else [clock]
        released = [each for key in concerned for each in self._release(key, is_restored=is_restored)]
        return [sealed, *released] if is_own else released

    def _release(self, clock: ClockKey, *, is_restored: bool) -> list[Sealed]:
        def is_home(key: ClockKey) -> bool:
            return key == self.home or (is_restored and key[0] == self.home[0])

        waiting = self._waiting[clock]
        cut = waiting.bundles[-1].bundle.cut
        offset = self._clocks.offset(clock, cut, is_home)
        if offset is None and waiting.size < MOST_WAITING_BYTES:
            return []
        del self._waiting[clock]
        robot = clock[0]
        if not offset:
            self._faults.pop(robot, None)
            return waiting.bundles
        if robot not in self._faults:
            self._faults[robot] = skewed_clock(robot, -offset, cut + offset, self.home[0])
        shifter = self._shifters.setdefault(robot, Shifter())
        return [Sealed(each.data, shift_bundle(each.bundle, offset, shifter)) for each in waiting.bundles]


def shift_bundle(bundle: Bundle, seconds: float, shifter: Shifter) -> Bundle:
    """Return a bundle with all times but those of its clock samples later by ``seconds``.

    It has no measurements if one of their times would be out of range.
    """
    shifted = Bundle(bundle.team, *bundle.name, bundle.track, bundle.cut + seconds, clocks=bundle.clocks)
    with suppress(MeasurementError):
        return replace(
            shifted,
            odometry=shifter.shift_all(bundle.odometry, seconds),
            readings=shifter.shift_all(bundle.readings, seconds),
            heights=shifter.shift_all(bundle.heights, seconds),
            poses=shifter.shift_all(bundle.poses, seconds),
            fixes=shifter.shift_all(bundle.fixes, seconds),
            frame_pose=bundle.frame_pose and shifter.shift(bundle.frame_pose, seconds),
            moved_at=None if bundle.moved_at is None else bundle.moved_at + seconds,
        )
    return shifted
