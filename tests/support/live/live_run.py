"""Produces the journal and the estimates of a robot that receives a log's measurements as if it ran live."""

import dataclasses
from collections.abc import Iterator
from pathlib import Path
from random import Random

import numpy as np

from dgorl import Estimate, Localizer
from dgorl.configuration import Configuration, supplied_settings
from dgorl.estimator.times import journal_length
from dgorl.live.agent.feed import Feed
from dgorl.logs.log import Log, _order
from dgorl.protocol.bundles.bundle import Sealed
from dgorl.protocol.bundles.bundler import Bundler
from dgorl.protocol.bundles.keys import UNSIGNED, Roster
from dgorl.protocol.bundles.wire import open_sealed, seal
from dgorl.protocol.journal.journal import Journal
from dgorl.replay import Tick, known_starts
from dgorl.sensing.kinds import robots_of

EPOCHS = {"r1": 2**64 - 1, "r2": 17, "r3": 18}


ROSTER = Roster("lab", dict.fromkeys(EPOCHS), insecure=True)


def bundles_of(log: Log, robot: str, epoch: int, stamps: np.ndarray) -> Iterator[Sealed]:
    """Return one robot's measurements as bundles, one per update."""
    bundler = Bundler("lab", robot, epoch)
    own = iter([*(m for m in log.measurements if robots_of(m)[0] == robot), None])
    measurement = next(own)
    for now in stamps:
        while measurement is not None and _order(measurement)[0] <= now:
            bundler.add(measurement)
            measurement = next(own)
        for bundle in bundler.cut(float(now)):
            yield seal(bundle, UNSIGNED)


class LiveRun:
    """A run of r1 in which its peers' bundles arrive late, reordered and duplicated. It restarts at 21 s."""

    def __init__(self, folder: Path, log: Log, configuration: Configuration, known: bool) -> None:
        self.path = folder / "r1.journal"
        self.log, self.configuration = log, configuration
        self.starts = known_starts(log) if known else []
        self.ticks: list[tuple[Tick, str]] = []
        self.others = {
            robot: list(bundles_of(log, robot, EPOCHS[robot], np.arange(1, 97) * 0.5)) for robot in ("r2", "r3")
        }
        rng = Random(6)
        self._arrivals = sorted(
            (sealed.bundle.cut + self._delay(rng), name, k)
            for name, bundles in self.others.items()
            for k, sealed in enumerate(bundles)
            for _ in range(rng.choice((1, 1, 2)))
        )
        self._run(range(1, 43))
        self._run(range(47, 97))

    @staticmethod
    def _delay(rng: Random) -> float:
        return rng.choice((0.0, 0.0, 0.1, 0.7, 3.0, rng.uniform(4.0, 14.0)))

    def _run(self, ticks: range) -> None:
        """Run until a simulated kill, which releases the journal without closing it properly."""
        journal = Journal.open(
            self.path,
            "r1",
            ROSTER,
            settings=supplied_settings(self.configuration),
            keep=journal_length(self.configuration),
            starts=self.starts,
        )
        localizer, feed = Localizer("r1", self.configuration), Feed(self.configuration)
        for start in self.starts:
            localizer.add(start)
        for data in journal.known:
            feed.offer(open_sealed(data, ROSTER))
        stamps = np.array(ticks) * 0.5
        measurements = (
            self.log.measurements if ticks[0] == 1 else [m for m in self.log.measurements if _end(m) > stamps[0] - 0.5]
        )
        own = list(
            bundles_of(dataclasses.replace(self.log, measurements=tuple(measurements)), "r1", journal.epoch, stamps)
        )
        for now in map(float, stamps):
            while self._arrivals and self._arrivals[0][0] <= now:
                _, name, k = self._arrivals.pop(0)
                journal.receive(self.others[name][k])
                feed.offer(self.others[name][k])
            while own and own[0].bundle.cut <= now:
                sealed = own.pop(0)
                bundle = dataclasses.replace(sealed.bundle, sequence=journal.next_sequence)
                sealed = seal(bundle, UNSIGNED)
                journal.commit_own(sealed)
                feed.offer(sealed)
            accepted = feed.due(now, takes_late=localizer.team.takes_late(now))
            for sealed in accepted:
                for measurement in sealed.bundle.measurements:
                    localizer.add(measurement)
            estimate = localizer.update(now)
            journal.tick(now, accepted)
            journal.flush()
            self.ticks.append((Tick(now, {"r1": estimate}, {"r1": 0.0}), feed.data))
        journal._database.close()
        journal._mark.close()


def _end(measurement) -> float:
    return _order(measurement)[0]


def exact_values(estimate: Estimate) -> dict[str, tuple[object, ...]]:
    """Return the peers of an estimate in a form that can be compared bit for bit."""
    return {
        peer: (
            estimated.status,
            None if estimated.pose is None else estimated.pose.tobytes(),
            None if estimated.covariance is None else estimated.covariance.tobytes(),
            estimated.probability,
            estimated.age,
            estimated.reason,
            estimated.resolve_by,
            tuple((h.probability, h.pose.tobytes(), h.covariance.tobytes()) for h in estimated.hypotheses),
        )
        for peer, estimated in estimate.items()
    }
