"""The result of a survey, and its forms as settings and as plain data."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import sqrt
from typing import Any

from dgorl.configuration import Configuration
from dgorl.errors import DgorlError
from dgorl.findings import Finding
from dgorl.geometry.ellipse import major_sigma
from dgorl.se2 import Array
from dgorl.sensing.height_offsets import configured_offset, stated_sigma
from dgorl.tools.smoothing.survey.frame import Frame
from dgorl.tools.smoothing.survey.recording import has_guessed_height


class SurveyError(DgorlError):
    """The log does not determine the anchors. The message says where to drive or what to measure."""


@dataclass(frozen=True, eq=False)
class Anchor:
    """A surveyed anchor. All lengths are in meters."""

    position: Array
    """Its x, y and z (3,)."""
    covariance: Array
    """The covariance (3, 3) of these. Without fixes or stated positions, it describes only the shape of the layout."""
    range_offset: float
    """The value of the setting of that name, which is negative if its ranges are too long."""
    ranges: int
    """The number of its ranges that were used."""
    misfit_share: float
    """The share of these that miss the survey by more than a meter."""
    is_contradicted: bool
    """Whether the survey has replaced the position or the height that the user has stated."""

    @property
    def horizontal_sigma(self) -> float:
        """The standard deviation along the major axis of its ellipse."""
        return float(major_sigma(*self.covariance[[0, 0, 1], [0, 1, 1]]))

    @property
    def height_sigma(self) -> float:
        """The standard deviation of its height."""
        return sqrt(self.covariance[2, 2])


@dataclass(frozen=True, eq=False)
class Survey:
    """The ``anchors`` that a log has placed, by name.

    ``paths`` holds the unbroken paths of each robot and tag, as rows (K, 3) of t, x and y. ``misfit_share`` is the
    share of all ranges that miss the survey by more than a meter. ``findings`` say what the user should check.
    """

    anchors: Mapping[str, Anchor]
    frame: Frame
    paths: Mapping[str, Sequence[Array]]
    misfit_share: float
    findings: Sequence[Finding]

    def as_settings(self, configuration: Configuration) -> dict[str, Any]:
        """Return ``beacons`` and ``devices``, to the millimeter. An anchor that was not placed keeps its entry.

        A height that the survey has estimated is marked, so that it does not pass for a measurement.
        """
        beacons: dict[str, list[float] | None] = {}
        for name, stated in configuration.beacons.items():
            antennas = configuration.antennas.get(name, ())
            is_plain = isinstance(antennas, tuple) and not any(antennas[:2])  # A height would replace other antennas.
            if name in self.anchors:
                x, y, z = self.anchors[name].position.tolist()
                place = [x, y, z - configured_offset(configuration, name)][: 3 if is_plain else 2]
                beacons[name] = [round(value, 3) + 0.0 for value in place]
            else:
                beacons[name] = stated and [*stated, *(list(antennas)[2:] if is_plain else ())]
        devices = {name: {"range_offset": round(each.range_offset, 3) + 0.0} for name, each in self.anchors.items()}
        for name, each in self.anchors.items():
            if each.is_contradicted or name not in configuration.antennas or has_guessed_height(configuration, name):
                devices[name]["height_offset_sigma"] = stated_sigma(configuration, name) or 0.0
        return {"beacons": beacons, "devices": devices}

    def as_data(self) -> dict[str, Any]:
        """Return all but the paths as plain data for JSON."""
        anchors = {
            name: vars(each) | {"position": each.position.tolist(), "covariance": each.covariance.tolist()}
            for name, each in self.anchors.items()
        }
        findings = [{"level": each.level.value, "what": each.what, "advice": each.advice} for each in self.findings]
        return {"frame": self.frame.value, "anchors": anchors, "misfit_share": self.misfit_share, "findings": findings}
