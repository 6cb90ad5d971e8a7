"""Replays a log: the estimator receives the measurements in the order they became available, and never ground truth."""

import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain, islice
from math import ceil, floor
from pathlib import Path
from typing import Any, Literal, NoReturn, Protocol

import numpy as np

from dgorl.configuration import Configuration, merge, roles_of
from dgorl.errors import DgorlError, expect, expect_distinct_names, expect_members
from dgorl.estimate import Estimate
from dgorl.estimator.events import Event, NewEvents
from dgorl.estimator.optimization.problem import Exchange
from dgorl.estimator.output.slow_odometry import SlowSteps, Timestamps
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.output.world_verdict import VerdictChanges
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.io import size_limits
from dgorl.live.clocks.team_time import ClockedTeam
from dgorl.localizer import Team
from dgorl.logs.corrections import apply_corrections
from dgorl.logs.journal import RunStart, run_configuration
from dgorl.logs.log import LiveStep, Log, Part
from dgorl.logs.time_span import TimeSpan
from dgorl.measurements import (
    WORLD,
    ClockKey,
    Height,
    Measurement,
    Movement,
    RelativePose,
    YawRate,
    start_priors,
)
from dgorl.se2 import Array
from dgorl.sensing.corrections import warn_of_unknown_names
from dgorl.sensing.measurement_arrays import known_times

PAUSE_S = 60.0
"""A replay treats a gap of more than this many seconds without any measurement as a pause, and skips it."""
AFTER_ODOMETRY_S = 60.0
"""A replay ends at most this many seconds after the last odometry, because no robot can be located without odometry."""
OURS = ("dgorl", "dgorl-graph")
"""DGORL's two modes. The second is the first with the setting ``optimize: every_update``."""


class TeamEstimator(Protocol):
    """An estimator of a whole team.

    Call ``update`` with increasing times in seconds, and pass its result to ``view`` with the same time.
    """

    def add(self, measurement: Measurement) -> None:
        """Add a measurement of any robot. Measurements must be added in the order in which they become available."""

    def update(self, now: float) -> Any:
        """Process the measurements up to the time ``now``, and return the team's state for use with ``view``."""

    def view(self, robot: str, state: Any, now: float) -> Estimate:
        """Return the estimates of all peers in the body frame of ``robot``."""


Estimator = str | Callable[[Log, Configuration, str], TeamEstimator]
"""One of ``OURS``, or a function that creates a baseline from a log, its settings and the value of ``initial``."""


@dataclass(frozen=True)
class Tick:
    """The result of one update: each ego robot's estimate at the time ``stamp``, in seconds.

    ``estimates`` maps each ego robot's name to its estimate, and ``cpu_s`` to the CPU seconds that its update took.
    """

    stamp: float
    estimates: Mapping[str, Estimate]
    cpu_s: Mapping[str, float]
    exchanges: tuple[Exchange, ...] = ()
    """The messages that each component exchanged in this update, if the optimization is distributed."""
    events: tuple[Event, ...] = ()
    """The estimator's new decisions. If each robot estimates its own neighborhood, they are those of the first ego."""


