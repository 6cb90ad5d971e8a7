"""Infers the goal of a controller from the commands that it wants."""

from cmath import phase, rect
from math import acos, copysign, exp

from dgorl.guard.gaits import Route, find_planning_speed
from dgorl.guard.lookout import Scene
from dgorl.guard.tuning import TUNING


class Intent:
    """Most controllers turn toward their goal, and slow down with the cosine of their heading error.

    One that follows a line steers back to it during a detour, so the direction from before that detour fades slowly.
    """

    def __init__(self) -> None:
        self._cruise = 0.0
        """The speed in m/s that the controller has lately wanted without such an error."""
        self._direction = 1 + 0j
        """That of its goal, along the axes of the odometry."""

    def infer(self, speed: float, omega: float, heading: complex, elapsed_s: float, *, is_diverted: bool) -> Route:
        """Return the route of a controller that wants a speed along the unit vector ``heading``, and a turn rate."""
        kept = exp(-elapsed_s / TUNING.intent_memory_s)
        course = min(max(omega / TUNING.turn_gain, -1.0), 1.0)
        is_turning = abs(course) > TUNING.rolling_turn_rad / 2
        self._cruise = max(speed, self._cruise * kept) if is_turning else speed
        if speed < self._cruise:
            course = copysign(max(abs(course), acos(speed / self._cruise)), omega)
        wanted = rect(1.0, course) * heading
        lag = phase(self._direction / wanted)
        if not is_diverted:
            kept = exp(-elapsed_s / TUNING.rejoining_s)
        self._direction = wanted * rect(1.0, kept * lag) if abs(lag) < TUNING.new_goal_rad else wanted
        goal = TUNING.inferred_goal_m * self._direction / heading
        return Route(goal, course, find_planning_speed(self._cruise))


class Carrot:
    """A goal that runs ahead of the robot on a line swings back to that line during a detour, which would undo it.

    So the turns of the goal's own making are held back, and fade slowly. A goal that stays in place is not changed.
    """

    def __init__(self) -> None:
        self._place: complex | None = None
        """The last goal, along the axes of the odometry."""
        self._lag = 0.0

    def steady(self, goal: complex, scene: Scene, *, is_diverted: bool) -> complex:
        """Return the point to head for, given a goal in the robot's frame."""
        offset = goal * scene.heading
        before = offset if self._place is None else self._place - scene.position
        self._place = scene.position + offset
        self._lag *= exp(-scene.elapsed_s / (TUNING.intent_memory_s if is_diverted else TUNING.rejoining_s))
        if abs(before - offset) > TUNING.backing_m or abs(goal) < TUNING.backing_m:  # It is a new goal, or a near one.
            self._lag = 0.0
        elif is_diverted:
            self._lag += phase(before / offset)
        return goal * rect(1.0, self._lag)
