"""Correct programs that use the package pass mypy --strict and pyright, and incorrect ones fail."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

import dgorl

ROOT = Path(__file__).parents[3]
SOURCE = Path(dgorl.__file__).parents[1]

PROGRAM = """
from dgorl import Configuration, Estimate, Localizer, Odometry, PeerEstimate, Range, Status, localize
import dgorl

config: Configuration = Configuration.load("lab.yaml")
localizer = Localizer("r1", config, robots=["r1", "r2"])
localizer.add(Odometry("r1", start=0.0, end=0.1, v=0.5, omega=0.1))
localizer.add(Range("r1", "r2", stamp=0.1, range=4.2))
estimate: Estimate = localizer.update(now=0.5)
peer: PeerEstimate = estimate["r2"]
if peer.pose is not None and peer.status is Status.TRACKED:
    x: float = float(peer.pose[0])
fields: dict[str, object] = estimate.to_dict()
for tick in localize(dgorl.open("log"), {"window": 20}):
    dgorl.draw(tick.estimates["r1"]).save("map.png")
"""
WRONG = 'from dgorl import Localizer\nLocalizer("r1").add("r2")\n'


@pytest.fixture
def programs(tmp_path: Path) -> Path:
    (tmp_path / "right.py").write_text(PROGRAM, encoding="utf-8")
    (tmp_path / "wrong.py").write_text(WRONG, encoding="utf-8")
    (tmp_path / "loop.py").write_text((ROOT / "examples" / "live_loop.py").read_text("utf-8"), encoding="utf-8")
    return tmp_path


@pytest.mark.slow
def test_mypy_accepts_correct_programs_and_rejects_a_wrong_one(programs: Path) -> None:
    pytest.importorskip("mypy")
    command = [sys.executable, "-m", "mypy", "--strict", "--follow-imports=silent", "right.py", "wrong.py", "loop.py"]
    env = {**os.environ, "MYPYPATH": str(SOURCE)} if SOURCE.name == "src" else None
    done = subprocess.run(command, cwd=programs, env=env, capture_output=True, text=True, timeout=600, check=False)
    errors = [line for line in done.stdout.splitlines() if ": error:" in line]
    assert len(errors) == 1, done.stdout
    assert errors[0].startswith('wrong.py:2: error: Argument 1 to "add" of "Localizer" has incompatible type "str"')


@pytest.mark.slow
def test_pyright_accepts_correct_programs_and_rejects_a_wrong_one(programs: Path) -> None:
    pytest.importorskip("basedpyright")
    settings = {"typeCheckingMode": "strict", "extraPaths": [str(SOURCE)], "reportMissingModuleSource": "none"}
    (programs / "pyrightconfig.json").write_text(json.dumps(settings), encoding="utf-8")
    command = [sys.executable, "-m", "basedpyright", "--outputjson", "--pythonpath", sys.executable]
    done = subprocess.run(command, cwd=programs, capture_output=True, text=True, timeout=600, check=False)
    errors = json.loads(done.stdout)["generalDiagnostics"]
    assert {Path(error["file"]).name for error in errors} == {"wrong.py"}, errors
    assert all("reportArgumentType" in error["rule"] for error in errors), errors
