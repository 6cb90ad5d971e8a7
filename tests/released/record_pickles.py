"""Pickle an instance of each public class of one release. Run this once, with that release on the import path.

    python tests/released/record_pickles.py tests/released/NAME

``pickles.json`` holds, for each class, the compressed pickle and the values that the instance had. ``ticks.json`` holds
those of ticks with events, whose classes are not public.
"""

from __future__ import annotations

import base64
import dataclasses
import json
import pickle
import pkgutil
import sys
import zlib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from enum import Enum
from importlib import import_module
from pathlib import Path
from typing import Any

import numpy as np

import dgorl

# ruff: noqa: C408  Keyword arguments keep the table of values short.

UNPICKLABLE = {
    "Client",
    "Guard",
    "Hub",
    "Localizer",
    "Map",
    "Recording",
    "Replay",
    "SimulatedLocalization",
    "Smoothed",
    "Team",
}
"""These classes hold a running estimator or filter, a connection, a file or a figure."""

POSE, COVARIANCE, UPPER = np.array([1.0, 2.0, 0.5]), np.diag([0.1, 0.2, 0.3]), (0.1, 0.0, 0.0, 0.2, 0.0, 0.3)


def plain(value: Any) -> Any:
    """Return the public content of an instance as data that JSON can hold."""
    if dataclasses.is_dataclass(value):
        names = [field.name for field in dataclasses.fields(value) if not field.name.startswith("_")]
        return {name: plain(getattr(value, name)) for name in names}
    if isinstance(value, Mapping):
        return {str(key): plain(item) for key, item in value.items()}
    if isinstance(value, np.ndarray | tuple | list):
        return [plain(item) for item in value]
    if isinstance(value, np.generic):
        return value.item()
    return str(value) if isinstance(value, Enum | Exception | Path) else value


def instances() -> Iterator[Any]:
    """Yield an instance of each public class that the release has. Each gets those of the values that it can take."""
    values: dict[str, Any] = {
        **dict(robot="r1", peer="r2", reference="r2", receiver="r1", transmitter="r2", a="r1", b="r2", kind="range"),
        **dict(observer="r1", target="r2", commands={"r1": (0.5, 0.1)}, is_update=True),
        **dict(stamp=1.5, start=1.0, end=1.5, v=0.5, omega=0.1, dx=0.2, dy=0.0, dtheta=0.1, x=1.0, y=2.0, z=0.3),
        **dict(theta=0.5, range=4.0, dbm=-50.0, bearing=0.3, yaw_rate=0.1, sigma=0.1, duration=2.0, epoch=3),
        **dict(residual=0.5, weight=1.0, kept=True, offset=0.2, drift=0.0, name="speed_scale", value=1.1, jumps=1),
        **dict(released=True, components=1, rank=4, needed_rank=4, probability=0.5, age=0.25, frame="world"),
        **dict(pose=POSE, tangent_covariance=COVARIANCE, poses={"r1": POSE}, adjacency=np.zeros((1, 1))),
        **dict(status=dgorl.Status.TRACKED, rejected={"too late": 1}, cpu_s={"r1": 0.01}, truth={"r1": POSE}),
    }

    def make(name: str, **own: Any) -> Any:
        if name not in dgorl.__all__:
            return None
        kind, given = getattr(dgorl, name), values | own
        names = [field.name for field in dataclasses.fields(kind)] if dataclasses.is_dataclass(kind) else kind._fields
        return kind(**{name: given[name] for name in names if name in given})

    kinds = [getattr(dgorl, name) for name in dgorl.__all__ if isinstance(getattr(dgorl, name), type)]
    yield from (next(iter(kind)) for kind in kinds if issubclass(kind, Enum))
    for kind in (kind for kind in kinds if issubclass(kind, Exception)):
        yield kind(Path("log"), 3, "wrong") if kind.__name__ == "LogError" else kind("wrong")
    for name in ("Bearings", "Limits", "Maneuvers", "Motion", "Priors", "Radio", "Ranging", "StatusLimits"):
        yield getattr(dgorl, name)() if name in dgorl.__all__ else None
    yield dgorl.Configuration(window=20.0, antennas={"r1": (0.1, 0.0, 0.2)})
    yield from map(make, ("Odometry", "Range", "Rssi", "Bearing", "Height", "YawRate", "ClockState"))
    yield from (make(name, covariance=UPPER) for name in ("Displacement", "RelativePose"))
    yield dgorl.Fix("r1", 1.0, 2.0, 3.0, 0.5, covariance=UPPER) if "Fix" in dgorl.__all__ else None
    values |= {"covariance": COVARIANCE, "robots": ("r1", "r2")}
    yield from (parts := [make(name) for name in ("Edge", "FormationEdge", "LearnedParameter", "PeerHypothesis")])
    edge, formation_edge, parameter, hypothesis = parts
    yield (graph := make("OptimizedGraph", edges=(edge,)))
    yield (formation := make("TeamFormation", edges=(formation_edge,)))
    yield (calibration := make("TeamCalibration", parameters=(parameter,), noise=(), covariance=np.eye(1)))
    yield (peer := make("PeerEstimate", hypotheses=(hypothesis,) if hypothesis else ()))
    yield make("Person", route=((0.0, 0.0), (2.0, 1.0)))
    yield make("ClosedLoop", starts={"r1": (0.0, 0.0, 0.0), "r2": (3.0, 0.0, 0.0)})
    yield from (make(name, at=1.0, pose=(1.0, 2.0, 0.5)) for name in ("Outage", "PowerLoss", "Kidnapping", "Wheels"))
    troubles = ("LateData", "LateCommands", "StuckRadio", "DeadBand")
    yield from (make(name, at=1.0, delay=0.5, speed=0.1) for name in troubles)
    yield make("FreshData", ranges=((0.1, 4.0),))
    yield make("Group", leader="r1", slots={"r2": (0.0, 1.5)})
    yield make("Body", speed=0.5)
    yield make("Intervention", cause="peer", reason="r2 is 0.70 m away")
    yield make("Permit", stop_reason="none", reason="", speed_limit=0.1, valid_until=7.0, margin=3.0, close_peers=())
    yield (maneuver := make("Maneuver"))
    yield (own := make("TeamPose"))
    yield make("WorldCandidate")
    verdict = dict(status=dgorl.WorldStatus.USABLE, pose=own) if "WorldVerdict" in dgorl.__all__ else {}
    yield make("WorldVerdict", support={"fixes": 1.0}, **verdict)
    results = dict(formation=formation, calibration=calibration, maneuvers={"r1": maneuver}, team_pose=own)
    yield (estimate := make("Estimate", peers={"r2": peer}, _graph=lambda: graph, **results))
    yield from (make(name, estimates={"r1": estimate}) for name in ("Tick", "LoopStep"))
    if "simulate" in dgorl.__all__:
        yield (scenario := dgorl.Scenario(robots=2, area=8.0, steps=2, sensors=("range",)))
        yield dgorl.simulate(scenario)


