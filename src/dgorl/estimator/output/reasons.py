"""The text for each reason code. Decisions are made on codes and data; this module only puts them into words."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from math import degrees
from typing import Any

from dgorl.estimate import NO_DATA, ReasonCode, WorldCandidate, WorldStatus
from dgorl.sensing.faults import DISPUTED, SETTLE_DISPUTE

_MIRROR = "a flip ambiguity remains: the mirror image of the team fits the measurements too"
_MORE_ANTENNAS = "measure {robot} with three antennas that are not on one line, on one robot or on several"

_TEXTS: Mapping[ReasonCode, tuple[str, str]] = {
    ReasonCode.NONE: ("", ""),
    ReasonCode.NO_DATA: (NO_DATA, ""),
    ReasonCode.NO_ODOMETRY: (
        "no odometry from {robot}, and its odometry type is not `none`",
        "send the odometry of {robot}, or declare it a tag with the odometry type `none`",
    ),
    ReasonCode.NO_OWN_ODOMETRY: ("this robot has no odometry of its own", "send the odometry of {robot}"),
    ReasonCode.ODOMETRY_TIMEOUT: ("no odometry from {robot} for {seconds:.0f} s", "restore the link"),
    ReasonCode.OWN_ODOMETRY_LATE: (
        "this robot's own odometry is late or frozen, so its motion in the last {seconds:.1f} s is unknown",
        "check the odometry source and the CPU load of {robot}",
    ),
    ReasonCode.PREDICTION_CONTRADICTED: (
        "{robot} has no odometry now, and the ranges contradict its predicted position",
        "wait for its odometry, or for a clear line of sight",
    ),
    ReasonCode.ODOMETRY_TOO_FAST: (
        "the odometry of {robot} is rejected: it is far faster than the limits of {speed:g} m/s and {turn:g} rad/s",
        "check the units of the odometry of {robot}, or raise `motion.maximum_speed` and `motion.maximum_turn_rate`",
    ),
    ReasonCode.CLOCK_UNKNOWN: (
        "the clock offset of {robot} is not known yet",
        "exchange messages in both directions, some of them with a delay under 100 ms",
    ),
    ReasonCode.CLOCK_MISMATCH: (
        "the clocks differ by {seconds:.0f} s: {robot} is measured at times when it has no odometry",
        "put the timestamps of {robot} on the team's clock",
    ),
    ReasonCode.NOT_LINKED: (
        "no measurement connects the two robots",
        "check the radios, or come into their range; without radios, both robots need fixes",
    ),
    ReasonCode.OUT_OF_REACH: (
        "no radio reaches {robot}, and the uncertainty of its position by odometry and any fixes exceeds the limit",
        "come into radio range; without radios, use better fixes or raise `status.accuracy`",
    ),
    ReasonCode.SWITCHED_OFF: (
        "{robot} is or was switched off, and no measurement has confirmed its pose yet",
        "switch {robot} on, and bring a peer into its line of sight",
    ),
    ReasonCode.FIX_UNCONFIRMED: (
        "a fix has given {robot} its pose, and the ranges have not confirmed that pose",
        "check the fixes of {robot}, and bring a peer into its line of sight",
    ),
    ReasonCode.FIX_DISPUTED: (
        "the fixes of {robot} contradict the earlier ones, and nothing shows which are right",
        "relocalize {robot} if its fixes are wrong; otherwise they are accepted after a minute",
    ),
    ReasonCode.POSE_DISPUTED: (f"the pose that an operator has set for {{robot}} {DISPUTED}", SETTLE_DISPUTE),
    ReasonCode.MAP_DISPUTED: (
        "the fixes or anchors that locate {robot} lead through wall after wall of the site map",
        "give the localizer and the anchors the frame of that map, or set the pose of the robot that has the fault",
    ),
    ReasonCode.OUTSIDE_NEIGHBORHOOD: (
        "the peer is outside the neighborhood that this robot estimates",
        "come into range, or raise `neighbourhood`",
    ),
    ReasonCode.TOO_FEW_MEASUREMENTS: (
        "there are too few measurements to locate the peer",
        "keep moving within range",
    ),
    ReasonCode.NO_MOTION: ("no robot has moved, and distances alone do not give a direction", ""),
    ReasonCode.COLLINEAR_ANTENNAS: (
        "no robot has moved, and ranges from antennas on one line fit on both sides of that line",
        "",
    ),
    ReasonCode.NO_RELATIVE_MOTION: (
        "the robots drive in formation, so their distances do not show the direction to each other",
        "",
    ),
    ReasonCode.STRAIGHT_MOTION: (f"{_MIRROR}, because every robot has driven straight", ""),
    ReasonCode.NOISY_ODOMETRY: (
        f"{_MIRROR}, because the odometry is too uncertain to show the turns",
        "check the units and covariances of the odometry",
    ),
    ReasonCode.STATIONARY_ROBOT: (f"{_MIRROR} while {{robot}} is stationary", "{robot}: drive a circle"),
    ReasonCode.PATH_LOSS_UNKNOWN: ("the path-loss model is still being estimated", "{robot}: drive away and back"),
    ReasonCode.CLOSE_PASS: ("{robot} and {other} have passed each other, and the side is not known yet", ""),
    ReasonCode.SEVERAL_HYPOTHESES: ("several poses fit the measurements", ""),
    ReasonCode.UNCONFIRMED: ("one pose fits the measurements, but it is not confirmed yet", ""),
    ReasonCode.INCONSISTENT: (
        "inconsistent: {robot} does not move as its odometry reports, or its measurements are wrong",
        "check the odometry and radio of {robot} with `dgorl doctor`; it is located again once its recent data fits",
    ),
    ReasonCode.SUSPECTED: (
        "inconsistent: {robot} is set aside, because its latest measurements contradict its odometry",
        "wait: {robot} is used again if its measurements fit within seconds, and is relocalized otherwise",
    ),
    ReasonCode.MODEL_MISMATCH: (
        "the measurements contradict the sensor models, so σ is widened {factor:.1f} times",
        "check the sensors with `dgorl doctor`",
    ),
    ReasonCode.POSITION_UNCERTAIN: (
        "position 1σ {sigma:.2f} m exceeds {limit:.2f} m; the least certain part is {directions}",
        "",
    ),
    ReasonCode.HEADING_UNCERTAIN: ("heading 1σ {sigma:.1f}° exceeds {limit:g}°", ""),
    ReasonCode.HEADING_UNOBSERVABLE: (
        "{robot} is stationary, and its heading becomes observable only when it drives",
        "{robot}: drive a circle",
    ),
    ReasonCode.HEADING_OUTDATED: (
        "heading 1σ {sigma:.1f}° exceeds {limit:g}°, because the peer may have turned since its last odometry",
        "wait for its odometry",
    ),
    ReasonCode.ABOVE_OR_BELOW: (
        "the ranges fit {robot} both above and below, and a change of height would settle it",
        "let one robot climb or descend by half a meter relative to the others",
    ),
    ReasonCode.INTERNAL_ERROR: (
        "the estimator has failed and will retry",
        "report the logged traceback, together with the log or the agent's journal",
    ),
    ReasonCode.BEACON: ("a beacon has no heading", ""),
    ReasonCode.TAG: ("{robot} is located by its radio alone, which gives no heading", ""),
    ReasonCode.ONE_ANTENNA: (
        "only one antenna measures {robot}, so it may be anywhere on a ring",
        _MORE_ANTENNAS + ", and name the antenna of each range in `from_antenna`",
    ),
    ReasonCode.FLIP_AMBIGUITY: (
        "a flip ambiguity remains: a mirror image of {robot} fits its measurements too",
        "drive a curve, or " + _MORE_ANTENNAS,
    ),
    ReasonCode.NOT_MEASURED: (
        "no robot or beacon measures {robot}",
        "come into range, and check the names of the tag and of the antennas",
    ),
    ReasonCode.NO_RANGES: (
        "{robot} is measured, but without ranges, and its bearings or RSSI alone do not locate a tag",
        "measure ranges to {robot} too",
    ),
    ReasonCode.TAG_TOO_FAST: (
        "the ranges of {robot} change faster than its `maximum_speed` of {speed:g} m/s allows",
        "raise `devices.{robot}.maximum_speed` to its top speed, and check that the ranges are in meters",
    ),
    ReasonCode.ANCHOR_MISMATCH: (
        "the ranges of {robot} contradict the positions of the anchors",
        "check `beacons`, and the tag's height and `maximum_speed`; `dgorl doctor` looks for the wrong anchor",
    ),
    ReasonCode.OBSERVERS_NOT_LOCATED: (
        "the robots or beacons that measure {robot} are not located in this frame yet, or do not fix its position",
        "keep moving within range, and enter the positions of any beacons that have none",
    ),
}

_NAMED_CANDIDATES = 3
_SET_POSE = "set its pose, or report its dock"
_WORLD_TEXTS: Mapping[WorldStatus, tuple[str, str]] = {
    WorldStatus.USABLE: ("", ""),
    WorldStatus.NO_POSE: ("{robot} has no world pose", _SET_POSE),
    WorldStatus.NO_HEADING: ("the heading of {robot} is not known", "set its pose, or drive it half a meter by hand"),
    WorldStatus.UNCONFIRMED: (
        "the ranges have not confirmed the new pose of {robot}",
        "wait a few seconds; if that does not help, set its pose, and set it again if the ranges still object",
    ),
    WorldStatus.INCONSISTENT: ("the ranges contradict the odometry of {robot}", "call `moved`, and then set its pose"),
    WorldStatus.FIX_DISPUTED: (
        _TEXTS[ReasonCode.FIX_DISPUTED][0],
        "set the pose of that robot; otherwise its fixes are accepted after `fix_patience`",
    ),
    WorldStatus.POSE_DISPUTED: _TEXTS[ReasonCode.POSE_DISPUTED],
    WorldStatus.MAP_DISPUTED: _TEXTS[ReasonCode.MAP_DISPUTED],
    WorldStatus.CARRIED: ("{robot} is carried", "call `moved` once it has been put down"),
    WorldStatus.MOVED: ("{robot} was moved", _SET_POSE),
}
CAUSED_BY_MISSING_ODOMETRY = (WorldStatus.NO_POSE, WorldStatus.NO_HEADING)
"""The statuses that a robot also gets while its odometry is missing."""
_MISSING_ODOMETRY = (
    "the odometry of {robot} does not reach the estimator",
    "check its odometry source, its CPU load, and that the disk of its journal is not full",
)


def explain_world_status(status: WorldStatus, robot: str, *, is_odometry_missing: bool = False) -> tuple[str, str]:
    """Return why a robot must not drive on its world pose, and the advice to the operator."""
    reason, remedy = _MISSING_ODOMETRY if is_odometry_missing else _WORLD_TEXTS[status]
    return reason.format(robot=robot), remedy.format(robot=robot)


def explain_map_alone(robot: str) -> tuple[str, str]:
    """Return the same texts for a robot whose team has a site map, but no world frame."""
    reason = f"{robot} has no world pose, because a site map alone gives none"
    return reason, "set the pose of one robot, report its dock, or add two anchors; the others then follow"


def describe_candidates(candidates: Sequence[WorldCandidate]) -> str:
    """Return a clause on the likeliest places of a robot on the site map, or nothing without any."""
    named = candidates[:_NAMED_CANDIDATES]
    places = (
        f"({x:.1f}, {y:.1f}) m at {degrees(theta):.0f}° with {100 * each.probability:.0f} %"
        for each in named
        for x, y, theta in [each.pose.tolist()]
    )
    rest = 1.0 - sum(each.probability for each in named)
    return f"; the walls allow {', '.join(places)}, and other places with {100 * abs(rest):.0f} %" if named else ""


def explain_stop(status: WorldStatus, robot: str) -> tuple[str, str]:
    """Return the same texts for an observer, who knows neither whose fixes are disputed nor if odometry is late."""
    culprit = "a robot" if status is WorldStatus.FIX_DISPUTED else robot
    reason, remedy = explain_world_status(status, culprit)
    if status in CAUSED_BY_MISSING_ODOMETRY:
        remedy = f"if its odometry arrives, {remedy}"
    return f"{robot} must not drive on its world pose, because {reason}", remedy


@dataclass(frozen=True)
class Discontinuity:
    """The event that made a robot's relocalization necessary: an odometry gap of ``gap_s`` s, or a jump if None."""

    robot: str
    stamp: float
    gap_s: float | None

    def __str__(self) -> str:
        if self.gap_s is None:
            return f"the odometry of {self.robot} jumped faster than its limits at {self.stamp:.1f} s"
        return f"no odometry from {self.robot} for {self.gap_s:.1f} s until {self.stamp:.1f} s"


@dataclass(frozen=True)
class Reason:
    """Why a peer is not tracked: a code, and the values that its text mentions."""

    code: ReasonCode = ReasonCode.NONE
    data: Mapping[str, Any] = field(default_factory=dict)
    after: Discontinuity | None = None

    @property
    def text(self) -> str:
        """The sentence that explains to a user why the peer is not tracked."""
        text = _TEXTS[self.code][0].format_map(self.data)
        return text if self.after is None else f"{self.after}: {text}"

    @property
    def remedy(self) -> str:
        """The advice to a user on how to get the peer tracked.

        It is empty if the advice depends on the robots' poses.
        """
        return _TEXTS[self.code][1].format_map(self.data)


def because(code: ReasonCode, **data: Any) -> Reason:
    """Return a ``Reason`` with the given code. The keyword arguments fill the placeholders in its text."""
    return Reason(code, data)
