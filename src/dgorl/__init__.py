"""DGORL: relative localization of robot teams by distributed graph optimization."""

# Some annotations name what is imported late, and `inspect.signature` would evaluate them.
from __future__ import annotations

import sys
from importlib import import_module
from typing import TYPE_CHECKING, Any

from dgorl.runtime.moved_modules import MovedModules as _MovedModules

if TYPE_CHECKING:
    from pathlib import Path

    from dgorl import se2
    from dgorl.body import Body
    from dgorl.cli.browser import watch
    from dgorl.configuration import (
        Bearings,
        Configuration,
        Limits,
        Maneuvers,
        Motion,
        Priors,
        Radio,
        Ranging,
        StatusLimits,
    )
    from dgorl.drive_permit import Permit, StopReason
    from dgorl.errors import ConfigurationError, DgorlError, LogError, MeasurementError, MissingExtraError
    from dgorl.estimate import (
        ClockState,
        Edge,
        Estimate,
        FormationEdge,
        FreshData,
        LearnedParameter,
        LinkState,
        Maneuver,
        OptimizedGraph,
        PeerEstimate,
        PeerHypothesis,
        ReasonCode,
        Status,
        TeamCalibration,
        TeamFormation,
        TeamFrameStatus,
        TeamPose,
        Witness,
        WorldCandidate,
        WorldStatus,
        WorldVerdict,
    )
    from dgorl.estimator.output.chain import chain
    from dgorl.guard.goals import Progress
    from dgorl.guard.groups.group import Group
    from dgorl.guard.guard import Guard
    from dgorl.guard.intervention import Intervention, InterventionCause
    from dgorl.live.client.client import Client
    from dgorl.live.hub import Hub
    from dgorl.live.telemetry.report import read_estimate
    from dgorl.localizer import Localizer, Team
    from dgorl.logs.log import Log
    from dgorl.measurements import (
        WORLD,
        Bearing,
        Displacement,
        Fix,
        Height,
        Measurement,
        Odometry,
        Range,
        RelativePose,
        Rssi,
        YawRate,
    )
    from dgorl.recording import Recording, record
    from dgorl.replay import Replay, Tick, localize
    from dgorl.sensing.kinds import relative_position
    from dgorl.simulation.closed_loop import ClosedLoop, LoopStep
    from dgorl.simulation.localization import SimulatedLocalization
    from dgorl.simulation.people import Person
    from dgorl.simulation.recording import simulate
    from dgorl.simulation.scenario import Scenario
    from dgorl.simulation.troubles import (
        DeadBand,
        Kidnapping,
        LateCommands,
        LateData,
        Outage,
        PowerLoss,
        StuckRadio,
        Wheels,
    )
    from dgorl.tools.fleet.live_loop import run_live
    from dgorl.tools.plotting.live import Map, draw
    from dgorl.tools.smoothing.smoother import Smoothed, smooth

__version__ = "0.14.0"
__all__ = [  # `open` is left out: `from dgorl import *` must not replace Python's
    "WORLD",
    "Bearing",
    "Bearings",
    "Body",
    "Client",
    "ClockState",
    "ClosedLoop",
    "Configuration",
    "ConfigurationError",
    "DeadBand",
    "DgorlError",
    "Displacement",
    "Edge",
    "Estimate",
    "Fix",
    "FormationEdge",
    "FreshData",
    "Group",
    "Guard",
    "Height",
    "Hub",
    "Intervention",
    "InterventionCause",
    "Kidnapping",
    "LateCommands",
    "LateData",
    "LearnedParameter",
    "Limits",
    "LinkState",
    "Localizer",
    "Log",
    "LogError",
    "LoopStep",
    "Maneuver",
    "Maneuvers",
    "Map",
    "Measurement",
    "MeasurementError",
    "MissingExtraError",
    "Motion",
    "Odometry",
    "OptimizedGraph",
    "Outage",
    "PeerEstimate",
    "PeerHypothesis",
    "Permit",
    "Person",
    "PowerLoss",
    "Priors",
    "Progress",
    "Radio",
    "Range",
    "Ranging",
    "ReasonCode",
    "Recording",
    "RelativePose",
    "Replay",
    "Rssi",
    "Scenario",
    "SimulatedLocalization",
    "Smoothed",
    "Status",
    "StatusLimits",
    "StopReason",
    "StuckRadio",
    "Team",
    "TeamCalibration",
    "TeamFormation",
    "TeamFrameStatus",
    "TeamPose",
    "Tick",
    "Wheels",
    "Witness",
    "WorldCandidate",
    "WorldStatus",
    "WorldVerdict",
    "YawRate",
    "__version__",
    "chain",
    "draw",
    "localize",
    "read_estimate",
    "record",
    "relative_position",
    "run_live",
    "se2",
    "simulate",
    "smooth",
    "watch",
]

