from pathlib import Path

import pytest


@pytest.fixture(autouse=True)
def own_state_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A node keeps its speed limits there, which must not reach another test."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
