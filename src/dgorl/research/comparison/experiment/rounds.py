"""Measures how fast gossip, belief propagation and consensus converge on one factor graph.

Each simulated robot has 6 keyframes and measures RSSI only along the links of the network. Initial poses are known to
1.5 m and 0.1 rad. In every round, 30 % of the links fail in both directions.
"""

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration, merge
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.distributed.mixing import strongly_connected
from dgorl.estimator.optimization.distributed.network import LinkMatrix, Network, own_poses
from dgorl.estimator.optimization.distributed.teams import BeliefTeam, ConsensusTeam, Team
from dgorl.estimator.optimization.graph.growth import grow
from dgorl.estimator.optimization.graph.window import Window, assemble
from dgorl.estimator.optimization.problem import Indices, Problem, select_factors
from dgorl.estimator.store.store import MeasurementStore
from dgorl.logs.log import Log
from dgorl.measurements import Rssi
from dgorl.protocol.bundles.bundler import Bundler
from dgorl.protocol.bundles.wire import size
from dgorl.replay import known_starts
from dgorl.research.comparison.experiment.results import FinishedTrials, write_text
from dgorl.research.comparison.experiment.workers import on_processes
from dgorl.se2 import Array
from dgorl.sensing.kinds import robots_of
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario

KEYFRAMES = 6
START_SIGMA = np.array([1.5, 1.5, 0.1])
"""Standard deviation of the known initial poses (m, m, rad)."""
LOSS = 0.3
RADIO_RANGE_M = 25.0
"""The radio range in a random geometric graph, in meters."""
DIGEST_BYTES = 8
"""The bytes that gossip needs to announce one bundle that a robot holds."""
ROUNDS = {"gossip": 60, "gbp": 40, "consensus": 400}
"""The number of rounds that each method runs. Consensus needs this number to choose its step size."""
NO_MARGINALS = np.zeros(0, np.int64)


@dataclass(frozen=True)
class Setting:
    """One trial of distributed optimization.

    The network is a ring or a random geometric graph. ``way`` names the method: gossip, gbp or consensus.
    """

    robots: int
    ring: bool
    way: str
    seed: int

    @property
    def network(self) -> str:
        """A description of the network, for figures."""
        return f"ring of {self.robots}" if self.ring else f"random geometric graph of {self.robots}"


NETWORKS = ((5, True), (20, True), (20, False))
"""The number of robots in each network, and whether it is a ring."""


def settings(trials: int, seed: int = 0) -> list[Setting]:
    """Return the trials that run every distributed optimization method on every network, ``trials`` times each."""
    return [Setting(*network, way, seed + k) for network in NETWORKS for way in ROUNDS for k in range(trials)]


@dataclass(frozen=True)
class Curve:
    """The convergence of distributed optimization, with one value before the first round and one after each round.

    ``gap`` is the fraction by which the cost exceeds the optimum, and ``sent`` is the mean total bytes sent per robot.
    """

    gap: tuple[float, ...]
    sent: tuple[float, ...]

    def reached(self, share: float) -> tuple[int, float] | None:
        """Return the rounds and bytes until the cost stays within the fraction ``share`` of the optimum, or None."""
        beyond = np.flatnonzero(~(np.abs(self.gap) <= share))
        first = int(beyond[-1]) + 1 if len(beyond) else 0
        return None if first == len(self.gap) else (first, self.sent[first])


def measure(setting: Setting) -> Curve:
    """Run one method of distributed optimization on a simulated network, and return its convergence curve."""
    log, links = _simulate_network(setting)
    window = uncertain_window(log, setting.seed)
    problem, owner = window.problem, owners(window, log.robots)
    best, graph = native.solve(problem, NO_MARGINALS, 1e-9).cost, native.graph(problem)
    rounds = ROUNDS[setting.way]
    team: Team
    if setting.way == "gossip":
        team = GossipTeam(problem, owner, links, bundle_sizes(log))
    else:
        team = BeliefTeam(problem, owner) if setting.way == "gbp" else ConsensusTeam(problem, owner, rounds)
    network = Network(links, LOSS, np.random.default_rng([setting.seed, setting.robots]))
    gap, sent = [graph.cost(team.poses) / best - 1], [float(team.sent.mean())]
    for _ in range(rounds):
        team.round(network.round())
        gap.append(graph.cost(team.poses) / best - 1)
        sent.append(float(team.sent.mean()))
    return Curve(tuple(gap), tuple(sent))


class GossipTeam:
    """Simulates DGORL's default way to distribute the work: robots forward raw measurements to one another.

    Each robot optimizes the graph of the measurements that it has received. ``sizes`` (n,) are the bytes of each
    robot's measurements.
    """

    def __init__(self, problem: Problem, owner: Indices, links: LinkMatrix, sizes: Array) -> None:
        self._problem, self._owner, self._sizes, self.links = problem, owner, sizes, links
        self._own = own_poses(owner, problem.fixed)
        self._held = np.eye(len(links), dtype=bool)
        self._announced = np.zeros((len(links), *links.shape), dtype=bool)
        """Element [i, j, k] is whether robot j had k's measurements when robot i last received a message from j."""
        self._solved: dict[bytes, Array] = {}
        self.sent = np.zeros(len(links))

    @property
    def poses(self) -> Array:
        """The poses (N, 3), each as estimated by the robot that owns it."""
        poses = np.array(self._problem.initial)
        for own, held in zip(self._own, self._held, strict=True):
            poses[own] = self._optimum(held)[own]
        return poses

    def round(self, receives: LinkMatrix) -> None:
        """Let every robot send what it believes its neighbors lack, over the links that work in this round."""
        before = np.array(self._held)
        outgoing = [(before[i] & ~self._announced[i][self.links[:, i]].all(axis=0)) for i in range(len(before))]
        self.sent += [
            DIGEST_BYTES * held.sum() + self._sizes[new].sum() for held, new in zip(before, outgoing, strict=True)
        ]
        for i, heard in enumerate(receives):
            for j in np.flatnonzero(heard):
                self._held[i] |= outgoing[j]
                self._announced[i, j] = before[j]

    def _optimum(self, held: LinkMatrix) -> Array:
        """Return the poses that a robot computes when it has the measurements of only the robots that ``held`` marks.

        The poses of all other robots keep their initial values.
        """
        key = held.tobytes()
        if key not in self._solved:
            known = (self._owner < 0) | held[self._owner]
            self._solved[key] = native.solve(_subgraph(self._problem, known), NO_MARGINALS, 1e-6).poses
        return self._solved[key]


