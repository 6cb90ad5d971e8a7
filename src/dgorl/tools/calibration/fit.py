"""The result of a calibration: fitted settings and the data for their plots."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from dgorl.se2 import Array
from dgorl.tools.calibration.statistics import Value


@dataclass(frozen=True)
class Panel:
    """One scatter plot of N points, with the model's expected value and standard deviation at each point.

    ``x_label`` and ``y_label`` are the labels of the x and y axes. ``groups`` optionally labels each point.
    """

    title: str
    x_label: str
    y_label: str
    x: Array
    y: Array
    expected: Array
    sigma: Array
    groups: Sequence[str] = ()


@dataclass(frozen=True)
class Fit:
    """The calibration result for one section of the configuration, such as ``motion`` or ``radio``.

    ``rows`` is the number of measurements or odometry intervals used. ``values`` have confidence intervals, and
    ``others`` are settings that follow from them. ``of`` names the robot, pair or data set that the fit describes. It
    is empty for the whole team. Only such fits, and those of the section ``devices``, are written to the settings file.
    """

    section: str
    rows: int
    values: Mapping[str, Value]
    others: Mapping[str, Any] = field(default_factory=dict)
    notes: tuple[str, ...] = ()
    panels: tuple[Panel, ...] = ()
    of: str = ""