_MODULES = {
    "configuration": (
        *("Bearings", "Configuration", "Limits", "Maneuvers", "Motion"),
        *("Priors", "Radio", "Ranging", "StatusLimits"),
    ),
    "errors": ("ConfigurationError", "DgorlError", "LogError", "MeasurementError", "MissingExtraError"),
    "estimate": (
        *("ClockState", "Edge", "Estimate", "FormationEdge", "LearnedParameter", "Maneuver", "OptimizedGraph"),
        *("PeerEstimate", "PeerHypothesis", "LinkState", "ReasonCode", "Status", "TeamCalibration", "TeamFormation"),
        *("TeamFrameStatus", "TeamPose", "Witness", "WorldCandidate", "WorldStatus", "WorldVerdict", "FreshData"),
    ),
    "body": ("Body",),
    "drive_permit": ("Permit", "StopReason"),
    "guard.goals": ("Progress",),
    "guard.groups.group": ("Group",),
    "guard.guard": ("Guard",),
    "guard.intervention": ("Intervention", "InterventionCause"),
    "sensing.kinds": ("relative_position",),
    "live.client.client": ("Client",),
    "live.hub": ("Hub",),
    "live.telemetry.report": ("read_estimate",),
    "localizer": ("Localizer", "Team"),
    "logs.log": ("Log",),
    "tools.plotting.live": ("Map", "draw"),
    "recording": ("Recording", "record"),
    "replay": ("Replay", "Tick", "localize"),
    "simulation.closed_loop": ("ClosedLoop", "LoopStep"),
    "simulation.localization": ("SimulatedLocalization",),
    "simulation.people": ("Person",),
    "simulation.recording": ("simulate",),
    "simulation.scenario": ("Scenario",),
    "simulation.troubles": (
        "DeadBand",
        "Kidnapping",
        "LateCommands",
        "LateData",
        "Outage",
        "PowerLoss",
        "StuckRadio",
        "Wheels",
    ),
    "tools.fleet.live_loop": ("run_live",),
    "cli.browser": ("watch",),
    "tools.smoothing.smoother": ("Smoothed", "smooth"),
    "estimator.output.chain": ("chain",),
}
_ELSEWHERE = {name: module for module, names in _MODULES.items() for name in names}
_REST = "measurements"

sys.meta_path.insert(0, _MovedModules())


def open(
    path: str | Path, *, map: str | Path | None = None, msgs: str | Path | None = None, config: str | Path | None = None
) -> Log:
    """Read a log folder, an MRCLAM folder, a PyFG file, a ROS bag or a robot's journal.

    ``map`` is a YAML file that says which topics and fields of a bag hold which measurements. Without it, they are
    detected automatically. ``msgs`` is a folder of .msg files for types that a bag does not define. ``config`` is a
    YAML file of settings that affect the reading, such as ``heights_from_odometry``. Raises LogError with the file and
    line. ``from dgorl import *`` omits this function.
    """
    from dgorl.logs.formats import open_log

    return open_log(path, map, msgs, config)


def __getattr__(name: str) -> Any:
    """Import public names on first use, which keeps the start of a command fast."""
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    if name == "se2":
        return import_module("dgorl.se2")
    value = getattr(import_module(f"dgorl.{_ELSEWHERE.get(name, _REST)}"), name)
    if isinstance(value, type):
        from dgorl.runtime.field_docs import document_fields

        document_fields(value)
    globals()[name] = value
    return value


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