def ticks() -> Iterator[Any]:
    """Yield a replay's first tick with events, and one with an event for each member of the estimator's enums."""
    log = dgorl.simulate(dgorl.Scenario(robots=2, area=8.0, steps=40, sensors=("range",)))
    replayed = next(tick for tick in dgorl.localize(log, initial="known") if tick.events)
    yield replayed
    members: list[Enum] = []
    for module in pkgutil.walk_packages(import_module("dgorl.estimator").__path__, "dgorl.estimator."):
        with suppress(dgorl.MissingExtraError):
            for kind in vars(import_module(module.name)).values():
                if isinstance(kind, type) and issubclass(kind, Enum) and kind.__module__ == module.name:
                    members += kind
    events = tuple(dataclasses.replace(replayed.events[0], cause=member) for member in members)
    exchanges = (import_module("dgorl.replay").Exchange(2, 3, 100.0, 0.1, 0.2),)
    yield dgorl.Tick(1.5, {}, {}, exchanges, events)


def stored_form(instance: Any) -> dict[str, Any]:
    data = base64.b64encode(zlib.compress(pickle.dumps(instance), 9)).decode()
    return {"pickle": data, "values": plain(instance)}


def main(folder: Path) -> None:
    (folder / "ticks.json").write_text(json.dumps([stored_form(tick) for tick in ticks()]) + "\n")
    found = {}
    for instance in instances():
        with suppress(TypeError, AttributeError, pickle.PicklingError):  # The first release pickled no mappings.
            found[type(instance).__name__] = stored_form(instance)
    found.pop("NoneType", None)
    (folder / "pickles.json").write_text(json.dumps(found) + "\n")
    public = {name for name in dgorl.__all__ if isinstance(getattr(dgorl, name), type)}
    print("not pickled:", *sorted(public - UNPICKLABLE - found.keys()))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
