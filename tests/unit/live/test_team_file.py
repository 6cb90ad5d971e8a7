"""Reading, validating and hashing the team file of a live team."""

from pathlib import Path

import pytest
import yaml

from dgorl.errors import ConfigurationError
from dgorl.live.team_file import TeamFile
from dgorl.measurements import Start
from dgorl.protocol.bundles.keys import generate

KEYS = {name: generate().public for name in ("r1", "r2", "r3")}


def base(**changes: object) -> dict:
    return {"team": "barn", "robots": {name: {"key": key} for name, key in KEYS.items()}, **changes}


def read(folder: Path, data: object) -> TeamFile:
    path = folder / "team.yaml"
    path.write_text(data if isinstance(data, str) else yaml.safe_dump(data, sort_keys=False))
    return TeamFile.read(path)


def test_every_key_is_read(tmp_path: Path) -> None:
    team = read(tmp_path, base(
        window=20, history=90, seed=3, clock="estimated", substep=0.25, radio={"sigma_db": 3.0},
        antennas={"default": [0, 0, 0.3], "r1": [0.1, 0, 0.3]}, start={"r1": [1, 2, 0.5]}, start_stamp=12.0,
        transport={"addresses": {"r1": "tcp/10.0.0.1:7447"}},
    ))  # fmt: skip
    assert team.team == "barn"
    assert dict(team.robots) == KEYS
    assert (team.configuration.window, team.configuration.history, team.configuration.seed) == (20, 90, 3)
    assert (team.configuration.clock, team.substep, team.configuration.radio.sigma_db) == ("estimated", 0.25, 3.0)
    assert team.configuration.antennas["r1"] == (0.1, 0.0, 0.3)
    assert dict(team.starts) == {"r1": Start(12.0, (1.0, 2.0, 0.5))}
    assert dict(team.transport.addresses) == {"r1": "tcp/10.0.0.1:7447"}
    assert team.roster.robots == ("r1", "r2", "r3")
    assert not team.roster.insecure
    assert len(team.configuration_hash) == 8


def test_insecure_teams_need_no_keys(tmp_path: Path) -> None:
    team = read(tmp_path, {"team": "barn", "robots": ["r1", "r2"], "insecure": True})
    assert dict(team.robots) == {"r1": None, "r2": None}
    assert team.roster.insecure
    assert read(tmp_path, base(insecure=True)).roster.insecure


