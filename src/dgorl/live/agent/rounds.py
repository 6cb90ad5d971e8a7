"""An agent for distributed optimization, in which each robot optimizes its part of the graph in rounds of messages.

All robots must work on the same factor graph. They therefore wait until gossip has delivered the measurements of an
update, exchange messages for a fixed time, and then report that update. Each message names its graph and is ignored for
any other.
"""

from collections import defaultdict
from dataclasses import replace
from functools import partial
from hashlib import sha256
from math import ceil, floor

import msgspec
import numpy as np

from dgorl import se2
from dgorl.errors import DgorlError
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.distributed.participants import BeliefParticipant, ConsensusParticipant, Participant
from dgorl.estimator.optimization.distributed.solver import positive_cost
from dgorl.estimator.optimization.distributed.tuning import DISTRIBUTED
from dgorl.estimator.optimization.graph.propagation import TeamState
from dgorl.estimator.output.team_now import TeamNow
from dgorl.live.agent.agent import Agent
from dgorl.live.gossip.gossip import Gossip
from dgorl.live.telemetry.report import Report, Rounds
from dgorl.live.transport.transport import MESSAGES_PER_SECOND, ROUNDS, Bucket, Received
from dgorl.protocol.bundles.envelope import Reason, Rejected, decode, unwrap, verify, wrap
from dgorl.se2 import Array

GOSSIP_WAIT_S = 3.0
"""The delay in seconds between an update and the start of its optimization."""
ROUND_S = 0.05
"""The duration of one round in seconds."""
ROUND_COUNTS = {"gbp": 20, "consensus": DISTRIBUTED.consensus_rounds}
"""The number of rounds in one optimization, for each method."""
MESSAGE_BYTES = 2**20
"""The largest size of a message in bytes."""
DIVERGED_M = 100.0
"""An optimization has failed if it ends more than this many meters from the centralized optimum."""


class _Message(msgspec.Struct, array_like=True, frozen=True):
    graph: bytes
    payload: bytes


_MESSAGES = msgspec.msgpack.Decoder(_Message)


class Optimization:
    """One robot's part in the distributed optimization of a component.

    ``graph`` is a hash that identifies the factor graph, and ``robots`` lists the participants in index order.
    """

    def __init__(self, state: TeamState, robot: str, method: str, team: str) -> None:
        self.state, window = state, state.window
        self.robots, owner = window.robots
        shape = (team, state.stamp, list(window.layout.items()), [stamps.tolist() for stamps in window.stamps])
        self.graph = sha256(repr(shape).encode()).digest()[:16]
        make = BeliefParticipant if method == "gbp" else partial(ConsensusParticipant, rounds=ROUND_COUNTS[method])
        self._participant: Participant = make(window.problem, owner, self.robots.index(robot))
        self._senders: list[set[str]] = [set() for _ in range(ROUND_COUNTS[method])]
        self._round, self._rounds_run, self._sent = -1, 0, 0

    def round(self, number: int) -> bytes | None:
        """Run the round ``number`` and return this robot's message for it, or None if that round is over."""
        if not self._round < number < len(self._senders):
            return None
        self._round = number
        payload = self._participant.round()
        self._rounds_run, self._sent = self._rounds_run + 1, self._sent + len(payload)
        return payload

    def receive(self, sender: str, payload: bytes) -> None:
        """Accept the message of another participant. Raises DgorlError if it is invalid."""
        self._participant.receive(self.robots.index(sender), payload)
        self._senders[max(self._round, 0)].add(sender)

    def result(self) -> tuple[TeamState, Rounds] | None:
        """Return the optimized poses of the participants and the statistics of the rounds, or None on failure."""
        poses, problem, central = self._participant.poses(), self.state.window.problem, self.state.solution
        if poses is None or not np.abs(poses - central.poses).max() < DIVERGED_M:
            return None
        gap = (native.graph(problem).cost(poses) - central.cost) / positive_cost(problem, central.poses)
        distance = float(np.hypot(*(poses - central.poses)[:, :2].T).max())
        senders = tuple(tuple(sorted(robots)) for robots in self._senders)
        return _at(self.state, poses), Rounds(self.robots, self._rounds_run, self._sent, gap, distance, senders)


def _at(state: TeamState, poses: Array) -> TeamState:
    """Return the robots' estimate with the poses of its sliding window replaced by ``poses``, of shape (N, 3).

    The robots' current poses move with them, and the covariance grows by their deviation from the centralized optimum.
    """
    newest = state.window.newest
    now = np.array(state.poses)
    now[: len(newest)] = se2.compose(poses[newest], se2.between(state.solution.poses[newest], now[: len(newest)]))
    deviation = se2.between(now, state.poses).ravel()
    covariance = state.covariance + np.outer(deviation, deviation)
    return replace(state, poses=now, covariance=covariance, solution=replace(state.solution, poses=poses))