class Replay:
    """Replays a log through the estimator, and yields one :class:`Tick` per update.

    ``len()`` gives the number of updates. A replay can be iterated only once.
    """

    def __init__(
        self, log: Log, configuration: Configuration, initial: str, egos: Sequence[str], estimator: Estimator
    ) -> None:
        if isinstance(estimator, str) and estimator not in OURS:
            raise DgorlError(f"the estimator must be {' or '.join(OURS)}, or create a baseline; got `{estimator}`")
        _check_size(log, configuration)
        log, configuration = apply_corrections(log, configuration)
        self._log, self._configuration, self._initial, self._estimator = log, configuration, initial, estimator
        self._clock: ClockKey | None = None
        self._timestamps = Timestamps()
        self.egos: tuple[str, ...] = tuple(egos)
        """The robots whose estimates are returned."""
        self.robots: Sequence[str] = ()
        """The robots that every estimate lists as peers, even before any of their data has arrived."""
        self.pauses: tuple[tuple[float, float], ...] = ()
        """The skipped pauses, each as the times of the last measurement before it and the first one after it."""
        self._slow_steps = SlowSteps(log.measurements if log.live is None and estimator in OURS else ())
        self._span = TimeSpan()
        self._times: Iterable[float]
        if log.live is not None:
            self._times = (step.now for step in log.live.steps)
            self._count, self._steps = len(log.live.steps), iter(log.live.steps)
        else:
            stamps = known_times(log.measurements)
            period, (spans, pauses) = configuration.period, _schedule(log.measurements, stamps, configuration)
            self._count = sum(span.stop - span.start for span in spans)
            size_limits.LOG_DURATION_S.check((self._count - len(spans)) * period, log.path, _CHECK_TIMESTAMPS)
            size_limits.REPLAY_UPDATES.check(self._count, log.path, "raise `period`, or split the log")
            self.pauses = tuple(pauses)
            priors = known_starts(log, configuration.tags) if initial == "known" else []
            self._times = (index * period for index in chain(*spans))
            times = (index * period for index in chain(*spans))
            measurements, known = [*priors, *log.measurements], np.append(known_times(priors), stamps)
            self._steps = _steps_at(measurements, known, times, self._slow_steps)
        # Robots that estimate only their neighborhood need one estimator each. Otherwise one estimator serves all.
        limit = configuration.neighbourhood
        is_local = estimator in OURS and limit != "all" and len(set(log.robots) - configuration.tags) > limit
        groups: Sequence[Sequence[str]] = [(ego,) for ego in egos] if is_local else [egos]
        self._teams: list[tuple[TeamEstimator, Sequence[str]]] = []
        for group in groups:
            first = self._teams[0][0] if self._teams else None
            self._teams.append((self._make(configuration, group[0] if is_local else None, first), group))

    @property
    def checkpoint(self) -> Checkpoint | None:
        """The checkpoint behind the first ego's latest update, or None for a baseline or for estimated clocks."""
        team = self._teams[0][0]
        return team.checkpoint if isinstance(team, Team) else None

    def restrict(self, span: TimeSpan) -> None:
        """Yield only the updates in a span. Call this at most once, before iterating.

        Earlier updates are computed and dropped, so that the estimates equal those of the whole replay.
        """
        wanted = [number for number, now in enumerate(self._times, 1) if now in span]
        self._span = span
        self._count = len(wanted)
        self._steps = islice(self._steps, max(wanted, default=0))
        self.pauses = tuple((start, end) for start, end in self.pauses if start < span.end and end > span.start)

    def __reduce__(self) -> NoReturn:
        raise TypeError("a replay cannot be copied or pickled; copy its log instead, or its updates as list(ticks)")

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[Tick]:
        new_events = NewEvents()
        verdicts = VerdictChanges()
        for step in self._steps:
            now = step.now
            events: tuple[Event, ...] = ()
            exchanges: tuple[Exchange, ...] = ()
            estimates: dict[str, Estimate] = {}
            cpu_s: dict[str, float] = {}
            receive_s = 0.0
            for k, (team, egos) in enumerate(self._teams):
                began = time.process_time() - receive_s
                if step.started is not None:
                    team = self._restart(step, egos, self._teams[0][0] if k else None)
                    self._teams[k] = team, egos
                shares_store = len(self._teams) > 1 and isinstance(team, Team)
                for part in step.admitted if k == 0 or not shares_store else ():
                    _add_part(team, part)
                    if self._log.live is not None and isinstance(team, Team | ClockedTeam):
                        team.add_bundle(part.frame_pose)
                now = self._team_time(team, step.now)
                if self._log.live is not None and isinstance(team, Team | ClockedTeam):
                    wanted = team.estimate_time(self._log.live.robot, now)
                    now, _ = self._timestamps.choose_on_own_clock(wanted, now, step.now)
                elif k == 0 and isinstance(team, Team):
                    team.receive(self._slow_steps.completed_at(now))
                if k == 0 and shares_store:  # Every real robot would do this work, so it counts for each of them.
                    receive_s = time.process_time() - began
                state = team.update(now)
                if isinstance(state, TeamNow):
                    exchanges += state.exchanges
                    events = events if k else new_events.among(state.events)
                shared_s = time.process_time() - began
                for ego in egos:
                    began = time.process_time()
                    estimates[ego] = team.view(ego, state, now).of_team(() if ego == WORLD else self.robots)
                    cpu_s[ego] = shared_s + time.process_time() - began
            events += tuple(verdicts.among(estimates.values()))
            if step.now in self._span:
                yield Tick(now, estimates, cpu_s, exchanges, events)

    def _make(self, configuration: Configuration, around: str | None, beside: TeamEstimator | None) -> TeamEstimator:
        """Create an estimator for the whole team, or only for the neighborhood of the robot ``around``.

        If ``beside`` is given, the new estimator shares that estimator's measurement store. Baselines always estimate
        the whole team.
        """
        if callable(self._estimator):
            return self._estimator(self._log, configuration, self._initial)
        team = Team(configuration, around, beside if isinstance(beside, Team) else None)
        team.optimizes_updates |= self._estimator == "dgorl-graph"
        team.frame.robots.update(set(self._log.robots) - configuration.tags)
        return team

    def _restart(self, step: LiveStep, egos: Sequence[str], beside: TeamEstimator | None) -> TeamEstimator:
        """Create a fresh estimator where the journal shows that the live agent was started or restarted."""
        assert step.started is not None
        self._clock, configuration = step.started, run_configuration(self._log, step, self._configuration)
        around = egos[0] if len(egos) == 1 else None
        is_clocked = configuration.clock == "estimated"
        team = (
            ClockedTeam(configuration, step.started, around)
            if is_clocked
            else self._make(configuration, around, beside)
        )
        if isinstance(step, RunStart) and step.state is not None and isinstance(team, Team | ClockedTeam):
            team.restore(step.state, step.now)
        return team

    def _team_time(self, team: TeamEstimator, now: float) -> float:
        """Convert a time on the recording robot's clock to the team's common clock. Without a known offset, keep it."""
        if self._clock is None or not isinstance(team, Team | ClockedTeam):
            return now
        converted = team.team_now(*self._clock, now)
        return now if converted is None else converted