def _subgraph(problem: Problem, known: LinkMatrix) -> Problem:
    """Return the subgraph of the poses that ``known`` (N,) selects."""
    i, j, delta, information = problem.odometry
    steps, poses = known[i] & known[j], problem.relative_poses
    return replace(
        problem,
        fixed=problem.fixed | ~known,
        odometry=(i[steps], j[steps], delta[steps], information[steps]),
        scalars=tuple(select_factors(each, known[each.i] & known[each.j]) for each in problem.scalars),
        relative_poses=None if poses is None else select_factors(poses, known[poses.i] & known[poses.j]),
    )


def ring(robots: int) -> LinkMatrix:
    """Return the adjacency matrix of a ring."""
    one = np.roll(np.eye(robots, dtype=bool), 1, axis=1)
    return np.asarray(one | one.T)


def _simulate_network(setting: Setting) -> tuple[Log, LinkMatrix]:
    """Return a log that has measurements only along the links of a connected network, and those links."""
    for seed in range(1000 * setting.seed, 1000 * setting.seed + 1000):
        scenario = Scenario(robots=setting.robots, steps=KEYFRAMES - 1, seed=seed)
        log = simulate(replace(scenario, comm_range=2 * scenario.area if setting.ring else RADIO_RANGE_M))
        number = {name: k for k, name in enumerate(log.robots)}
        links = ring(setting.robots) if setting.ring else np.zeros((setting.robots, setting.robots), dtype=bool)
        kept = []
        for measurement in log.measurements:
            if isinstance(measurement, Rssi):
                pair = number[measurement.receiver], number[measurement.transmitter]
                if not setting.ring:
                    links[pair] = links[pair[::-1]] = True
                if not links[pair]:
                    continue
            kept.append(measurement)
        if strongly_connected(links):
            return replace(log, measurements=tuple(kept)), links
    raise AssertionError("none of a thousand random geometric graphs was connected")


def bundle_sizes(log: Log) -> Array:
    """Return the size in bytes of each robot's measurements, as the signed messages that would carry them."""
    sizes = []
    for robot in log.robots:
        bundler = Bundler("team", robot, 1)
        for measurement in log.measurements:
            if robots_of(measurement)[0] == robot:
                bundler.add(measurement)
        sizes.append(float(sum(size(bundle) for bundle in bundler.cut(np.inf))))
    return np.array(sizes)


def uncertain_window(log: Log, seed: int) -> Window:
    """Return the factor graph of a short log, with noise of 1.5 m and 0.1 rad added to the known initial poses."""
    history = MeasurementStore(merge(Configuration(), log.configuration, "the simulated log"))
    for measurement in [*known_starts(log), *log.measurements]:
        history.add(measurement)
    end = (KEYFRAMES - 1) / 2
    history.accept(end, checkpoint_due=True)
    (component,) = grow(history.view, (), 0.0, end)
    found = assemble(history.view, component, 0.0, end, None)
    known = found.problem.relative_poses
    assert known is not None
    off = np.random.default_rng([seed, len(log.robots)]).normal(0.0, START_SIGMA, known.delta.shape)
    delta, initial = se2.compose(known.delta, off), np.array(found.problem.initial)
    for start, T_w_r in zip(known.j, delta, strict=True):
        segment = slice(start, start + KEYFRAMES)
        initial[segment] = se2.compose(T_w_r, se2.between(initial[start], initial[segment]))
    information = np.tile(np.diag(START_SIGMA**-2), (len(log.robots), 1, 1))
    weak = replace(known, delta=delta, information=information)
    return replace(found, problem=replace(found.problem, initial=initial, relative_poses=weak))


def owners(window: Window, robots: Sequence[str]) -> Indices:
    """Return the index (N,) in ``robots`` of the owner of each pose, or -1 for the world frame."""
    owner = np.full(len(window.problem.initial), -1)
    for key, (offset, _, count) in window.layout.items():
        owner[offset : offset + count] = robots.index(key.robot)
    return owner


def measure_all(cache: FinishedTrials, trials: int, seed: int, workers: int) -> list[tuple[Setting, Curve]]:
    """Return the curve of every method on every network, from the cache if possible."""
    wanted = settings(trials, seed)
    path = cache.path_of("rounds", settings=[asdict(setting) for setting in wanted])
    if not path.exists():
        found = dict(on_processes(measure, wanted, workers))
        write_text(json.dumps([asdict(found[setting]) for setting in wanted]), path)
    curves = json.loads(path.read_text(encoding="utf-8"))
    return [(setting, Curve(**curve)) for setting, curve in zip(wanted, curves, strict=True)]
