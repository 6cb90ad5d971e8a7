"""Writes an agent's problems to the log: disk errors, estimator failures, rejected data and delays."""

import logging
import shlex
import time
from collections import Counter
from math import inf

from dgorl.estimate import ReasonCode
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.live.agent.agent import BAD_LINE, DISK, Agent
from dgorl.live.agent.json_logs import log_faults, log_repeats
from dgorl.live.agent.overload import suggest_relief
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import Report
from dgorl.protocol.bundles.envelope import Reason
from dgorl.sensing.faults import FaultKind

UNRESPONSIVE_S = 5.0
"""A pass of the main loop that takes more than this many seconds is logged."""

SUMMARY_CHECK_S = 1.0
"""The interval in seconds at which summaries of repeated warnings are checked."""

DOUBT_S = 60.0
"""The log points to ``dgorl doctor`` once the doubtful updates outlast the others by this many seconds."""

DOUBT_WEIGHTS = {
    **dict.fromkeys((ReasonCode.MODEL_MISMATCH, ReasonCode.INCONSISTENT, ReasonCode.SUSPECTED), 4.0),
    ReasonCode.ANCHOR_MISMATCH: 4.0,
    **dict.fromkeys((ReasonCode.SEVERAL_HYPOTHESES, ReasonCode.UNCONFIRMED), 1.0),
}
"""The reasons that make an update doubtful. Data that do not fit count more than a search that goes on."""

ROUTINE_REASONS = frozenset({Reason.REPLAYED, Reason.EPOCH})
"""Rejections that occur normally on lossy networks and after restarts. They are logged at debug level."""

log = logging.getLogger("dgorl.agent")


class EventLog:
    """Writes an agent's disk errors, estimator failures, rejected data and delays to the log.

    Call :meth:`check` in every pass of the main loop, and :meth:`report` for each estimate.
    """

    def __init__(self) -> None:
        self._checked_at = self._summarized_at = time.monotonic()
        self._spent = time.process_time()
        self._rejected: Counter[str] = Counter()
        self._was_overloaded = False
        self._logged_faults: set[FaultKind] = set()
        self._biased_links: set[tuple[str, ...]] = set()
        self._doubt_s, self._reported_at, self._has_advised = 0.0, inf, False

    def check(self, agent: Agent) -> None:
        """Log the problems that occurred since the last call."""
        now = time.monotonic()
        if now - self._checked_at > UNRESPONSIVE_S:
            spent = time.process_time() - self._spent
            fields = {"for_s": round(now - self._checked_at, 1), "of_it_computing_s": round(spent, 1)}
            log.warning(
                "the agent was unresponsive: it was stopped, suspended, or short of CPU time", extra={"fields": fields}
            )
        self._checked_at = now
        log_problems(agent)
        if self._doubt_s >= DOUBT_S and not self._has_advised:
            self._has_advised, command = True, shlex.join(["dgorl", "doctor", "--journal", str(agent.journal.path)])
            what = "peers are not located for long, or their data do not fit; look for an installation mistake"
            log.warning(what, extra={"fields": {"run": command}})
        if now - self._summarized_at >= SUMMARY_CHECK_S:
            self._summarized_at, self._spent = now, time.process_time()
            log_repeats()

    def report(self, report: Report) -> None:
        """Warn about new sensor faults, and each reason for which more data was rejected since the last estimate.

        Reasons that have a detailed log message of their own are skipped.
        """
        log_faults(log, report.faults, self._logged_faults)
        self._report_offsets(report)
        weight = max((DOUBT_WEIGHTS.get(peer.reason_code, -1.0) for peer in report.peers.values()), default=-1.0)
        elapsed, self._reported_at = min(max(report.stamp - self._reported_at, 0.0), UNRESPONSIVE_S), report.stamp
        self._doubt_s = max(self._doubt_s + weight * elapsed, 0.0)
        for reason, count in report.rejected.items():
            if (grown := count - self._rejected[reason]) > 0 and reason.partition(": ")[0] not in DETAILED_REASONS:
                fields = {"reason": reason, "times": grown}
                log.warning("measurements or messages were left out", extra={"fields": fields, "kind": reason})
        self._rejected = Counter(report.rejected)

    def _report_offsets(self, report: Report) -> None:
        """Warn once about each of this robot's links whose ranges have a wide offset."""
        for each in () if report.calibration is None else report.calibration.parameters:
            is_wide = each.name == OFFSET.name and abs(each.value) >= STATISTICS.sensors.least_wide_offset_m
            if is_wide and report.robot in each.robots and tuple(each.robots) not in self._biased_links:
                self._biased_links.add(tuple(each.robots))
                fields = {"link": list(each.robots), "too_long_by_m": round(each.value, 1)}
                what = "a range offset had to be learned; set the radios' antenna delays, or run `dgorl calibrate`"
                log.warning(what, extra={"fields": fields, "kind": tuple(each.robots)})

    def report_load(self, report: Report, team: TeamFile, predict_rate: float) -> None:
        """Warn when an overload begins, with the settings that help, and note when it ends."""
        if report.overloaded and not self._was_overloaded:
            what = "the agent is overloaded and skips updates; give it more CPU time, or lower the sensors' rates"
            log.warning(what, extra={"fields": {"settings_that_help": suggest_relief(team, predict_rate)}})
        elif self._was_overloaded and not report.overloaded:
            log.info("the overload has ended")
        self._was_overloaded = report.overloaded


DETAILED_REASONS = frozenset({BAD_LINE, DISK, *(str(reason) for reason in Reason if reason is not Reason.RATE)})
"""The reasons in ``rejected`` that have a detailed log message of their own."""


def log_problems(agent: Agent) -> None:
    """Log and clear the agent's queued errors, warnings, rejections and estimator failures."""
    while agent.journal_errors:
        log.error(agent.journal_errors.popleft())
    while agent.warnings:
        event, fields = agent.warnings.popleft()
        log.warning(event, extra={"fields": fields})
    while agent.rejections:
        sender, reason, what = agent.rejections.popleft()
        kind = f"{reason}, from {sender if sender in agent.team.robots else 'strangers'}"
        level = logging.DEBUG if reason in ROUTINE_REASONS else logging.WARNING
        log.log(level, "a message was rejected", extra={"fields": {"from": sender, "what": what}, "kind": kind})
    while agent.failures:
        failure = agent.failures.popleft()
        fields = {"tick": failure.tick, "journal": str(agent.journal.path), "entry": failure.entry}
        fields |= {"repeated": failure.repeated} if failure.repeated else {}
        what = "the estimator failed; no peer is located until it works again"
        log.error(what, exc_info=failure.error, extra={"fields": fields})
