"""A minimal journal writer for tests that kill it.

It commits bundles as fast as it can, and prints each bundle and update as soon as it is stored.
"""

import os
from itertools import count
from multiprocessing.connection import Connection
from random import Random

from dgorl.measurements import Odometry
from dgorl.protocol.bundles.bundle import Bundle, Sealed, segment_epoch
from dgorl.protocol.bundles.keys import UNSIGNED, Roster
from dgorl.protocol.bundles.wire import seal
from dgorl.protocol.journal.journal import Journal

ROSTER = Roster("lab", {"r1": None, "r2": None, "r3": None}, insecure=True)


def make_bundle(robot: str, epoch: int, sequence: int, cut: float, v: float = 0.5) -> Sealed:
    """Return a bundle with one odometry measurement that covers the 0.5 s before ``cut``."""
    step = Odometry(robot, cut - 0.5, cut, v, 0.1, segment_epoch(epoch, 0))
    return seal(Bundle("lab", robot, epoch, sequence, 0, cut, (step,)), UNSIGNED)


def open_journal(path: str | os.PathLike[str], **changes: object) -> Journal:
    """Open the journal of r1."""
    return Journal.open(path, "r1", ROSTER, **{"settings": {"window": 30.0}, "keep": 20.0, **changes})


def main(path: str, pipe: Connection) -> None:
    """Write to the journal until the process is killed."""
    journal, rng = open_journal(path), Random()
    first_stamp = 0.0 if journal.last is None else journal.last + 0.5
    for k in count():
        now = first_stamp + 0.5 * k
        own = make_bundle("r1", journal.epoch, journal.next_sequence, now, rng.random())
        journal.commit_own(own)
        pipe.send(("own", journal.epoch, own.bundle.sequence, own.data))
        received = make_bundle("r2", 7, round(2 * now), now)
        journal.receive(received)
        journal.tick(now, [own, received])
        journal.flush()
        pipe.send(("tick", now))
