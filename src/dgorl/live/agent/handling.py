"""Follows what people do with a live robot: they dock it, pick it up and put it down."""

from math import inf

from dgorl.findings import Code
from dgorl.measurements import Measurement, Movement, YawRate
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.held_fix import FixRepeater


class Handling:
    """Knows when a robot was carried. ``repeater`` repeats its held fix, which a carrying ends."""

    def __init__(self, robot: str) -> None:
        self._robot = robot
        self._picked_up = -inf
        self._put_down = -inf
        self.repeater = FixRepeater()

    @property
    def is_carried(self) -> bool:
        """Whether the robot has been picked up, and not put down yet."""
        return self._put_down == inf

    def pick_up(self, stamp: float) -> None:
        """Leave out the odometry and the gyro from ``stamp`` seconds on, so that the robot is located as a tag."""
        self.repeater.release(stamp)
        if not self.is_carried:
            self._picked_up = stamp
            self._put_down = inf

    def put_down(self, stamp: float) -> None:
        """Use the odometry and the gyro again from ``stamp`` seconds on."""
        self.repeater.release(stamp)
        if self.is_carried:
            self._put_down = stamp

    def voids(self, measured: Measurement) -> bool:
        """Return whether a measurement is odometry or a gyro sample from the time of the latest carrying."""
        if isinstance(measured, YawRate):
            return self._picked_up < measured.stamp < self._put_down
        return isinstance(measured, Movement) and measured.start < self._put_down and measured.end > self._picked_up

    def notices(self) -> tuple[SensorFault, ...]:
        """Return a notice while the robot is carried. It is no fault of a sensor, so the journal does not keep it."""
        if not self.is_carried:
            return ()
        symptom = "is left out, because the robot is `carried`"
        action = "its peers locate it as a tag"
        advice = "send `moved` once the robot has been put down"
        return (SensorFault(self._robot, "odometry", self._picked_up, symptom, action, advice, Code.CARRIED),)
