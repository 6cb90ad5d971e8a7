"""A file option works the same with a pipe, although a command reads it several times."""

import json
import os
from contextlib import contextmanager
from pathlib import Path

from dgorl.cli.main import main
from dgorl.io.input_files import open_input, remembering_pipes
from dgorl.live.team_file import TeamFile
from dgorl.logs.text import text_of


@contextmanager
def pipe_with(text):
    reader, writer = os.pipe()
    os.write(writer, text.encode())
    os.close(writer)
    try:
        yield Path(f"/dev/fd/{reader}")
    finally:
        os.close(reader)


def test_run_uses_settings_and_ground_truth_from_pipes(tmp_path):
    log, out = tmp_path / "log", tmp_path / "out"
    assert main(["simulate", "--robots", "2", "--steps", "5", "-o", str(log)]) == 0
    with pipe_with("seed: 17") as config, pipe_with((log / "groundtruth.csv").read_text()) as truth:
        assert main(["run", str(log), f"--out={out}", f"--config={config}", f"--truth={truth}", "--no-report"]) == 0
    assert json.loads((out / "summary.json").read_text())["configuration"]["seed"] == 17


def test_text_and_team_files_can_be_read_from_a_pipe_repeatedly():
    text = "team: lab\nrobots: [r1, r2]\ninsecure: true\n"
    with remembering_pipes(), pipe_with(text) as path:
        assert text_of(path) == text_of(path) == text
        assert list(TeamFile.read(path).robots) == ["r1", "r2"]


def test_a_regular_file_is_read_again(tmp_path):
    with remembering_pipes():
        for content in (b"old", b"new"):
            (tmp_path / "file").write_bytes(content)
            with open_input(tmp_path / "file") as file:
                assert file.read() == content
