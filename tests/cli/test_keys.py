"""`dgorl keys` writes a key file, prints its public key for the team file, and never overwrites a key."""

import json
from pathlib import Path

import pytest
import yaml

from dgorl.live.team_file import TeamFile
from dgorl.protocol.bundles.keys import load_key
from tests.support.commandline import Dgorl, error_line


def test_printed_keys_form_a_valid_team_file(dgorl: Dgorl, tmp_path: Path) -> None:
    robots = {}
    for name in ("r1", "r2", "7"):
        done = dgorl("keys", "--robot", name, "--out", str(tmp_path / f"{name}.key"), "--json")
        assert done.returncode == 0
        result = json.loads(done.stdout)
        assert result["public"] == load_key(tmp_path / f"{name}.key").public
        robots |= yaml.safe_load(result["team_yaml"])
    (tmp_path / "team.yaml").write_text(yaml.safe_dump({"team": "t", "robots": robots}))
    roster = TeamFile.read(tmp_path / "team.yaml").roster
    assert roster.verify("r2", load_key(tmp_path / "r2.key").sign(b"x"), b"x")


def test_the_line_for_the_team_file_is_printed(dgorl: Dgorl, tmp_path: Path) -> None:
    path = tmp_path / "r1.key"
    first = dgorl("keys", "--robot", "r1", "--out", str(path))
    assert f"r1: {{key: {load_key(path).public}}}" in first.stdout
    assert "PRIVATE" not in first.stdout + first.stderr
    shown = dgorl("keys", "--robot", "r1", "--out", str(path), "--show")
    assert first.stdout == shown.stdout


def test_a_watchers_key_goes_into_its_own_section(dgorl: Dgorl, tmp_path: Path) -> None:
    done = dgorl("keys", "--watcher", "laptop", cwd=tmp_path)
    assert f"`watchers:` in team.yaml:\n  laptop: {{key: {load_key(tmp_path / 'laptop.key').public}}}" in done.stdout
    assert "either --robot NAME or --watcher NAME" in error_line(dgorl("keys", cwd=tmp_path))


@pytest.mark.long
@pytest.mark.parametrize("name", ["a/b", "", "../r1"])
def test_invalid_robot_names_are_refused(dgorl: Dgorl, tmp_path: Path, name: str) -> None:
    done = dgorl("keys", "--robot", name, "--out", str(tmp_path / "x.key"))
    assert "cannot be a robot's name" in error_line(done)
    assert not (tmp_path / "x.key").exists()


@pytest.mark.long
def test_a_gateway_gets_a_key_with_the_name_world(dgorl: Dgorl, tmp_path: Path) -> None:
    done = dgorl("keys", "--robot", "world", "--out", str(path := tmp_path / "world.key"))
    assert f"world: {{key: {load_key(path).public}}}" in done.stdout


@pytest.mark.long
def test_no_key_is_overwritten(dgorl: Dgorl, tmp_path: Path) -> None:
    path = tmp_path / "r1.key"
    dgorl("keys", "--robot", "r1", "--out", str(path))
    text = path.read_bytes()
    assert "exists" in error_line(dgorl("keys", "--robot", "r1", "--out", str(path)))
    assert path.read_bytes() == text
    assert str(path) in error_line(dgorl("keys", "--robot", "r1", "--out", str(path / "x.key")))
    assert "cannot be read" in error_line(dgorl("keys", "--robot", "r1", "--out", str(tmp_path / "no.key"), "--show"))


def test_show_refuses_the_key_of_another_robot(dgorl: Dgorl, tmp_path: Path) -> None:
    assert dgorl("keys", "--robot", "r1", cwd=tmp_path).returncode == 0
    line = error_line(dgorl("keys", "--robot", "r2", "--out", "r1.key", "--show", cwd=tmp_path))
    assert "r1.key: this is the key of r1, not of r2" in line
