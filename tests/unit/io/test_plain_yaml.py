"""Every YAML reader refuses anchors and aliases, and reports any error with its file and line."""

from collections.abc import Callable
from pathlib import Path

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from dgorl.configuration import load
from dgorl.errors import DgorlError
from dgorl.io.yaml_files import PlainYamlError, plain_yaml, yaml_text
from dgorl.live.team_file import TeamFile
from dgorl.logs.team_yaml import read_team

READERS = (load, read_team, TeamFile.read)


@pytest.mark.long
@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize(
    ("text", "line", "message"),
    [
        ("robots: [r1]\nradio: &mine {sigma_db: 2.0}\n", 2, "an anchor (`&`) is not supported"),
        ("robots: [r1]\n\nradio: *mine\n", 3, "an alias (`*`) is not supported"),
        ("robots: [r1]\nradio: {<<: *mine}\n", 2, "an alias"),
        ("robots: [r1]\nwindow: " + "9" * 5000 + "\n", 2, "limit"),
        ("robots: [r1]\nwindow: 2026-02-31\n", 2, "day 31 must be in range"),
        ("robots: [r1]\nwindow: \x1b[31m\n", 2, "U+001B"),
        ("robots:\n  " + "[" * 20_000 + "\n", 2, "nested too deeply"),
    ],
)
def test_errors_name_file_and_line(
    tmp_path: Path, reader: Callable[[Path], object], text: str, line: int, message: str
) -> None:
    path = tmp_path / "any.yaml"
    path.write_text(text)
    with pytest.raises(DgorlError) as caught:
        reader(path)
    assert str(caught.value).startswith(f"{path}:{line}: not YAML")
    assert message in str(caught.value)


def test_repeated_values_survive_a_round_trip() -> None:
    pose = [1.0, 2.5, 0.0]
    value = {"start": {"r1": pose, "r2": pose}, "again": {"r1": pose}}
    assert plain_yaml(yaml_text(value))[0] == value


@given(st.text(alphabet="ab1:-[]{}&*!?|>'\"#,\n \t.\\<~\x00\x85", max_size=40))
def test_any_text_is_read_as_pyyaml_does_or_refused(text: str) -> None:
    line = 1
    try:
        value, _ = plain_yaml(text)
    except PlainYamlError as error:
        line = error.line
    else:
        assert value == yaml.safe_load(text)
    assert 1 <= line <= text.count("\n") + text.count("\x85") + 1


def test_a_surrogate_pair_is_one_character_and_half_of_it_is_refused() -> None:
    assert plain_yaml('"\\ud842\\udfb7": 田')[0] == {"\U00020bb7": "田"}
    with pytest.raises(PlainYamlError, match="half of a character") as refusal:
        plain_yaml('a: 1\nb: "\\ud842"')
    assert refusal.value.line == 2
