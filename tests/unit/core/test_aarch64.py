"""The core gives the same results on aarch64 (Raspberry Pi) and without AVX2.

The aarch64 test needs a cross-compiler and an emulator: `apt install g++-aarch64-linux-gnu qemu-user`.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pytest

from dgorl.se2 import Array

CPP = Path(__file__).parents[3] / "cpp"
CROSS, EMULATOR = "aarch64-linux-gnu-g++", "qemu-aarch64"
EIGEN = next(iter(Path(np.__file__).parents[1].glob("cmeel.prefix/include/eigen3")), None)

pytestmark = pytest.mark.slow


@pytest.mark.skipif(not (shutil.which(CROSS) and shutil.which(EMULATOR)), reason=f"needs {CROSS} and {EMULATOR}")
@pytest.mark.skipif(not shutil.which("g++") or EIGEN is None, reason="needs g++ and cmeel-eigen")
def test_results_on_aarch64_match_the_host(tmp_path: Path) -> None:
    host = selftest("g++", [], tmp_path / "here")
    pi = selftest(CROSS, [EMULATOR], tmp_path / "pi")
    np.testing.assert_allclose(pi, host, rtol=1e-9, atol=1e-12)
    assert len(host) == 1 + 9 + 81


@pytest.mark.skipif(not shutil.which("g++") or EIGEN is None, reason="needs g++ and cmeel-eigen")
def test_results_are_bit_identical_with_and_without_avx2(tmp_path: Path) -> None:
    wide, plain = (
        selftest("g++", [], tmp_path / "wide", "-O3"),
        selftest("g++", [], tmp_path / "plain", "-O3", "-DDGORL_PLAIN"),
    )
    assert wide.tobytes() == plain.tobytes()


def selftest(compiler: str, run: list[str], folder: Path, *more: str) -> Array:
    """Build and run the core's self-test, and return the cost, three poses and their joint covariance."""
    folder.mkdir()
    flags = ["-std=c++17", "-O1", "-ffp-contract=off", "-DEIGEN_DONT_PARALLELIZE", "-DEIGEN_DONT_VECTORIZE"]
    include = ["-I", str(CPP), "-isystem", str(EIGEN)]

    def compiled(source: Path) -> str:
        target = folder / f"{source.parent.name}-{source.stem}.o"
        subprocess.run(
            [compiler, *flags, *more, *include, "-c", str(source), "-o", str(target)], check=True, timeout=600
        )
        return str(target)

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        objects = list(pool.map(compiled, [*(CPP / "dgorl").rglob("*.cpp"), CPP / "selftest" / "selftest.cpp"]))
    program = str(folder / "selftest")
    subprocess.run([compiler, "-static", *objects, "-o", program], check=True, timeout=600)
    output = subprocess.run([*run, program], check=True, capture_output=True, text=True, timeout=600).stdout.split()
    assert output[0] == "converged"
    return np.array(output[1:], dtype=float)
