"""The process around an agent: its main loop, clock, inputs, outputs and signals."""

import logging
import os
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from math import inf
from pathlib import Path
from typing import TYPE_CHECKING

from dgorl.configuration import supplied_settings
from dgorl.errors import ConfigurationError, DgorlError
from dgorl.estimator.times import journal_length
from dgorl.live.agent.agent import Agent
from dgorl.live.agent.event_log import EventLog
from dgorl.live.agent.hangup import Hangup
from dgorl.live.agent.json_logs import log_repeats
from dgorl.live.agent.late_clock import inherit
from dgorl.live.agent.lines import AgentOutput, LineQueue, LinesIn, LinesOut, LocalSession, port_of
from dgorl.live.agent.predictions import CONTROL_RATE_HZ, PredictionPublisher
from dgorl.live.agent.robot_clock import SMALLEST_STEP_S, MachineClock, Pace
from dgorl.live.agent.schedule import Schedule
from dgorl.live.agent.standby import Standby
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import ErrorLine, Output, Prediction, Report
from dgorl.live.transport.network import Advice, Interfaces, addresses, make_transport
from dgorl.live.transport.transport import NetworkTransport, Transport
from dgorl.measurements import start_priors
from dgorl.permit.settings import PermitSettings
from dgorl.protocol.bundles.keys import Signer
from dgorl.protocol.journal.companions import MARK, find_companion
from dgorl.protocol.journal.file import make_folder, set_aside
from dgorl.protocol.journal.journal import LIMIT, Journal, Synchronous
from dgorl.protocol.journal.schema import JournalError
from dgorl.runtime.deferred import changed
from dgorl.runtime.resources import StopSignals, WireBytes, limit_heap_growth, peak_rss_mb

if TYPE_CHECKING:
    from dgorl.live.transport.faults import Faults

SET_BACK_S = 1.0
"""A clock that is more than this many seconds behind the journal's last update has been set back."""
BOOT_S = 120.0
"""For this many seconds after a boot, a clock that is behind the journal is expected to be set soon."""
LARGE_STEP_S = 1.0
"""With ``clock: shared``, a clock step of more than this many seconds makes the agent start over.

The robot's earlier timestamps are useless after such a step.
"""
POLL_INTERVAL_S = 0.1
"""The interval at which the input and the network are polled, in seconds. Larger batches take less CPU time."""
PROMPT_POLL_INTERVAL_S = 0.03
"""The interval in seconds with predictions, which need the newest odometry, with rounds, and with a fast clock."""
SHORTEST_POLL_INTERVAL_S = 0.002
"""The shortest polling interval in seconds, which applies when ``dgorl fleet`` plays a log faster than real time."""

INTERFACE_CHECK_S = 1.0
"""The interval at which the interfaces' addresses are checked and a failed join is repeated, in seconds."""

DISK_RETRY_S = 2.0
"""The interval at which a full disk is tried again, in seconds."""

log = logging.getLogger("dgorl.agent")


@dataclass(frozen=True)
class Setup:
    """The options of an agent process. Times are in seconds on the robot's clock.

    Measurements come from ``stdin``, from the Zenoh endpoint ``local``, or from a bridge such as ROS 2. ``door``
    creates that bridge: it gets a function that accepts input lines, and returns the object that receives the agent's
    output.

    ``pace`` replaces the system clock in ``dgorl fleet`` and in simulations. The last update is at ``until``, after
    which the agent exchanges data for another ``settle`` seconds.
    """

    robot: str
    team: TeamFile
    journal: Path
    key: Path | None = None
    synchronous: Synchronous = "full"
    stdin: LinesIn | None = None
    local: str | None = None
    door: Callable[[Callable[[bytes], None]], AgentOutput] | None = None
    faults: Faults | None = None
    pace: Pace | None = None
    until: float | None = None
    settle: float = 0.0
    predict_rate: float = 0.0
    """The number of predictions to publish per second of real time. With 0, there are none."""
    journal_limit: int = LIMIT
    """The size in bytes above which the journal's oldest entries are deleted."""
    permit: PermitSettings = field(default_factory=PermitSettings)


def run(setup: Setup) -> None:
    """Run an agent until SIGTERM, SIGINT or ``setup.until``, and shut it down cleanly. SIGHUP reloads the team file.

    Raises DgorlError if the agent cannot start. After SIGINT, raises KeyboardInterrupt once the shutdown is complete.
    """
    limit_heap_growth()
    with StopSignals() as stop, Hangup() as hangup:
        process = _Process(setup, stop, hangup)
        process.run()
    if process.needs_exec and not stop.received:
        os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:]])


