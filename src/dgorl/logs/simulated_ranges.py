"""Marks a log whose motion is a recording, but whose ranges are simulated."""

from pathlib import Path

from dgorl.io.input_files import read_text

SIMULATED_RANGES = "The ranges in this log are simulated from its ground truth. Real radios will differ."
"""It is one of the log's notes. A log folder has it as a comment in its team.yaml, and an MCAP file as a flag."""


def is_marked(team_file: Path) -> bool:
    """Return whether the team.yaml of a log folder says that its ranges are simulated."""
    return team_file.is_file() and SIMULATED_RANGES in read_text(team_file)