@pytest.mark.parametrize(
    ("changes", "where", "what"),
    [
        ({"tema": "x"}, "tema", "did you mean `team`"),
        ({"windw": 20}, "windw", "did you mean `window`"),
        ({"radio": {"sigma": 1}}, "sigma", "did you mean `sigma_db`"),
        ({"radio": {"sigma_db": "loud"}}, "sigma_db", "must be a number"),
        ({"window": 7}, "window", "multiple of 5 s"),
        ({"clock": "mine"}, "clock", "shared or estimated"),
        ({"distribution": "gbp", "clock": "estimated"}, "distribution", "must be gossip for live robots"),
        ({"team": 5}, "team", "must name the team"),
        ({"team": "a/b"}, "team", "must name the team"),
        ({"insecure": "yes please"}, "insecure", "true or false"),
        ({"substep": -1}, "substep", "0 to 10 seconds"),
        ({"robots": ["r1"]}, "robots", "dgorl keys"),
        ({"robots": {}}, "robots", "dgorl keys"),
        ({"robots": {"r1": None}}, "r1", "has no key"),
        ({"robots": {"r1": {"key": "abc"}}}, "r1", "32 bytes"),
        ({"robots": {"r1": {"kye": "abc"}}}, "r1", "key: BASE64"),
        ({"robots": {"r1": {"key": 5}}}, "r1", "text in base64"),
        ({"robots": {"world": {"key": KEYS["r1"]}}}, "world", "cannot be a robot's name"),
        ({"robots": {"a/b": {"key": KEYS["r1"]}}}, "a/b", "cannot be a robot's name"),
        ({"robots": {"r1": {"key": KEYS["r1"]}, "r2": {"key": KEYS["r1"]}}}, "r2", "its own"),
        ({"antennas": {"r4": [0, 0, 0]}}, "r4", "unknown robot `r4`"),
        ({"maneuvers": {"leader": "r9"}}, "r9", "unknown robot `r9`"),
        ({"beacons": {"b7": [1e300, 0]}}, "b7", "within ±1e+10"),
        ({"start": {"r1": [0, 0]}, "start_stamp": 0}, "r1", "[x, y, theta]"),
        ({"start": {"r1": [0, 0, 0]}}, "r1", "needs a `start_stamp`"),
        ({"start": {"r9": [0, 0, 0]}, "start_stamp": 0}, "r9", "unknown robot `r9`"),
        ({"start_stamp": 0}, "start_stamp", "needs `start`"),
        ({"transport": {"conect": []}}, "transport", "did you mean `connect`"),
        *(({"transport": nothing}, "transport", "must be a mapping") for nothing in (5, 0, False, "", [])),
        *(({"start": nothing}, "start", "must map robots") for nothing in (0, False, "", [])),
        ({"robots": {"r1": 0}}, "r1", "key: BASE64"),
        ({"beacons": {7: [0, 0]}}, "7", "write it in quotes"),
        ({"transport": {"implementation": 5}}, "transport", "`transport.implementation` must be text"),
    ],
)
def test_errors_name_the_line(tmp_path: Path, changes: dict, where: str, what: str) -> None:
    with pytest.raises(ConfigurationError) as caught:
        read(tmp_path, base(**changes))
    message = str(caught.value)
    path, number, *_ = message.split(":")
    assert path == str(tmp_path / "team.yaml")
    assert what in message
    assert where in (tmp_path / "team.yaml").read_text().splitlines()[int(number) - 1]


def test_large_teams_need_a_neighborhood(tmp_path: Path) -> None:
    names = [f"r{k}" for k in range(1000)]
    large = {"insecure": True, "robots": names}
    assert read(tmp_path, base(**large, neighbourhood=12)).roster.robots == tuple(sorted(names))
    for changes in ({}, {"neighbourhood": 65}):
        with pytest.raises(ConfigurationError, match="`neighbourhood` must be at most 64 in a team of 1000"):
            read(tmp_path, base(**large, **changes))
    with pytest.raises(ConfigurationError, match="at most 1024 robots"):
        read(tmp_path, base(insecure=True, robots=[f"r{k}" for k in range(1025)], neighbourhood=12))


def test_known_initial_poses_need_data_from_the_whole_team(tmp_path: Path) -> None:
    names = [f"r{k}" for k in range(30)]
    team = {"insecure": True, "robots": names, "start": {"r3": [0.0, 1.0, 0.0]}, "start_stamp": 5.0}
    with pytest.raises(ConfigurationError, match=r"`start` needs `neighbourhood: all`, as 30 robots are more than 12"):
        read(tmp_path, base(**team, neighbourhood=12))
    assert read(tmp_path, base(**team)).starts["r3"].stamp == 5.0


@pytest.mark.parametrize("text", ["", "[]", "team: [", "a: 1\na: 2\n", "robots: {r1: 1}\nteam: 2001-99-99", "\x00"])
def test_unreadable_files_are_refused(tmp_path: Path, text: str) -> None:
    with pytest.raises(ConfigurationError, match=r"team\.yaml"):
        read(tmp_path, text)
    with pytest.raises(ConfigurationError, match="cannot be read"):
        TeamFile.read(tmp_path / "none.yaml")


def test_the_documented_team_file_is_valid(tmp_path: Path) -> None:
    text = (Path(__file__).parents[3] / "docs" / "reference" / "agent.md").read_text()
    examples = [part.partition("```")[0] for part in text.split("```yaml\n")[1:] if part.startswith("team:")]
    assert examples
    for example in examples:
        assert read(tmp_path, example).roster.robots