class _Process:
    """Runs an agent, and replaces it with a new one after a large clock step or a change of the settings.

    Each agent's lifetime is a session, with its own journal connection, transport and estimator. The inputs and outputs
    stay open across sessions, so the robot's other programs are not disturbed.
    """

    def __init__(self, setup: Setup, stop: StopSignals, hangup: Hangup) -> None:
        self.setup, self.stop, self.hangup = setup, stop, hangup
        self.clock = MachineClock()
        self.now = self.clock.now if setup.pace is None else setup.pace.now
        self.rate = 1.0 if setup.pace is None else setup.pace.rate
        self.lines = LineQueue()
        self._stdin = setup.stdin
        self._standby = Standby()
        self.out = LinesOut(sys.stdout.fileno())
        self.local: AgentOutput | None = None
        self.event_log = EventLog()
        self._try_at = self._network_at = time.monotonic()
        self.needs_exec = False
        """Whether the program must be executed again, because Zenoh cannot use a new network address otherwise."""
        self._needs_new_session = self._are_inputs_open = False
        self._may_retry_join = self._has_join_failed = False
        self._clock_step = -inf, 0.0
        self._retired_epochs: set[int] = set()
        rate_hz = setup.predict_rate or (0.0 if setup.local is None else CONTROL_RATE_HZ)
        self._predictions = PredictionPublisher(rate_hz, self.now, self._publish_prediction, self._needs_predictions)

    def run(self) -> None:
        try:
            self._run_session()
            while self._needs_new_session and not self.stop.received:
                self._needs_new_session, self._predictions.latest = False, None
                self._follow_clock(may_run_backward=True)
                self._run_session()
        finally:
            self._predictions.close()
            if self.local is not None:
                self.local.close()
            self.out.close()
        log_repeats(flush_all=True)
        log.info("left", extra={"fields": {"cpu_s": round(time.process_time(), 3), "peak_rss_mb": peak_rss_mb()}})

    def _run_session(self) -> None:
        setup = self.setup
        self._wire_bytes = WireBytes([] if setup.local is None else [port_of(setup.local)])
        self._signer = setup.team.signer(setup.robot, setup.key)
        journal = self._journal()
        try:
            if self.stop.received:  # The clock may still be behind the journal.
                return
            # Only the first session must join at once. A later one may have to wait for its predecessor's port.
            self._connect(setup.team, self._signer, may_retry=self._are_inputs_open)
            try:
                self._open_inputs()
                agent = self._agent(journal)
                while journal.refused and self._loop(agent, self._has_disk_recovered):
                    journal, waiting = self._journal(), agent.waiting()
                    agent = self._agent(journal)
                    agent.take_all(waiting)
                if not journal.refused:
                    self._loop(agent)
            finally:
                self.transport.close()
        finally:
            journal.close()

    def _open_inputs(self) -> None:
        setup = self.setup
        if self._are_inputs_open:
            return
        self._are_inputs_open = True
        if setup.local is not None:
            self.local = LocalSession(setup.robot, setup.local, self._take)
        elif setup.door is not None:
            self.local = setup.door(self._take)

    def _agent(self, journal: Journal) -> Agent:
        robot, team = self.setup.robot, self.setup.team
        agent = agent_class(team)(
            robot, team, self._signer, self.transport, journal, self.now(), self._wire_bytes, self._standby.computing
        )
        if self.setup.pace is not None:  # The results of a fleet or a simulation must not depend on the machine's load.
            agent.may_thin = False
        agent.set_permit_settings(self.setup.permit)
        agent.note_clock_step(*self._clock_step)
        agent.retire(self._retired_epochs)
        self._log_start(journal)
        return agent

    def _journal(self) -> Journal:
        """Open the journal, or a substitute if the disk is full. Raises JournalError for any other problem."""
        try:
            journal = self._journal_not_ahead()
        except JournalError as error:
            from dgorl.protocol.journal.none import NoJournal, refused_by_disk  # This is rarely needed.

            if not refused_by_disk(error):
                raise
            journal = NoJournal(self.setup.journal, self.setup.robot, error)
        is_new = journal.last is None and len(journal.notices) == 1
        for notice in journal.notices:
            log.log(logging.INFO if is_new else logging.WARNING, notice)
        return journal

    def _journal_not_ahead(self) -> Journal:
        """Open the journal. If its last update lies in the future, rename it and start a new one.

        This happens when the clock was set back. Peers require increasing timestamps, unless the robot starts a new
        run, as it does with a new journal.
        """
        journal = _open_journal(self.setup)
        if journal.last is None or self._wait_for_clock(journal.last):
            return journal
        now = self.now()
        journal.close()
        self._retired_epochs.add(journal.epoch)
        aside = set_aside(journal.path, "ahead", int(journal.last))
        log.warning(
            "the journal is ahead of the clock: it was set aside, and a new epoch begins; "
            "set the clock before the agent starts",
            extra={"fields": {"by_s": round(journal.last - now, 1), "aside": str(aside)}},
        )
        find_companion(journal.path, MARK).unlink(missing_ok=True)
        new = _open_journal(self.setup)
        try:
            inherit(new, journal, now, self.setup.team.configuration.history)
        except JournalError as error:
            log.warning("the calibration and the poses are lost", extra={"fields": {"why": str(error)}})
        return new

    def _wait_for_clock(self, last: float) -> bool:
        """Return whether the clock has reached the journal's ``last`` update in seconds, or the agent must stop.

        Just after a boot, a robot that stays in place while it is off waits for that. It can then continue its epoch,
        so that its peers keep its pose.
        """
        configuration = self.setup.team.configuration
        may_wait = (
            self.setup.pace is None and configuration.clock != "estimated" and configuration.motion.stays_when_off
        )
        is_announced = False
        while self.now() + SET_BACK_S < last and not self.stop.received:
            if not may_wait or time.monotonic() > BOOT_S:  # The monotonic clock counts from the boot.
                return False
            if not is_announced:
                fields = {"by_s": round(last - self.now(), 1), "at_most_s": round(BOOT_S - time.monotonic())}
                log.warning("the clock is behind the journal: waiting for it to be set", extra={"fields": fields})
                is_announced = True
            time.sleep(POLL_INTERVAL_S)
            self._follow_clock(may_run_backward=True)
        return True

    def _has_disk_recovered(self) -> bool:
        """Return whether the disk has room for a journal again. The check writes, so it is rate-limited."""
        if time.monotonic() < self._try_at:
            return False
        self._try_at = time.monotonic() + DISK_RETRY_S
        from dgorl.protocol.journal.none import has_free_space

        return has_free_space(self.setup.journal)

    def _log_start(self, journal: Journal) -> None:
        fields: dict[str, object] = {"team": self.setup.team.team, "journal": str(self.setup.journal.absolute())}
        if journal.refused:
            what = "joined without a journal: the robot's own measurements are held back until the disk recovers"
            log.error(what, extra={"fields": fields | {"why": journal.refused}})
            return
        fields |= {"epoch": f"{journal.epoch:016x}", "next": journal.next_sequence, "resumed": journal.last is not None}
        log.info("joined", extra={"fields": fields})

    def _loop(self, agent: Agent, should_restart: Callable[[], bool] = lambda: False) -> bool:
        """Run the agent until it must stop, then publish the remaining measurements and a final estimate.

        ``should_restart`` is called in every pass. If it returns True, the loop ends at once and returns True.
        """
        setup = self.setup
        end = inf if setup.until is None else setup.until
        schedule = Schedule(agent, self.rate, end)
        with self._standby.serving(lambda: self._exchange(agent, schedule)):
            while not (self.stop.received or self.needs_exec) and not schedule.is_over(self.now(), setup.settle):
                if self.hangup.take():
                    self._reload(agent)
                now = self.now()  # A bundle must not end later than the input that has been read.
                self._take_lines(agent)
                self._predictions.latest = agent.latest  # A line may have ended the permit.
                if self._needs_new_session:
                    agent.publish(now, now, final=True)
                    return False
                if should_restart():
                    return True
                if (report := schedule.work(now)) is not None:
                    self._predictions.latest = agent.latest
                    self._predictions.is_overloaded = report.overloaded
                    self._publish_report(report)
                self.event_log.check(agent)
                if (self.interfaces.watched or self._has_join_failed) and time.monotonic() >= self._network_at:
                    self._check_interfaces(self.network)
                until_work_s = max(schedule.next_work - self.now(), 0.0) / self.rate
                time.sleep(min(self._choose_poll_interval(), until_work_s))
        self._take_lines(agent)
        self._predictions.close()
        last = min(self.now(), end)
        agent.poll(self.now())
        agent.publish(last, self.now(), final=True)
        self._publish_report(agent.estimate(last, final=True))
        self.event_log.check(agent)
        return False

    def _choose_poll_interval(self) -> float:
        """Return the longest pause of the main loop in real seconds."""
        is_prompt = self._needs_predictions() or self.setup.team.configuration.distribution != "gossip"
        interval = PROMPT_POLL_INTERVAL_S if is_prompt or self.rate > 1 else POLL_INTERVAL_S
        return max(min(interval, interval * 10 / self.rate), SHORTEST_POLL_INTERVAL_S)

    def _exchange(self, agent: Agent, schedule: Schedule) -> None:
        """Do the part of the main loop's work that must not wait for the estimator."""
        while True:
            now = self.now()
            self._take_lines(agent)
            if self._needs_new_session:
                return
            schedule.exchange(now)
            if not agent.is_receiving:
                return

    def _take_lines(self, agent: Agent) -> None:
        ahead = self._check_clock(agent)
        if self._needs_new_session:
            return
        for line in (*self.lines.take_all(), *self._read_stdin()):
            error_line = agent.take_line(line, self.now(), ahead)
            if error_line is not None:
                log.warning("bad line", extra={"fields": {"what": error_line.what, "line": error_line.line}})
                self._answer(error_line)
        if dropped := self.lines.take_dropped():
            what = f"the input queue was full, and has dropped {dropped:,} of the lines; send fewer or shorter ones"
            self._answer(ErrorLine(what, ""))

    def _answer(self, error_line: ErrorLine) -> None:
        self.out.write(error_line.text())
        if self.local is not None:
            self.local.error(error_line.text())

    def _check_clock(self, agent: Agent) -> float:
        """Return how many seconds the sensors' timestamps are ahead of the robot's clock.

        The robot's clock follows a step of the system clock. With ``clock: estimated``, it
        ignores the step, so the sensors' timestamps must be corrected by the returned value.
        """
        ahead = self.clock.ahead() if self.setup.pace is None else 0.0
        if not ahead or self.setup.team.configuration.clock == "estimated":
            return ahead
        if abs(ahead) > LARGE_STEP_S:
            self._needs_new_session = True
        else:
            self._follow_clock(may_run_backward=False)
            agent.note_clock_step(*self._clock_step)
        return 0.0

    def _follow_clock(self, *, may_run_backward: bool) -> None:
        if (
            self.setup.pace is None
            and self.setup.team.configuration.clock != "estimated"
            and (step := self.clock.ahead())
        ):
            self._clock_step = self.now(), step
            self.clock.follow(may_run_backward=may_run_backward)

    def _reload(self, agent: Agent) -> None:
        """Read the team file again. If it cannot be used, log the reason and continue with the current one."""
        robot, current = self.setup.robot, self.setup.team
        try:
            team = TeamFile.read(current.path)
            if team.team != current.team or robot not in team.robots:
                raise ConfigurationError(f"{current.path}: must still list {robot} in team {current.team}")
            signer = team.signer(robot, self.setup.key)
            keeps_estimate = team.only_adds_robots_to(current)
            if (team.transport, team.robots, team.watchers) != (current.transport, current.robots, current.watchers):
                self._reconnect(agent, team, signer)
            if keeps_estimate:
                agent.extend_team(team)
        except DgorlError as error:
            log.error("the team file was not reloaded", extra={"fields": {"why": str(error)}, "kind": str(error)})
            return
        self.setup = replace(self.setup, team=team)
        self._needs_new_session |= not keeps_estimate
        fields = {"added": sorted(team.robots.keys() - current.robots.keys()), "estimator_restarts": not keeps_estimate}
        log.info("the team file was reloaded", extra={"fields": fields})

    def _reconnect(self, agent: Agent, team: TeamFile, signer: Signer) -> None:
        """Replace the transport by the one that ``team`` configures. That ends the links of keys that it lacks.

        If connecting fails, the previous transport is restored and DgorlError is raised. But a transport that is still
        closing may hold the port, so the new one is then kept, and tries to join until it succeeds.
        """
        self.transport.close()
        may_hold_port = self._has_join_failed or getattr(self.network, "is_closing", False)
        try:
            self._connect(team, signer, may_retry=may_hold_port)
        except DgorlError:
            self._connect(self.setup.team, self._signer, may_retry=True)
            raise
        finally:
            agent.transport = self.transport

    def _publish_report(self, report: Report) -> None:
        self.event_log.report(report)
        self.event_log.report_load(report, self.setup.team, self.setup.predict_rate)
        now = self.now()
        report = self._with_clock(report.published_at(now).without_expired(now))
        line = report.line()
        self.out.write(line)
        if self.local is not None:
            self.local.publish_report(report, line)

    def _needs_predictions(self) -> bool:
        return self.setup.predict_rate > 0 or (isinstance(self.local, LocalSession) and self.local.has_controller)

    def _with_clock[T: Output](self, output: T) -> T:
        """Return an output from which a reader can tell its age, even if the robot's clock is not the system's."""
        behind = 0.0 if self.setup.door and self.setup.pace else time.time() - self.now()  # The node shares its pace.
        return changed(output, clock_behind=behind) if abs(behind) > SMALLEST_STEP_S else output

    def _publish_prediction(self, prediction: Prediction) -> None:
        prediction = self._with_clock(prediction)
        line = prediction.line()
        if isinstance(self.local, LocalSession):
            self.local.control(line)
        if not self.setup.predict_rate:
            return
        self.out.write(line)
        if self.local is not None:
            self.local.publish_prediction(prediction, line)

    def _take(self, line: bytes) -> None:
        if not self.lines.put(line):
            log.warning("the input queue is full, so a measurement line was dropped")

    def _read_stdin(self) -> list[bytes]:
        if self._stdin is None:
            return []
        lines = self._stdin.take_available()
        if self._stdin.has_ended:
            self._stdin = None
            log.info("no more measurements on stdin")
        return lines

    def _connect(self, team: TeamFile, signer: Signer, *, may_retry: bool) -> None:
        """Create the transport and join. With ``may_retry``, a failure to join is logged instead of raised."""
        setup = self.setup
        self._may_retry_join, self._has_join_failed = may_retry, False
        section = team.network_for(signer)
        self.network = make_transport(team.team, setup.robot, section, self.now, team.path.parent, team.roster.robots)
        self.interfaces, self._group = Interfaces(team.transport), team.transport.group
        self._check_interfaces(self.network)
        self.transport: Transport = self.network
        if setup.faults is not None:
            from dgorl.live.transport.faults import Faulty  # Only `dgorl fleet` injects faults.

            when = self.now if setup.pace is None else setup.pace.recording
            self.transport = Faulty(self.network, setup.robot, setup.faults, when, self.now)

    def _check_interfaces(self, network: NetworkTransport) -> None:
        """Join the network as soon as an interface has an address, and warn until then. Raises NetworkError."""
        self._network_at = time.monotonic() + INTERFACE_CHECK_S
        match self.interfaces.check(addresses(self._group)):
            case Advice.WAIT:
                log.warning("no network: no interface has an address; the team is out of reach")
            case Advice.JOIN:
                self._join(network)
            case None if self._has_join_failed:
                self._join(network)
            case Advice.BEGIN_ANEW:
                log.warning("an interface has a new address: the agent restarts in order to use it")
                self.needs_exec = True

    def _join(self, network: NetworkTransport) -> None:
        try:
            network.join()
        except DgorlError as error:
            if not self._may_retry_join:
                raise
            self._has_join_failed = True
            what = "the network cannot be opened yet: the agent tries again every second"
            log.warning(what, extra={"fields": {"why": str(error)}})
            return
        if self._has_join_failed:
            self._has_join_failed = False
            log.info("the network is open again")


def agent_class(team: TeamFile) -> type[Agent]:
    """Return the plain agent class, or the one for distributed optimization if the team's settings ask for it."""
    if team.configuration.distribution == "gossip":
        return Agent
    from dgorl.live.agent.rounds import AgentInRounds  # Agents that only gossip never load this.

    return AgentInRounds


def _open_journal(setup: Setup) -> Journal:
    configuration = setup.team.configuration
    make_folder(setup.journal)
    return Journal.open(
        setup.journal,
        setup.robot,
        setup.team.roster,
        settings=supplied_settings(configuration),
        keep=journal_length(configuration),
        limit=setup.journal_limit,
        starts=start_priors(setup.team.starts),
        synchronous=setup.synchronous,
    )
