"""The JSON file that tells the agents of ``dgorl fleet`` which network faults to simulate."""

from pathlib import Path

import msgspec

from dgorl.errors import ConfigurationError
from dgorl.live.transport.faults import Faults, Partition, Topology, topology


class StoredPartition(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A network partition from ``start`` to ``end`` in recording time. Messages pass only within each group."""

    groups: tuple[tuple[str, ...], ...]
    start: float
    end: float


class FaultFile(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The stored form of :class:`dgorl.live.transport.faults.Faults`. ``topology`` uses the order of ``robots``."""

    robots: tuple[str, ...]
    seed: int = 0
    loss: float = 0.0
    delay: tuple[float, float] = (0.0, 0.0)
    duplicate: float = 0.0
    reorder: float = 0.0
    partitions: tuple[StoredPartition, ...] = ()
    topology: Topology = "full"

    def faults(self) -> Faults:
        """Return the faults in the form that a transport applies."""
        parted = (Partition(tuple(map(frozenset, p.groups)), p.start, p.end) for p in self.partitions)
        reaches = topology(self.topology, self.robots)
        return Faults(self.seed, self.loss, self.delay, self.duplicate, self.reorder, tuple(parted), reaches)

    def write(self, path: Path) -> None:
        """Write the faults to a JSON file."""
        path.write_bytes(msgspec.json.encode(self))


def read_faults(path: Path) -> Faults:
    """Read a fault file. Raises ConfigurationError if it is unreadable or invalid."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=FaultFile).faults()
    except OSError as error:
        raise ConfigurationError(f"{path}: cannot be read: {error.strerror}") from error
    except msgspec.MsgspecError as error:
        raise ConfigurationError(f"{path}: {error}") from error
