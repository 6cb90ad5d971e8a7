"""What the monitor and doctor report about a team on an in-memory network."""

import io
import json
from dataclasses import replace

import pytest
from rich.console import Console

from dgorl.cli.watch_table import tables
from dgorl.findings import Level
from dgorl.live.telemetry.observer import Observer
from dgorl.live.transport.faults import Faults
from dgorl.live.transport.network import Network
from dgorl.protocol.bundles.keys import UNSIGNED
from dgorl.tools.diagnostics.team import Heard, diagnosis, probe_endpoint
from tests.support.live.memory import MemoryTransport
from tests.support.live.watched_team import ROBOTS, WatchedTeam, started


def test_a_sound_team_has_no_problems(lab: type) -> None:
    team = started(lab())
    state = team.state()
    assert json.loads(json.dumps(state, allow_nan=False)) == state
    for robot in ROBOTS:
        observed = state["robots"][robot]
        others = {*ROBOTS} - {robot}
        assert (observed["present"], observed["same_team_file"], observed["rejected_here"]) == (True, True, {})
        assert set(observed["says"]["peers"]) >= others
        assert observed["says"]["loss"] == dict.fromkeys(sorted(others), 0.0)
        assert observed["says"]["sent_bytes_per_s"] > 0
        assert observed["clock"]["ahead_s"] == 0.0
        assert observed["says"]["s_ago"] <= 1.1
        assert observed["says"]["present"] == sorted({*others, "monitor"})
    assert team.problems() == []
    assert any("hash" in f.what for f in team.findings() if f.level == Level.OK)


@pytest.mark.long
def test_lossy_links_are_reported(lab: type) -> None:
    team = started(lab(Faults(seed=1, loss=0.6)))
    team.run(6.0)
    shares = [share for robot in ROBOTS for share in team.state()["robots"][robot]["says"]["loss"].values()]
    assert 0.4 < sum(shares) / len(shares) < 0.75
    assert any("loses many" in f.what for f in team.findings())


def test_a_missing_robot_is_named_with_the_reason(lab: type) -> None:
    team = started(lab(), "r1", "r2")
    network = Network({"r3": "tcp/10.0.0.3:7447"})
    (missing,) = (f for f in team.findings(transport=network) if f.level == Level.PROBLEM)
    assert missing.what == "r3 is not on the network (tcp/10.0.0.3:7447 tried)"
    assert "dgorl agent --robot r3" in missing.advice
    # r3 is there, but only others can see it.
    team.start("r3")
    team.run(3.0)
    observer = Observer(team.file.roster)
    observer.take([message for message in team.received if message.sender != "r3"])
    unseen = Heard(team.file, observer, team.present - {"r3"}, team.air.now, 5.0)
    (missing,) = (f for f in diagnosis(unseen) if f.level == Level.PROBLEM)
    assert missing.what == "this machine receives nothing from r3, but r3 is connected to r1, r2"


def test_a_departed_robot_is_named(lab: type) -> None:
    team = started(lab())
    team.stop("r2")
    team.run(0.5)
    assert team.problems() == []  # a new robot's messages can arrive before its presence is known
    team.run(3.0)
    (problem,) = team.problems()
    assert problem.startswith("r2 has left the network; its last message came ")


@pytest.mark.long
@pytest.mark.parametrize(
    "closes_transport", [False, True], ids=["liveliness token remains", "liveliness token removed"]
)
def test_rows_of_a_dead_robot_turn_gray_within_five_seconds(lab: type, closes_transport: bool) -> None:
    team = started(lab(), *ROBOTS)
    assert gray_rows(team) == set()
    dead = team.agents.pop("r2")
    if closes_transport:
        dead.transport.close()
    team.run(4.9)
    assert gray_rows(team) == {("r1", "r2"), ("r2", "r1"), ("r2", "r3"), ("r3", "r2")}
    plain = shown(team, "").lower()
    assert "2 of 3 robots are reporting" in plain
    assert (
        "r2: left the network; its last message" if closes_transport else "r2: is silent; its last message"
    ) in plain
    dead.close()


def shown(team: WatchedTeam, color_system: str) -> str:
    """Return the monitor's table, in color if a color system is given."""
    out = io.StringIO()
    console = Console(file=out, force_terminal=True, width=120, color_system=color_system or None)
    console.print(tables(team.state(), None))
    return out.getvalue()


