"""A setting in the wrong place gets a hint that names its section."""

import pytest

from dgorl import Configuration, DgorlError
from dgorl.live.team_file import TeamFile
from dgorl.logs.team_yaml import read_team


@pytest.mark.parametrize("read", [Configuration.load, TeamFile.read, read_team])
@pytest.mark.parametrize(
    ("key", "sections"),
    [("stays_when_off", "`motion`"), ("sigma", "`ranging` or `bearings`"), ("ranging.sigma", "`ranging`")],
)
def test_a_key_at_the_top_level_is_sent_to_its_sections(tmp_path, read, key, sections):
    (tmp_path / "team.yaml").write_text(f"{key}: 1")
    with pytest.raises(DgorlError, match=f"belongs under {sections}$"):
        read(tmp_path / "team.yaml")


def test_a_key_in_another_section_is_sent_to_its_own():
    with pytest.raises(DgorlError, match="belongs under `motion`"):
        Configuration(ranging={"stays_when_off": True})
