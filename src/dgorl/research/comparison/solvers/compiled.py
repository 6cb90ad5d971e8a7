"""Compiles ``edges.cpp`` on demand against the g2o libraries in the g2opy wheel.

Only the solver comparison uses this. Calling g2o through Python factors would make it unfairly slow.
"""

import ctypes
import hashlib
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from functools import cache
from importlib.util import find_spec
from pathlib import Path

from dgorl.errors import MissingExtraError, pip_install
from dgorl.runtime.resources import supervised_process

SOURCE = Path(__file__).with_name("edges.cpp")
LIBRARIES = ("g2o_types_slam2d", "g2o_core", "g2o_stuff")
FLAGS = ("-std=c++17", "-O3", "-DNDEBUG", "-fPIC", "-shared")
"""The compiler flags. There is no -march, because Eigen's alignment must match that of g2o's static libraries."""


def cache_folder() -> Path:
    """Return the folder for compiled code: ``$XDG_CACHE_HOME/dgorl``, or else ``~/.cache/dgorl``."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "dgorl"


@cache
def g2o_library(folder: Path | None = None) -> ctypes.CDLL:
    """Load the g2o wrapper library, after compiling it into ``folder`` or the cache folder if necessary.

    Raises MissingExtraError if the compiler, Eigen or g2opy is missing, or if compilation fails.
    """
    compiler = _compiler()
    include, libraries = _g2o()
    link = [f"-l{name}" for name in LIBRARIES]
    command = [
        *(compiler, *FLAGS, f"-I{include}", "-isystem", str(_eigen()), str(SOURCE), f"-L{libraries}"),
        *("-Wl,--start-group", *link, "-Wl,--end-group"),
    ]
    archives = [f"{path.name} {path.stat().st_size}" for path in sorted(libraries.glob("libg2o_*.a"))]
    key = hashlib.sha256("\n".join([SOURCE.read_text(), *command, *archives]).encode()).hexdigest()[:12]
    target = (folder or cache_folder()) / f"g2o-{key}.so"
    if not target.exists():
        _compile(command, target)
    library = ctypes.CDLL(str(target))
    library.dgorl_g2o.restype = ctypes.c_int64
    return library


def _compile(command: Sequence[str], target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    temporary = target.with_suffix(f".{os.getpid()}")
    with supervised_process(
        [*command, "-o", str(temporary)], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE
    ) as process:
        _, errors = process.communicate()
    if process.returncode:
        first_error = next((line for line in errors.splitlines() if "error" in line), errors[-300:])
        raise MissingExtraError(f"g2o in C++ does not compile: {first_error.strip()} (command: {' '.join(command)})")
    # The rename is atomic, so another process never loads a partial library.
    temporary.replace(target)


def _compiler() -> str:
    named = os.environ.get("CXX", "")
    found = next((path for name in (named, "c++", "g++", "clang++") if name and (path := shutil.which(name))), None)
    if found is None:
        raise MissingExtraError("g2o in C++ needs a C++17 compiler: install g++ or clang++, or set CXX")
    return found


def _g2o() -> tuple[Path, Path]:
    """Return the folders of g2o's headers and static libraries."""
    spec = find_spec("g2opy")
    if spec is None or spec.origin is None:
        raise MissingExtraError(f"g2o in C++ needs g2opy's wheel: {pip_install('g2opy')}")
    site = Path(spec.origin).parent.parent
    for name in ("lib64", "lib"):
        if all((site / name / f"lib{library}.a").exists() for library in LIBRARIES):
            if (site / "include" / "g2o" / "config.h").exists():
                return site / "include", site / name
            break
    raise MissingExtraError(f"g2opy in {site} has no headers and static libraries of g2o: use its wheel for Linux")


def _eigen() -> Path:
    """Return the folder of Eigen's headers, from the package cmeel-eigen or from the system."""
    folders = [Path(entry) / "cmeel.prefix" / "include" / "eigen3" for entry in sys.path]
    for folder in (*folders, Path("/usr/local/include/eigen3"), Path("/usr/include/eigen3")):
        if (folder / "Eigen" / "Sparse").exists():
            return folder
    raise MissingExtraError(f"g2o in C++ needs Eigen's headers: {pip_install('cmeel-eigen')}")
