"""The form of one check in the chain of ``checks``."""

from abc import ABC, abstractmethod
from typing import Any, ClassVar

from dgorl.configuration import Configuration
from dgorl.measurements import Measurement, Movement
from dgorl.sensing.faults import SensorFault


class Check[M: Measurement](ABC):
    """Looks for one fault in the measurements of the class ``subject`` that one robot makes.

    Live input alternates between ``observe`` and ``correct``. A recording is observed as a whole and concluded, so that
    its correction applies from the start.
    """

    subject: ClassVar[type[Any]]
    omission: ClassVar[str] = ""
    """The reason under which a withheld measurement is counted."""

    def __init__(self, robot: str, configuration: Configuration, *, is_live: bool) -> None:
        self.robot = robot
        self.configuration = configuration
        self.is_live = is_live
        self.fault: SensorFault | None = None
        """The fault, for as long as the measurements show it."""

    @abstractmethod
    def observe(self, m: M) -> None:
        """Take a measurement as evidence. A duplicate must not count again."""

    def observe_odometry(self, step: Movement) -> None:  # noqa: B027
        """Take the robot's next odometry as evidence. The steps come in the order of time."""

    def conclude(self) -> None:  # noqa: B027
        """Judge a recording that has been observed to its end."""

    @abstractmethod
    def correct(self, m: M) -> M | None:
        """Return a measurement as it is to be used while there is a ``fault``, or None if it is withheld."""