class LoopReplay(Replay):
    """The replay of a closed loop, whose measurements depend on the earlier estimates.

    ``log`` gives only the team. ``measure`` returns all that is new at an update's time in seconds, and is called after
    the previous update has been yielded. The initial poses are unknown.
    """

    def __init__(
        self, log: Log, egos: Sequence[str], duration: float, measure: Callable[[float], Sequence[Measurement]]
    ) -> None:
        configuration = log.settings()
        super().__init__(replace(log, measurements=()), configuration, "unknown", egos, "dgorl")
        self._count = floor(duration / configuration.period) + 1
        self._times = [index * configuration.period for index in range(self._count)]
        self._steps = (LiveStep(now, (Part(tuple(measure(now))),)) for now in self._times)


def _add_part(team: TeamEstimator, part: Part) -> None:
    """Give an estimator a batch of measurements, and the message timings from which it estimates clock offsets."""
    if part.stop is not None and isinstance(team, Team):
        team.add_stop(*part.stop)
    if part.clock is None and isinstance(team, Team):
        team.replay(part.measurements)
        return
    if part.clock is None or not isinstance(team, Team | ClockedTeam):
        for measurement in part.measurements:
            team.add(measurement)
        return
    for reading in part.readings:
        team.add_reading(reading)
    for measurement in part.measurements:
        team.add(measurement, part.clock)


