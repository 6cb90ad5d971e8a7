"""The description of a sensor fault, which every command and output shows in the same words."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class SensorFault:
    """A fault of one robot's ``sensor`` since the time ``since`` in seconds.

    ``symptom`` says what the sensor does, ``action`` what DGORL does about it, and ``advice`` what the user should
    change.
    """

    robot: str
    sensor: str
    since: float
    symptom: str
    action: str
    advice: str

    @property
    def what(self) -> str:
        """The fault and the action in one sentence, without the advice."""
        return f"{self.robot}: since t = {self.since:.1f} s, the {self.sensor} {self.symptom}; {self.action}"

    @property
    def kind(self) -> tuple[str, str, str]:
        """Identifies the fault while its figures change, so that it is logged only once."""
        return self.robot, self.sensor, self.advice
