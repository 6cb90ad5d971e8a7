"""All YAML files of the user are read alike, and each error has its file and line."""

from pathlib import Path

import pytest

from dgorl.configuration import load
from dgorl.errors import ConfigurationError, LogError
from dgorl.io.size_limits import YAML_BYTES
from dgorl.io.yaml_files import YamlFile
from dgorl.live.team_file import TeamFile


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "file.yaml"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-32", "cp1252"])
def test_settings_and_team_files_may_have_any_common_encoding(path: Path, encoding: str) -> None:
    path.write_bytes("period: 0.5  # für Halle 2\r\n".encode(encoding))
    assert load(path) == {"period": 0.5}
    path.write_bytes("team: Küche\r\ninsecure: true\r\nrobots: [r1, r2]\r\n".encode(encoding))
    assert TeamFile.read(path).team == "Küche"


def test_a_repeated_key_is_refused_in_a_team_file_but_not_in_settings(path: Path) -> None:
    path.write_text("period: 0.5\nperiod: 0.2\n")
    assert load(path) == {"period": 0.2}
    with pytest.raises(ConfigurationError, match=r"file.yaml:2: `period` appears twice \(first in line 1\); remove"):
        TeamFile.read(path)


def test_a_missing_key_is_reported_at_its_nearest_parent(path: Path) -> None:
    path.write_text("version: 1\nrobots:\n  r1: {}\n")
    assert YamlFile(path).error("robots.r1.odometry", "is missing").line == 3


def test_only_a_lenient_file_keeps_names_as_text(path: Path) -> None:
    path.write_text("robots: [01, no]\nstart: {01: 1}\n")
    assert YamlFile(path, is_lenient=True).data == {"robots": ["01", "no"], "start": {"01": 1}}
    assert YamlFile(path).data == {"robots": [1, False], "start": {1: 1}}


def test_an_oversized_file_is_refused(path: Path) -> None:
    path.write_text("#" * (YAML_BYTES.maximum + 1))
    with pytest.raises(LogError, match="larger than the limit"):
        YamlFile(path)
