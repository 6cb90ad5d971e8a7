"""The lines that an agent writes. Each is an estimate with further fields, and has its written form."""

from collections.abc import Mapping
from dataclasses import dataclass, field, fields, replace
from typing import Any, Literal, Self

import msgspec

from dgorl.errors import DgorlError
from dgorl.estimate import ESTIMATE_RULES, Estimate, build_estimate
from dgorl.io.written_form import define_form, read_json, write_json
from dgorl.measurements import WORLD
from dgorl.runtime.deferred import changed

LATE_S = 1.0
"""An estimate whose ``lateness`` exceeds this many seconds is too old to steer on."""
OF_UPDATES = ("rejected", "clocks", "calibration", "faults")
"""A prediction's line lacks these fields, which stay as they were in the last update."""


@dataclass(frozen=True)
class TrafficTotals:
    """The messages and payload bytes that an agent has sent and received since it started.

    ``wire_bytes`` counts every copy and header that was sent. It is None if the system does not report it.
    """

    sent_messages: int = 0
    sent_bytes: int = 0
    received_messages: int = 0
    received_bytes: int = 0
    dropped: int = 0
    wire_bytes: int | None = None
    bundles: int = 0


@dataclass(frozen=True)
class Rounds:
    """A robot's statistics of one distributed optimization among ``robots``.

    ``made`` is the number of rounds that the robot ran, and ``heard`` lists, for each round, the robots whose messages
    it received. ``cost_gap`` is the relative excess cost over the centralized optimum, and ``distance_m`` the largest
    distance of a position from that optimum in meters.
    """

    robots: tuple[str, ...]
    made: int
    sent_bytes: int
    cost_gap: float
    distance_m: float
    heard: tuple[tuple[str, ...], ...]


@dataclass(frozen=True, eq=False, kw_only=True)
class Output(Estimate):
    """An estimate as an agent publishes it. ``robot`` is the agent's name, and ``stamp`` is on its own clock."""

    frame: str | None = None
    """It is ``world`` if the peers are tags in the world frame. Other lines lack this key."""
    overloaded: bool = False
    """Whether the agent lacks the CPU time for all of its updates."""
    clock_behind: float | None = None
    """The seconds by which the robot's clock is behind the system clock, unless the two agree."""

    def __bool__(self) -> bool:
        return True  # A mapping without peers would count as none.

    @classmethod
    def of(cls, estimate: Estimate, **values: Any) -> Self:
        """Return an estimate with further or other values. It keeps no hold on the estimator's state."""
        return build_estimate(cls, **(_values_of(estimate) | {"formation": None} | values))

    def as_estimate(self, now: float | None = None) -> Estimate:
        """Return the estimate alone, with its age at ``now`` seconds on the system clock, or else as it was written."""
        waited = 0.0 if now is None else now - (self.clock_behind or 0.0) - self.stamp
        values = _values_of(self)
        values.update(robot=self.frame or self.robot, age=max(self._written_age, waited))
        return build_estimate(Estimate, **values)

    def line(self) -> bytes:
        """Return the JSON line without a line break."""
        return write_json(self)

    def without_expired(self, now: float) -> Self:
        """Return the output without the maneuvers that have expired by ``now`` seconds, while it was waiting."""
        valid = {name: each for name, each in self.maneuvers.items() if now < self.stamp + each.duration}
        return self if len(valid) == len(self.maneuvers) else changed(self, maneuvers=valid)

    @property
    def _written_age(self) -> float:
        return 0.0


@dataclass(frozen=True, eq=False, kw_only=True)
class Report(Output):
    """The output of an update. Its ``calibration`` is set only in the first one after each checkpoint.

    Its ``faults`` include those of the robot's own sensors, and ``rejected`` counts since the agent started.
    """

    data: str = ""
    """The bundles that the estimate is based on, as ``ROBOT:EPOCH.FIRST-LAST``."""
    present: tuple[str, ...] = ()
    """The robots on the network."""
    traffic: TrafficTotals = TrafficTotals()
    """The counts of messages and bytes since the agent started."""
    tick_s: float = 0.0
    """The CPU time of the update in seconds."""
    final: bool = False
    """Whether this is the last line before the agent exits."""
    losses: Mapping[str, float] = field(default_factory=dict)
    """The share of each neighbor's messages that is lost."""
    rounds: Rounds | None = None
    """The statistics of a distributed optimization. Other lines lack this key."""
    delay: float = 0.0
    """The seconds by which ``stamp`` precedes the update, because the robot's odometry is slow."""
    dead_reckoning: tuple[float, float, float] = (0.0, 0.0, 0.0)
    """The robot's motion (x, y, theta) since the agent started, by its calibrated odometry and gyro alone.

    It ignores the wheels in a stall.
    """
    lateness: float = 0.0
    """The seconds from the time of the update until this was published.

    The poses are ``delay`` + ``lateness`` seconds old, and the statuses do not allow for that.
    """

    @property
    def updated(self) -> float:
        """The time of the update in seconds."""
        return self.stamp + self.delay

    def published_at(self, now: float) -> Report:
        """Return the report as it is published at ``now`` seconds."""
        lateness = max(self.lateness, round(now - self.updated, 3))
        return changed(self, lateness=lateness, permit=self.permit and self.permit.as_of(now))

    @property
    def _written_age(self) -> float:
        return self.delay + self.lateness