_CHECK_TIMESTAMPS = "check that the timestamps are in seconds, or split the log"


def _check_size(log: Log, configuration: Configuration) -> None:
    """Raise SizeLimitError if the team is too large to replay."""
    if log.live is None:  # A journal is bounded by its team file, which allows more robots.
        size_limits.ROBOTS.check(len(log.robots), log.path, "remove the robots that you do not need")
    size_limits.BEACONS.check(len(configuration.beacons), log.path, "remove the beacons that you do not need")


def _schedule(
    measurements: Sequence[Measurement], known: Array, configuration: Configuration
) -> tuple[list[range], list[tuple[float, float]]]:
    """Return the update times of a replay, and the pauses (start, end) in seconds that the replay skips.

    The update times are given as ranges of integers, each of which is multiplied by the period. Each pause keeps one
    update after the peers have timed out, so that the results show them as isolated. ``known`` holds the time at which
    each measurement becomes available.
    """
    # Gyro samples and heights only refine other measurements, so they cause no updates of their own.
    classes = list(map(type, measurements))

    def times_of(is_wanted: Callable[[type], bool]) -> Array:
        wanted = set(filter(is_wanted, set(classes)))
        return known.compress(np.fromiter(map(wanted.__contains__, classes), bool, len(classes)))

    stamps = np.sort(times_of(lambda each: not issubclass(each, YawRate | Height)))
    period = configuration.period
    if not len(stamps):
        return [], []
    odometry = times_of(lambda each: issubclass(each, Movement))
    last_odometry = (odometry if len(odometry) else stamps).max()
    first, last = ceil(stamps[0] / period), floor(min(stamps[-1], last_odometry + AFTER_ODOMETRY_S) / period)
    timeout_s = min(configuration.status.age, PAUSE_S)
    spans, pauses = [], []
    for gap in np.flatnonzero(np.diff(stamps) > PAUSE_S):
        before, after = stamps[gap : gap + 2].tolist()
        stop, resume = ceil(before / period) + 1, ceil(after / period)
        timed_out = max(floor((before + timeout_s) / period) + 1, stop)
        if timed_out < resume and timed_out <= last:
            spans += [range(first, stop), range(timed_out, timed_out + 1)]
            pauses.append((before, after))
            first = resume
    return [span for span in (*spans, range(first, last + 1)) if span], pauses


def _steps_at(
    measurements: Sequence[Measurement], known: Array, times: Iterable[float], slow_steps: SlowSteps
) -> Iterator[LiveStep]:
    """Yield, for each update time, the measurements that have become available since the previous update.

    ``known`` holds the time at which each measurement becomes available. An update waits for the ``slow_steps``.
    """
    order = np.argsort(known, kind="stable")
    known, end = known[order], 0
    for now in times:
        begin, end = end, max(end, int(known.searchsorted(slow_steps.completed_at(now), "right")))
        yield LiveStep(now, (Part(tuple(map(measurements.__getitem__, order[begin:end].tolist()))),))


