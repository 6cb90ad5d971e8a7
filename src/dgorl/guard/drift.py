"""How far a team frame has drifted against the floor, since a guard first saw it.

Without a world, that frame is the odometry frame of the reference robot. An error δ of its heading at the place p moves
the place q by iδ(q - p). Each systematic error of the odometry therefore needs only two running sums.
"""

from cmath import phase, rect
from math import hypot, sqrt

from dgorl import se2
from dgorl.estimate import Estimate, TeamCalibration, TeamPose
from dgorl.guard.tuning import TUNING


class _Turns:
    """The sum of some heading errors, and that of their moments about the origin."""

    def __init__(self) -> None:
        self.angle = 0.0
        self._moment = 0j

    def add(self, angle: float, place: complex) -> None:
        """Add a heading error in radians that arose at a place."""
        self.angle += angle
        self._moment += angle * place

    def find_shift(self, place: complex) -> float:
        """Return how far they have moved a place, in meters."""
        return abs(self.angle * place - self._moment)


class Drift:
    """Follows the robot whose odometry carries a team frame."""

    def __init__(self) -> None:
        self._name = ""
        self._position: complex | None = None
        self._heading = 0.0
        self._stamp = 0.0
        self._origin = 0j
        self._by_turn = _Turns()
        self._by_travel = _Turns()
        self._by_time = _Turns()
        self._squares = 0.0
        """The sum of the travel times |p|², for the random walk."""
        self._jumps = _Turns()
        self._jumped_m = 0.0
        self._sigmas = _read_sigmas(None, "")

    def follow(self, estimate: Estimate, own: TeamPose) -> None:
        """Take the next estimate, with the robot's pose in the team frame."""
        name = own.propagated_by or own.frame.removesuffix("/odom")
        seen = estimate[name].pose if name == estimate.robot or name in estimate.peers else None
        if seen is None:
            return
        x, y, heading = se2.compose(own.pose, seen).tolist()
        position = complex(x, y)
        elapsed_s = abs(estimate.stamp - self._stamp)
        if self._position is None:
            self._origin = position
        elif name == self._name:
            self._add_step(self._position, position, phase(rect(1.0, heading - self._heading)), elapsed_s)
        self._name = name
        self._position = position
        self._heading = heading
        self._stamp = estimate.stamp
        if estimate.calibration is not None:
            self._sigmas = _read_sigmas(estimate.calibration, name)

    def find_sigma(self, place: complex) -> float:
        """Return the σ in meters by which a place of the frame may have moved."""
        speed, turn, veer, bias, walk = self._sigmas
        travel = self._by_travel
        spread = self._squares - (travel.find_shift(0j) ** 2 - travel.find_shift(place) ** 2) / (travel.angle + 1e-9)
        return hypot(
            speed * abs((self._position or 0j) - self._origin),
            turn * self._by_turn.find_shift(place),
            veer * travel.find_shift(place),
            bias * self._by_time.find_shift(place),
            walk * sqrt(abs(spread)),
            self._jumped_m + self._jumps.find_shift(place),
        )

    def _add_step(self, before: complex, position: complex, turn: float, elapsed_s: float) -> None:
        travel_m = abs(position - before)
        if travel_m > TUNING.largest_pose_sigma_m + TUNING.peer_speed * 4 * elapsed_s:  # The frame has restarted.
            self._jumped_m += travel_m
            self._jumps.add(turn, position)
        elif travel_m + abs(turn) > TUNING.creep_speed / 5 * elapsed_s:
            self._by_turn.add(turn, position)
            self._by_travel.add(travel_m, position)
            self._by_time.add(elapsed_s, position)
            self._squares += travel_m * abs(position) ** 2


def _read_sigmas(calibration: TeamCalibration | None, robot: str) -> tuple[float, float, float, float, float]:
    """Return the errors of a robot's speed scale, turn scale, curvature and yaw rate, and its heading's random walk.

    The frame follows the odometry as it is reported, so a learned value counts as an error too.
    """
    own = [] if calibration is None else [each for each in calibration.parameters if each.robots == (robot,)]
    if calibration is None or (calibration.parameters and not own):  # Perfect estimates have no parameter at all.
        return TUNING.ring_drift, TUNING.turn_scale_sigma, TUNING.veer_sigma, 0.0, TUNING.wheel_walk
    errors = {each.name: hypot(each.value - each.name.endswith("scale"), each.sigma) for each in own}
    speed = errors.get("speed_scale", 0.0)
    if "gyro_scale" in errors:
        return speed, errors["gyro_scale"], 0.0, errors.get("gyro_bias", 0.0), TUNING.gyro_walk
    turn = errors.get("turn_scale", 0.0)
    return speed, turn, errors.get("curvature", 0.0), errors.get("yaw_rate_bias", 0.0), TUNING.wheel_walk * bool(errors)
