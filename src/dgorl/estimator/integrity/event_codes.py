"""The causes and results of the events about sources and world poses. Stored pickles hold their values."""

from enum import Enum, auto


class SourceEvidence(Enum):
    """Why the trust in a robot's fixes has changed."""

    CONTESTED = auto()
    SETTLED = auto()
    OUTVOTED = auto()
    CONFIRMED = auto()
    WORLD_MOVED = auto()


class SourceState(Enum):
    """How far they are trusted afterward."""

    TRUSTED = auto()
    DISPUTED = auto()
    DISTRUSTED = auto()


class WorldEvidence(Enum):
    """Why robots have given up their world poses."""

    POSE_MOVES_ROBOT = auto()
    POSE_MOVES_COMPONENT = auto()
    DRIFTED = auto()
    SOURCES_OBJECT = auto()
    DOCKS_MISLED = auto()


class Scope(Enum):
    """What a row of the table of verdicts gives up."""

    ROBOT = auto()
    """The pose of one robot, which leaves its component."""
    COMPONENT = auto()
    """The world poses of its component. If that has the world frame, all dead-reckoned poses lose it too."""
    TRACKED = auto()
    """All world poses but the dead-reckoned ones."""
    EVERYBODY = auto()
    SOURCE = auto()
    """The trust in one robot's fixes."""
