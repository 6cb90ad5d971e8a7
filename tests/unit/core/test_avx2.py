"""The solver gives the same results with and without AVX2. `make test-aarch64` compares ARM with this machine."""

import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pytest

from dgorl.se2 import Array

CPP = Path(__file__).parents[3] / "cpp"
SOURCES = [
    *(source for folder in ("elimination", "graph", "solver") for source in (CPP / "dgorl" / folder).glob("*.cpp")),
    CPP / "dgorl" / "links" / "stretches.cpp",
    CPP / "selftest" / "selftest.cpp",
]
EIGEN = next(iter(Path(np.__file__).parents[1].glob("cmeel.prefix/include/eigen3")), None)

pytestmark = pytest.mark.slow


@pytest.mark.skipif(not shutil.which("g++") or EIGEN is None, reason="needs g++ and cmeel-eigen")
def test_results_are_bit_identical_with_and_without_avx2(tmp_path: Path) -> None:
    wide = selftest(tmp_path / "wide")
    plain = selftest(tmp_path / "plain", "-DDGORL_PLAIN")
    assert len(wide) == 1 + 9 + 81
    assert wide.tobytes() == plain.tobytes()


def selftest(folder: Path, *more: str) -> Array:
    """Build and run the core's self-test, and return the cost, three poses and their joint covariance."""
    folder.mkdir()
    flags = ["-std=c++17", "-O3", "-ffp-contract=off", "-DEIGEN_DONT_PARALLELIZE", "-DEIGEN_DONT_VECTORIZE"]
    include = ["-I", str(CPP), "-isystem", str(EIGEN)]

    def compiled(source: Path) -> str:
        target = folder / f"{source.parent.name}-{source.stem}.o"
        subprocess.run(["g++", *flags, *more, *include, "-c", str(source), "-o", str(target)], check=True, timeout=600)
        return str(target)

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        objects = list(pool.map(compiled, SOURCES))
    program = str(folder / "selftest")
    subprocess.run(["g++", "-static", *objects, "-o", program], check=True, timeout=600)
    output = subprocess.run([program], check=True, capture_output=True, text=True, timeout=600).stdout.split()
    assert output[0] == "converged"
    return np.array(output[1:], dtype=float)