def replay(
    log: Log,
    configuration: Configuration,
    *,
    initial: str = "known",
    egos: Sequence[str] | None = None,
    estimator: Estimator = "dgorl",
) -> Replay:
    """Return the updates of a replay, which estimates each ego robot's peers from past measurements only.

    Updates occur at multiples of the period, except during pauses. A journal is replayed at its recorded update times.
    Where odometry has less than 5 Hz, an update also uses the step that is under way at its time.

    Args:
        log: The recording.
        configuration: The estimator's settings.
        initial: ``known`` uses the log's initial poses. A journal always uses those that its agent had.
        egos: The robots whose estimates are wanted. The default is all robots, or the robot that wrote the journal.
            ``WORLD`` gives the tags in the world frame, and is the default in a log without robots.
        estimator: A mode of DGORL, or a function that creates a baseline.

    Raises:
        DgorlError: An ego robot or the estimator is unknown, a required input is missing, or a size limit is exceeded.
    """
    driven = tuple(robot for robot in log.robots if robot not in configuration.tags)
    chosen = tuple(dict.fromkeys(egos)) if egos else (log.live.robot,) if log.live else driven or (WORLD,)
    for ego in chosen:
        if ego in configuration.tags:
            frames = ", ".join(driven or (WORLD,))
            raise DgorlError(f"{log.path}: `{ego}` is a tag, which has no frame; choose one of {frames}")
        if ego == WORLD and estimator not in OURS:
            raise DgorlError(f"{log.path}: only DGORL locates tags in the frame `world`; leave out --estimator")
        if ego not in log.robots and not (ego == WORLD and configuration.tags):
            raise DgorlError(f"{log.path}: no robot named `{ego}`; the log has {', '.join(log.robots)}")
    expect_distinct_names(log.robots, configuration.beacons, f"{log.path}: ")
    if log.live is None:  # A journal lists only the robots whose data arrived, not the whole team.
        expect_members(roles_of(configuration), log.robots, f"{log.path}: ")
    if log.live and configuration.clock == "estimated" and estimator != "dgorl":
        raise DgorlError(
            f"{log.path}: this journal was recorded with `clock: estimated`, which baselines cannot replay"
        )
    return Replay(log, configuration, initial, chosen, estimator)


def localize(
    log: Log,
    settings: Configuration | str | Path | Mapping[str, Any] | None = None,
    *,
    initial: Literal["known", "unknown"] = "unknown",
    egos: Sequence[str] | None = None,
) -> Replay:
    """Localize the robots of a log as ``dgorl run`` does, and return an iterable of updates with a length.

    Pauses of more than a minute without any measurement are skipped, so updates are not always evenly spaced.

    Args:
        log: The recording, from ``dgorl.open(path)`` or ``simulate(scenario)``.
        settings: A YAML file or a nested mapping, which overrides the log's own settings. A Configuration is used
            unchanged.
        initial: ``unknown`` initializes the team from its measurements, and ``known`` uses the log's initial poses.
        egos: The robots whose estimates are wanted. The default is all robots.

    Raises:
        DgorlError: A setting or robot name is invalid, an initial pose is missing, or a size limit is exceeded.
    """
    expect(log, Log, "localize takes a log, such as `dgorl.open(path)` or `simulate(scenario)`")
    if initial not in ("known", "unknown"):
        raise DgorlError(f"initial must be known or unknown, got {initial!r}")
    configuration = settings if isinstance(settings, Configuration) else log.settings(settings)
    if log.live is None:  # A journal lists only the robots whose data arrived.
        warn_of_unknown_names(configuration, log.robots)
    ticks = replay(log, configuration, initial=initial, egos=egos)
    ticks.robots = log.robots
    return ticks


def for_checks(configuration: Configuration, period: float) -> Configuration:
    """Return the settings for a replay that only checks a log, with an update every ``period`` seconds.

    It plans no maneuvers, which would cost a further update at each checkpoint.
    """
    return merge(configuration, {"period": period, "maneuvers": {"enabled": False}}, "the check of the log")


def known_starts(log: Log, tags: Collection[str] = ()) -> list[RelativePose]:
    """Return the log's initial poses and beacon positions as priors. Raises DgorlError if a robot has no pose.

    The ``tags`` need none, and theirs are ignored.
    """
    missing = [robot for robot in log.robots if robot not in log.starts and robot not in tags]
    if missing:
        raise DgorlError(
            f"{log.path}: no initial pose for {', '.join(missing)}; add `start` to team.yaml, add ground truth to the "
            "log, or use `dgorl run --initial unknown`"
        )
    return start_priors({name: log.starts[name] for name in log.members if name in log.starts and name not in tags})
