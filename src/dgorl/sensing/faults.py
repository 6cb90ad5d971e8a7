"""The description of a sensor fault, which every command and output shows in the same words."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from dgorl.findings import Code, Finding, Level
from dgorl.io.dates import date_suffix
from dgorl.runtime.pickles import restorable
from dgorl.sensing.uncoded_faults import recognize_code

RADIO = "radio"
FIX = "fix"
OPERATOR_POSE = "operator's pose"
SITE_MAP = "site map"
"""The values of ``sensor`` in the faults that the team finds. They are released names."""

DISPUTED = "contradicts a pose that the ranges or a confirmed localizer support"
SETTLE_DISPUTE = "if that pose is right, set it again; otherwise set the right one, or drive the robot 2 m by hand"
_GNSS_ADVICE = "check that receiver's view of the sky, and that the sigma or covariance of its fixes is not too small"
SILENT = "has had no ranges, although another radio was within reach"
SILENT_ADVICE = "check the power, cable and driver of that radio, and whether its antenna is covered"


FaultKind = tuple[str, str, Code]


@restorable
@dataclass(frozen=True)
class SensorFault:
    """A fault of one robot's ``sensor`` since the time ``since`` in seconds.

    ``code`` identifies the fault for programs. For people, ``symptom`` says what the sensor does, ``action`` what DGORL
    does about it, and ``advice`` what the user should change.
    """

    robot: str
    sensor: str
    since: float
    symptom: str
    action: str
    advice: str
    code: Code = field(default=Code.OTHER, compare=False)

    def __post_init__(self) -> None:
        code = Code(self.code)
        object.__setattr__(self, "code", recognize_code(self.symptom, self.action) if code is Code.OTHER else code)

    @property
    def what(self) -> str:
        """The fault and the action in one sentence, without the advice."""
        since = f"t = {self.since:.1f} s{date_suffix(self.since)}"
        return f"{self.robot}: since {since}, the {self.sensor} {self.symptom}; {self.action}"

    @property
    def is_silence(self) -> bool:
        """Whether this is a silent radio."""
        return self.code is Code.RADIO_SILENT

    @property
    def is_shared(self) -> bool:
        """Whether the team has found this fault, so that every robot reports it."""
        return self.is_silence or self.sensor in (FIX, OPERATOR_POSE, SITE_MAP)

    @property
    def kind(self) -> FaultKind:
        """Identifies the fault while its figures change, so that it is logged only once."""
        # A disagreement with the map is the same fault before and after it stops the robot.
        return self.robot, self.sensor, Code.MAP_DISAGREES if self.code is Code.MAP_DISPUTED else self.code

    def as_finding(self) -> Finding:
        """Return the fault as a warning, whose data are the fault's fields."""
        data = {name: value for name, value in vars(self).items() if name != "code"}
        return Finding("sensors", Level.WARNING, self.what, self.advice, code=self.code, data=data)


def silent_radio(name: str, since: float) -> SensorFault:
    """Return the fault of a robot's or beacon's radio whose last range has the timestamp ``since``."""
    action = "the estimate continues without them"
    return SensorFault(name, RADIO, since, SILENT, action, SILENT_ADVICE, Code.RADIO_SILENT)


def wrong_fixes(robot: str, since: float, *, is_gnss: bool = False) -> SensorFault:
    """Return the fault of a robot whose fixes the team has contradicted from ``since`` seconds on."""
    advice = _GNSS_ADVICE if is_gnss else "relocalize that robot, and check its map or the pose of its dock"
    symptom = "contradicts the team's odometry and ranges"
    return SensorFault(robot, FIX, since, symptom, "it is not used", advice, Code.FIX_CONTRADICTED)


def overruled_fixes(robot: str, since: float, relocated: Iterable[str]) -> SensorFault:
    """Return the fault of a robot whose fixes contradict an operator's pose of the robots ``relocated``."""
    advice = f"if that pose of {', '.join(sorted(relocated))} is wrong, set it again, and otherwise relocalize {robot}"
    symptom = "contradicts the pose that an operator has set"
    return SensorFault(robot, FIX, since, symptom, "it is not used", advice, Code.FIX_OVERRULED)