def gray_rows(team: WatchedTeam) -> set[tuple[str, str]]:
    """Return (robot, peer) for each gray row."""
    gray, robot = set(), ""
    for plain, colored in zip(shown(team, "").splitlines(), shown(team, "standard").splitlines(), strict=True):
        cells = plain.split()
        robot = cells[0] if plain[:1] == "r" and cells[0] in ROBOTS else robot
        peer = next((cell for cell in cells[0 if plain[:1] == " " else 1 :] if cell in ROBOTS), None)
        if peer and "\x1b[90m" in colored:
            assert "\x1b[3" not in colored, "a gray row has no colored status"
            gray.add((robot, peer))
    return gray


def test_an_empty_network_is_a_problem(lab: type) -> None:
    team = lab()
    team.run(1.0)
    first, *rest = team.problems()
    assert first == "this machine receives no messages from team lab"
    assert len(rest) == 3
    silent = Heard(team.file, team.observer, {"r2"}, team.air.now, 5.0)
    assert any("r2 is on the network, but was silent" in f.what for f in diagnosis(silent))


def test_another_team_file_is_named(lab: type) -> None:
    team = lab()
    other = replace(team.file, configuration=replace(team.file.configuration, history=60.0))
    team.start("r1")
    team.start("r2")
    team.start("r3", other)
    team.run(5.0)
    assert team.state()["robots"]["r3"]["same_team_file"] is False
    problems = team.problems()
    other_hash, local_hash = other.configuration_hash.hex(), team.file.configuration_hash.hex()
    expected = f"r3: a different team.yaml is in use (hash {other_hash}, but {local_hash} on this machine)"
    assert expected in problems
    assert any(p.startswith("r1 rejected") and p.endswith(": other configuration") for p in problems)
    # Seen with r3's own file, r1 and r2 differ.
    changed = team.problems(configuration=other.configuration)
    assert any(p.startswith("r1, r2: a different team.yaml") for p in changed)
    # If no robot has the local team file, the local file is reported as the wrong one.
    team.stop("r3")
    partial_view = Observer(team.file.roster)
    partial_view.take([message for message in team.received if message.sender != "r3"])
    outsider = replace(team.file, substep=1.0)
    messages = [f.what for f in diagnosis(Heard(outsider, partial_view, {"r1", "r2"}, team.air.now, 5.0))]
    assert "team.yaml on this machine differs from the team file of r1, r2" in messages


def test_another_team_file_is_the_first_finding_and_no_sensor_or_link_is_blamed(lab):
    team = started(lab())
    team.stop("r3")
    team.start("r3", replace(team.file, configuration=replace(team.file.configuration, history=60.0)))
    team.run(8.0)
    assert team.problems()[0].startswith("r3: a different team.yaml")
    assert not [f for f in team.findings() if "has stopped" in f.what or "accepts no messages" in f.what]


@pytest.mark.parametrize("has_poses", [True, False])
def test_a_team_without_any_range_gets_a_warning_unless_it_has_poses(lab, has_poses, monkeypatch):
    monkeypatch.setattr(MemoryTransport, "is_watched", lambda _: True)
    team = lab()
    if not has_poses:
        team.file = replace(team.file, starts={})
    warnings = [f.what for f in started(team).findings() if f.level == Level.WARNING]
    assert warnings == ([] if has_poses else ["no measurement links r1, r2, r3 to any peer"])


def test_an_insecure_team_gets_a_note(lab: type) -> None:
    team = lab()
    team.file = replace(team.file, insecure=True)
    team.keys = dict.fromkeys(ROBOTS, UNSIGNED)
    team.observer = Observer(team.file.roster)
    started(team)
    assert team.problems() == []
    assert team.observer.robots["r1"].latest is not None
    assert any(f.level == Level.NOTE and "does not sign its messages" in f.what for f in team.findings())


def test_connection_attempts_are_described() -> None:
    assert probe_endpoint("udp/127.0.0.1:1").endswith("is not a TCP or TLS address")
    assert probe_endpoint("tcp/127.0.0.1:1") == "tcp/127.0.0.1:1: the machine answers, but no agent listens"


def test_a_peer_name_that_looks_like_markup_is_shown_literally() -> None:
    expected = {
        "s_ago": 0.1, "sent_bytes_per_s": 1.0, "loss": {},
        "peers": {"[/]": {"status": "isolated", "pose": None, "position_sigma_m": None, "heading_sigma_deg": None,
                          "age_s": None}},
    }  # fmt: skip
    robot = {
        "says": expected, "clock": {"ahead_s": None}, "same_team_file": True, "heard_s_ago": 0.1, "present": True,
        "rejected_here": {}, "lives_twice": [],
    }  # fmt: skip
    console = Console(record=True, width=100, file=io.StringIO())
    console.print(tables({"team": "lab", "robots": {"r1": robot}, "strangers": [], "nameless": 0}, None))
    assert "[/]" in console.export_text()
