"""Write the fixtures of one release. Run this file with that release's Python, once, and never edit the result.

    python -m tests.released.record tests/released/NAME

Two agents exchange messages in memory. The folder receives the journal of r1, the messages that r2 sent after r1 had
stopped, the team file, a simulated log, one with a tag if the release has tags, and the measurements that the release
itself reads from them.
"""

from __future__ import annotations

import base64
import dataclasses
import hashlib
import json
import sys
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

ROBOTS = ("r1", "r2")
STOP_S = 4.0
"""The time at which r1 stops."""


def private_key(robot: str) -> Ed25519PrivateKey:
    """Derive a signing key from the robot's name. These keys protect nothing."""
    return Ed25519PrivateKey.from_private_bytes(hashlib.sha256(f"fixture {robot}".encode()).digest())


def find(name: str, *modules: str):
    """Return a name from the first of the modules that has it in this release."""
    for module in modules:
        try:
            return getattr(import_module(f"dgorl.{module}"), name)
        except ImportError, AttributeError:
            continue
    raise LookupError(name)


def as_rows(log) -> list[dict]:
    """Return the measurements of a log as plain data."""
    return [{"type": type(m).__name__, **dataclasses.asdict(m)} for m in log.measurements]


def record_team(folder: Path, scratch: Path) -> list[list[str]]:
    """Write team.yaml and the journal of r1, and return the later messages of r2."""
    keys = {
        robot: find("Key", "team.keys", "bundles.keys", "protocol.bundles.keys")(private_key(robot)) for robot in ROBOTS
    }
    robots = "".join(f"  {robot}: {{key: {key.public}}}\n" for robot, key in keys.items())
    (folder / "team.yaml").write_text(f"team: lab\nrobots:\n{robots}window: 20\nranging: {{sigma: 0.1}}\n")
    team = find("TeamFile", "team.team_file", "live.team_file").read(folder / "team.yaml")
    try:
        air = find("Air", "team.memory", "live.transport.memory")()
    except LookupError:  # Since 0.4.0, the in-memory network is part of the tests.
        air = import_module("tests.support.live.memory").Air()
    try:
        stored_form = find("supplied_settings", "configuration")
    except LookupError:  # The agents of 0.1.0 stored complete configurations.
        stored_form = find("as_dict", "configuration", "text")
    settings, agents = stored_form(team.configuration), {}
    for robot, destination in zip(ROBOTS, (folder, scratch), strict=True):
        journal = find("Journal", "team.journal", "journal.journal", "protocol.journal.journal").open(
            destination / f"{robot}.journal", robot, team.roster, settings=settings, keep=200.0
        )
        agent = find("Agent", "team.agent", "live.agent.agent")
        agents[robot] = agent(robot, team, keys[robot], air.transport(robot), journal, 0.0)
    for now in (step / 10 for step in range(1, 91)):
        air.now = now
        for robot, agent in agents.items():
            peer = "r2" if robot == "r1" else "r1"
            if now % 0.5 == 0:
                for line in (
                    {"type": "odometry", "start": now - 0.5, "end": now, "v": 0.2, "omega": 0.1},
                    {"type": "range", "stamp": now, "peer": peer, "range": 4.0 + now / 100},
                ):
                    assert agent.take_line(json.dumps(line).encode(), now) is None
            agent.step(now)
        if now == STOP_S:
            agents.pop("r1").close()
        if now == STOP_S + 2.5:
            listener = air.transport("r1")
    agents["r2"].close()
    return [[m.channel, base64.b64encode(m.payload).decode()] for m in listener.poll() if m.channel != "estimate"]


def main(folder: Path) -> None:
    folder.mkdir()
    # No fixture holds an estimate. Without the estimator, a release runs without its own build of the compiled core.
    find("Team", "localizer").add = lambda *_: None
    with TemporaryDirectory() as scratch:
        messages = record_team(folder, Path(scratch))
    scenario = find("Scenario", "simulation.scenario", "simulation")(
        robots=2, area=8.0, steps=4, sensors=("range", "rssi")
    )
    log = find("simulate", "simulation.recording", "simulation")(scenario)
    find("write_folder", "logs.writer", "logs.folder")(log, folder / "log")
    read, names = find("read", "logs", "logs.formats"), ["r1.journal", "log"]
    if hasattr(scenario, "people"):
        log = find("simulate", "simulation.recording")(dataclasses.replace(scenario, people=1, sensors=("range",)))
        find("write_folder", "logs.writer")(log, folder / "tags")
        names.append("tags")
    contents = {name: as_rows(read(folder / name)) for name in names}
    for leftover in ("r1.journal-wal", "r1.journal-shm"):
        (folder / leftover).unlink(missing_ok=True)
    (folder / "recorded.json").write_text(json.dumps({"messages": messages, "contents": contents}) + "\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
