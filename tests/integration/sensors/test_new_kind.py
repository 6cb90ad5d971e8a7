"""The steps in ARCHITECTURE.md for adding a measurement kind work when applied to a copy of the package."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import dgorl
from dgorl import _core

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[3]

CLASS = '''@dataclass(frozen=True, slots=True)
class Feet:
    """Distance between the antennas of ``robot``, which measured it, and ``peer`` [ft]."""

    robot: str
    peer: str
    stamp: float
    feet: float
    sigma: float | None = None

    def __post_init__(self) -> None:
        _check_pair(self.robot, self.peer)
        _check_finite(stamp=self.stamp, feet=self.feet)


'''

SETTINGS = '''@dataclass(frozen=True)
class FeetRanging:
    """Ranges in feet."""

    sigma: float = 0.5
    """σ where a measurement has none [ft]"""
    kernel: Kernel = "cauchy"
    """robust kernel"""
    width: float = 2.0
    """kernel width [σ]"""
    thinning: float = 0.0
    """one range per pair and this many seconds; 0 takes all"""


'''

CALIBRATION = """def _feet(m: Feet, configuration: Configuration) -> tuple[float, float]:
    return m.feet, m.sigma or configuration.feet.sigma


"""

MODEL = """        "feet": Distance(
            expected=lambda distance, _: distance / 0.3048,
            slope=lambda distance, _: np.full_like(distance, 1 / 0.3048),
            inverse=lambda value, _: value * 0.3048,
            factor="range",
            unit=0.3048,
        ),
"""

CHANGES = {
    "measurements.py": [
        ("Scalar = Rssi | Range | Bearing", "Scalar = Rssi | Range | Bearing | Feet"),
        (
            "@dataclass(frozen=True, slots=True)\nclass RelativePose",
            f"{CLASS}@dataclass(frozen=True, slots=True)\nclass RelativePose",
        ),
    ],
    "configuration.py": [
        ("@dataclass(frozen=True)\nclass StatusLimits", f"{SETTINGS}@dataclass(frozen=True)\nclass StatusLimits"),
        (
            "    status: StatusLimits",
            "    feet: FeetRanging = field(default_factory=FeetRanging)\n    status: StatusLimits",
        ),
    ],
    "sensing/kinds.py": [
        ("    Displacement,\n", "    Displacement,\n    Feet,\n"),
        ("KINDS = (\n", f"{CALIBRATION}KINDS = (\n"),
        (
            '"bearings", _bearing),\n',
            '"bearings", _bearing),\n    Kind("feet", Feet, "feet", "feet", _feet, directed=False),\n',
        ),
    ],
    "estimator/optimization/residuals.py": [('        "bearing": None,\n', f'        "bearing": None,\n{MODEL}')],
    "__init__.py": [
        ("        Displacement,\n", "        Displacement,\n        Feet,\n"),
        ('    "Estimate",\n', '    "Estimate",\n    "Feet",\n'),
    ],
}
"""For each file of the package, the (old, new) text replacements that add ranges in feet."""


def patched_package(folder: Path) -> Path:
    """Return a copy of the package that supports ranges in feet."""
    package = folder / "dgorl"
    # The bytecode saves compiling the unchanged modules. Other processes may be writing temporary files beside it.
    shutil.copytree(Path(dgorl.__file__).parent, package, ignore=shutil.ignore_patterns("*.pyc.*"))
    shutil.copy(_core.__file__, package)  # An editable install keeps the compiled core elsewhere.
    for name, changes in CHANGES.items():
        text = (package / name).read_text(encoding="utf-8")
        for before, after in changes:
            assert text.count(before) == 1, f"{name}: {before!r}"
            text = text.replace(before, after)
        (package / name).write_text(text, encoding="utf-8")
    return package


def test_the_documented_steps_add_a_working_sensor(tmp_path: Path) -> None:
    guide = (ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8")
    assert [name for name in CHANGES if f"`{name}`" not in guide] == []
    patched_package(tmp_path)
    # Without -S, an editable installation would shadow the modified copy.
    path = os.pathsep.join([str(tmp_path), str(ROOT), *filter(None, sys.path)])
    command = [sys.executable, "-S", str(ROOT / "tests/support/feet.py"), str(tmp_path)]
    done = subprocess.run(command, env={**os.environ, "PYTHONPATH": path}, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