class AgentInRounds(Agent):
    """An agent that optimizes together with its peers, by belief propagation or consensus, in rounds of messages.

    Call :meth:`poll` at least once per round, which lasts 50 ms.
    """

    def _begin_epoch(self, now: float, before: Gossip | None) -> None:
        super()._begin_epoch(now, before)
        self._optimization: Optimization | None = None
        self._stamp: float | None = None
        """The time in seconds of the update that is being optimized."""
        self._began = now
        self._rates = defaultdict[str, Bucket](lambda: Bucket(MESSAGES_PER_SECOND, MESSAGES_PER_SECOND))

    def step(self, now: float, *, parts: bool = False, max_delay: float = 0.0) -> Report | None:
        """Exchange measurements. When a distributed optimization ends, return its estimate and start the next one."""
        self.poll(now)
        period = self.team.configuration.period
        before, self._update_index = self._update_index, floor(now / period)
        if self._update_index > before:
            self.publish_due(now, now)
            self._estimator.save(now)
        updates = ceil(ROUND_COUNTS[self.team.configuration.distribution] * ROUND_S / period)
        if self._update_index // updates == before // updates:
            return None
        report = None if self._stamp is None else self._end(self._stamp, now)
        first = self._update_index // updates * updates
        self._began, self._stamp = first * period, (first - ceil(GOSSIP_WAIT_S / period)) * period
        self._estimator.accept(self._stamp, at_once=True, delay=now - self._stamp)
        self._estimator.work_on(self._stamp, self._join)
        return report

    def use_idle_time(self) -> bool:
        """Do nothing, because the rounds use the time between reports."""
        return False

    def poll(self, now: float, *, parts: bool = False) -> None:
        """Process all received messages, because a round needs them, and run a round if one is due."""
        super().poll(now)
        if self._stamp is not None:
            self._estimator.work_on(self._stamp, lambda _: self._run_round(floor((now - self._began) / ROUND_S + 1e-6)))

    def estimate(self, now: float, *, final: bool = False) -> Report:
        """Return the estimate at ``now`` seconds that this robot computes alone, without rounds of messages."""
        self._stamp = self._optimization = None
        return super().estimate(now, final=final)

    def _join(self, team: TeamNow) -> None:
        """Start the distributed optimization of the factor graph that contains this robot's current trajectory.

        Nothing is started if that graph has no other robot.
        """
        own = {key.begin: state for state in team.merged for key in state.members if key.robot == self.robot}
        if own and len((state := own[max(own)]).window.robots[0]) > 1:
            self._optimization = Optimization(state, self.robot, self.team.configuration.distribution, self.team.team)

    def _run_round(self, number: int) -> None:
        if self._optimization is None:
            return
        try:
            with np.errstate(over="raise", invalid="raise", divide="raise"):
                payload = self._optimization.round(number)
        except ValueError, ArithmeticError:  # A participant may send values that have no optimum.
            self._optimization = None
            return
        if payload is not None:
            body = msgspec.msgpack.encode(_Message(self._optimization.graph, payload))
            self.transport.send(ROUNDS, wrap(ROUNDS, body, self._signer))

    def _end(self, stamp: float, now: float) -> Report:
        """Finish the optimization and return the report for the update at ``stamp`` seconds.

        If the optimization failed, the report holds the centralized solution that this robot computed itself.
        """
        ended, self._optimization = self._optimization, None
        if ended is not None and (found := ended.result()) is not None:
            state, rounds = found

            def together(team: TeamNow) -> TeamNow:
                return replace(team, merged=tuple(state if each is ended.state else each for each in team.merged))

            report = replace(self._report(stamp, override=together), rounds=rounds)
        else:
            report = self._report(stamp)
        self._send_telemetry(report, now)
        return report

    def _receive(self, message: Received) -> None:
        current, sender = self._optimization, message.sender
        if message.channel != ROUNDS:
            super()._receive(message)
        elif current is not None and sender != self.robot and sender in current.robots:
            try:
                if not self._rates[sender].take(1.0, message.at):
                    raise Rejected(Reason.RATE)
                signature, body = unwrap(message.payload, MESSAGE_BYTES)
                verify(ROUNDS, sender, signature, body, self.team.roster)
                if (decoded := decode(_MESSAGES, body)).graph == current.graph:
                    current.receive(sender, decoded.payload)
            except DgorlError as error:
                why = error if isinstance(error, Rejected) else Rejected(Reason.MALFORMED, str(error))
                self._gossip.rejected.take(sender, why)