@dataclass(frozen=True, eq=False, kw_only=True)
class Prediction(Output):
    """The estimate of the time ``estimated``, propagated to ``stamp``. It has that estimate's permit, or a stop."""

    estimated: float = 0.0


def _define_line(
    kind: type[Output], tag: str, left_out: tuple[str, ...], optional: tuple[str, ...], order: str
) -> None:
    rules = replace(
        ESTIMATE_RULES,
        left_out=(*ESTIMATE_RULES.left_out, "formation", *left_out),
        omitted_if_none=("frame", "clock_behind", *optional),
        derive=lambda output: (None if output.robot == WORLD else output.team_frame_status,),
        order=order.split(),
        tag=tag,
        build=lambda **values: build_estimate(kind, **values),
    )
    define_form(kind, rules)


_define_line(
    Report,
    "estimate",
    left_out=(),
    optional=("rounds",),
    order="""robot stamp peers data present clocks traffic rejected tick_s final calibration losses rounds maneuvers
    faults team_pose twist delay team_frame_status dead_reckoning frame stalled overloaded lateness
    world_position world_verdict permit""",
)
_define_line(
    Prediction,
    "prediction",
    left_out=(*OF_UPDATES, "world_position", "world_verdict"),
    optional=(),
    order="robot stamp peers estimated maneuvers team_pose team_frame_status twist frame stalled overloaded permit",
)


class ErrorLine(msgspec.Struct, frozen=True, tag_field="type", tag="error"):
    """The error line for an unusable input line. ``line`` quotes the beginning of that input."""

    what: str
    line: str

    def text(self) -> bytes:
        """Return the JSON line without a line break."""
        return msgspec.json.encode(self)


class _Outline(msgspec.Struct):
    """What tells the kinds of input apart. The lines of agents before 0.13.0 lack the last two keys."""

    type: Literal["estimate", "prediction"] | None = None
    fresh: msgspec.Raw = msgspec.Raw()
    permit: msgspec.Raw = msgspec.Raw()


def read_output[T: Output](kind: type[T], line: str | bytes) -> T:
    """Return the report or the prediction in a line. Raises DgorlError for any other line."""
    try:
        outline = msgspec.json.decode(line, type=_Outline)
        if outline.type is not None and not (outline.fresh and outline.permit):
            raise DgorlError("the agent is older than 0.13.0, so its lines lack what the guard needs; upgrade it")
        return read_json(kind, line)
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise _refusal(error) from error


def read_estimate(line: str | bytes | Mapping[str, Any]) -> Estimate:
    """Return the estimate in an agent's estimate or prediction line, or in the result of ``Estimate.to_dict``.

    Its ``age`` is that at which the agent wrote it, and its ``graph`` has no edges. Raises DgorlError for other input,
    and for the line of an agent that is older than 0.13.0.
    """
    try:
        text = line if isinstance(line, str | bytes) else msgspec.json.encode(line)
        if (tag := msgspec.json.decode(text, type=_Outline).type) is None:
            return read_json(Estimate, text)
    except (msgspec.MsgspecError, UnicodeError, TypeError) as error:
        raise _refusal(error) from error
    return read_output(Report if tag == "estimate" else Prediction, text).as_estimate()


def describe_lateness(lateness: float, *, is_overloaded: bool) -> str:
    """Return the remark on an agent that is overloaded or late by so many seconds. It is empty for any other."""
    remarks = ["the agent is overloaded"] if is_overloaded else []
    if lateness > LATE_S:
        remarks.append(f"the estimate is {lateness:.1f} s late")
    return ", and ".join(remarks)


def _refusal(error: Exception) -> DgorlError:
    return DgorlError(f"this is no estimate: {error}; pass a line whose type is estimate or prediction")


_OF_ESTIMATES = [each.name for each in fields(Estimate) if each.name != "_graph"]


def _values_of(estimate: Estimate) -> dict[str, Any]:
    return {name: getattr(estimate, name) for name in _OF_ESTIMATES}