def misleading_fixes(robot: str, since: float) -> SensorFault:
    """Return the fault of a robot whose last fix, as from a dock, proved wrong at ``since`` seconds."""
    advice = "check the pose of its dock, whose heading must be that of the docked robot, even if it backs in"
    symptom = "gave a pose that the ranges contradicted once the robot drove"
    return SensorFault(robot, FIX, since, symptom, "that pose is discarded", advice, Code.FIX_MISLEADING)


def degraded_fixes(robot: str, since: float) -> SensorFault:
    """Return the fault of a robot whose positions have had a large error from ``since`` seconds on."""
    symptom = "differs from the odometry and ranges by far more than its stated sigma"
    return SensorFault(robot, FIX, since, symptom, "it is trusted less", _GNSS_ADVICE, Code.FIX_DEGRADED)


def moved_world(robot: str, stamp: float) -> SensorFault:
    """Return the fault of a robot whose fixes the world frame follows from ``stamp`` seconds on."""
    advice = "check that robot's localization, because all world poses were wrong either before this time or after it"
    symptom = "has differed from the world frame for too long"
    return SensorFault(robot, FIX, stamp, symptom, "the world frame has moved to it", advice, Code.WORLD_MOVED)


def ignored_pose(robot: str, stamp: float, wait_s: float) -> SensorFault:
    """Return the fault of the pose that an operator has set at ``stamp`` seconds, and that has not taken effect."""
    action = f"it still will if that robot's odometry begins or resumes within {wait_s:g} s of it, unless it drives on"
    advice = "check that this robot is switched on and sends odometry, and then set its pose again"
    return SensorFault(robot, OPERATOR_POSE, stamp, "has not taken effect", action, advice, Code.POSE_IGNORED)


def disputed_pose(robot: str, stamp: float) -> SensorFault:
    """Return the fault of the pose that an operator has set at ``stamp`` seconds, against a validated pose."""
    action = "it is held back, and the robot must not drive"
    return SensorFault(robot, OPERATOR_POSE, stamp, DISPUTED, action, SETTLE_DISPUTE, Code.POSE_DISPUTED)


def outside_map(robot: str, since: float) -> SensorFault:
    """Return the fault of a robot whose world position has been outside the site map from ``since`` seconds on."""
    advice = "check the map's `origin` and `resolution`, and that the poses use its frame"
    symptom = "does not cover the robot's world position"
    return SensorFault(robot, SITE_MAP, since, symptom, "no wall checks its pose", advice, Code.OUTSIDE_MAP)


def map_disagrees(
    robot: str, since: float, places: Sequence[complex], shift: complex | None, *, has_fixes: bool, is_stopped: bool
) -> SensorFault:
    """Return the fault of a robot whose path crosses obstacles at some ``places``, unless it has a ``shift``.

    Both are x + iy in meters.
    """
    symptom = f"and the {'fixes' if has_fixes else 'ranges'} disagree, because {_describe_crossing(places)}"
    if shift is not None:
        symptom += f", and would fit if it were shifted by ({shift.real:.1f}, {shift.imag:.1f}) m"
    code = Code.MAP_DISPUTED if is_stopped else Code.MAP_DISAGREES
    action = "the robot must not drive" if is_stopped else "the pose stays in use"
    advice = (
        "check that the localizer, the docks and the anchors use this map, and that its `origin` and walls are right"
    )
    return SensorFault(robot, SITE_MAP, since, symptom, action, advice, code)


def pose_withdrawn(robot: str, since: float, places: Sequence[complex]) -> SensorFault:
    """Return the fault of a robot that has lost its world pose to obstacles at some ``places`` x + iy in meters."""
    symptom = f"contradicts the world pose, because {_describe_crossing(places)}"
    advice = "check the map's `origin` and walls; if they are right, let the robot be found again, or set its pose"
    return SensorFault(robot, SITE_MAP, since, symptom, "the pose is withdrawn", advice, Code.POSE_WITHDRAWN)


def _describe_crossing(places: Sequence[complex]) -> str:
    last = f"({places[-1].real:.1f}, {places[-1].imag:.1f})"
    where = f"an obstacle at {last}" if len(places) == 1 else f"{len(places)} obstacles, the last at {last}"
    return f"the robot's path crosses {where}"