def test_the_hash_covers_only_the_settings_that_all_robots_must_share(tmp_path: Path) -> None:
    same = [
        base(),
        base(robots={name: {"key": KEYS[name]} for name in ("r3", "r1", "r2")}),
        base(window=30.0, radio={"sigma_db": 2.0}),
        base(transport={"addresses": {"r1": "tcp/10.0.0.1:7447"}}),
    ]
    other = [
        base(team="shed"),
        base(robots={name: {"key": KEYS[name]} for name in ("r1", "r2")}),
        base(robots={name: {"key": generate().public} for name in KEYS}),
        base(window=25), base(seed=1), base(radio={"sigma_db": 2.5}), base(substep=0.5), base(clock="estimated"),
        base(insecure=True), base(start={"r1": [0, 0, 0]}, start_stamp=0), base(antennas={"r1": [0, 0, 1]}),
    ]  # fmt: skip
    assert len({read(tmp_path, data).configuration_hash for data in same}) == 1
    hashes = [read(tmp_path, data).configuration_hash for data in [base(), *other]]
    assert len(set(hashes)) == len(hashes)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_quoted_numbers_and_any_letter_case_give_the_same_team(tmp_path: Path, encoding: str) -> None:
    template = (
        "team: lab\nrobots: [r1]\ninsecure: {}\nsubstep: {}\nclock: {}\nodometry: {{r1: {}}}\n"
        "ranging: {{sigma: {}}}\n"
        "start: {{r1: [{}, 0, 0]}}\nstart_stamp: {}\n"
        "transport: {{mode: {}, multicast: {}, connect: [{}/127.0.0.1:1]}}\n"
    )
    path = tmp_path / "team.yaml"
    path.write_text(template.format("true", 0.1, "estimated", "skid_steer", 0.2, 1.5, 3, "client", "false", "tcp"))
    clean = TeamFile.read(path)
    values = "'True'", "'0.1'", "Estimated", "SKID_STEER", "'0.2'", "'1.5'", "'3'", "Client", "'FALSE'", "TCP"
    path.write_text(template.format(*values), encoding=encoding, newline="\r\n")
    untidy = TeamFile.read(path)
    assert (untidy.configuration_hash, untidy.transport) == (clean.configuration_hash, clean.transport)
    assert untidy.configuration.odometry == {"r1": "skid_steer"}


def test_an_odometry_type_for_an_unknown_robot_is_refused_with_its_line(tmp_path: Path) -> None:
    (tmp_path / "team.yaml").write_text("team: lab\ninsecure: true\nrobots: [r1]\nodometry:\n  r9: skid_steer\n")
    with pytest.raises(ConfigurationError, match=":5: `odometry` names an unknown robot `r9`"):
        TeamFile.read(tmp_path / "team.yaml")


@pytest.mark.parametrize("robots", ["[1, 2]", "{1: {}, 2: {}}"])
def test_a_number_names_a_robot_in_every_setting(tmp_path: Path, robots: str) -> None:
    (tmp_path / "team.yaml").write_text(
        f"team: lab\ninsecure: true\nrobots: {robots}\nreference: 2\nmaneuvers: {{leader: 1}}\n"
        "odometry: {'2': ackermann}\ncorrections: [{robot: 2, sensors: [gyro], invert: [turn]}]\n"
        "start: {1: [0, 0, 0], 2: [1, 0, 0]}\nstart_stamp: {1: 0, 2: 0}\n"
    )
    team = TeamFile.read(tmp_path / "team.yaml")
    settings = team.configuration
    assert (settings.reference, settings.maneuvers.leader, settings.corrections[0]["robot"]) == ("2", "1", "2")
    assert (list(settings.odometry), list(team.starts)) == (["2"], ["1", "2"])
