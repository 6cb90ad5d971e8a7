"""Checks the installation: the compiled core, package versions, optional packages and system limits."""

import platform
from collections.abc import Callable, Iterator
from importlib.metadata import PackageNotFoundError, version
from importlib.util import find_spec

import numpy as np

import dgorl
from dgorl.errors import pip_install
from dgorl.findings import Finding, note, ok, problem

AREA = "install"
REQUIRED = ("numpy", "scipy", "PyYAML", "msgspec", "eclipse-zenoh", "cryptography", "tyro", "rich")
OPTIONAL = {"matplotlib": "pictures"}
"""The purpose of each optional package, by module name."""
RESEARCH = {
    "g2opy": "the solver g2o",
    "gtsam": "the solver gtsam and the baseline gtsam-fixed-lag",
    "pyarrow": "tables of `dgorl paper`",
    "distributed": "trials of `dgorl paper` on several machines",
}
"""The same for the packages that only compare methods."""
DESCRIPTORS = 256
"""The number of open files that is sufficient for an agent."""
TOLERANCE = 0.01
"""The largest accepted position error, in meters, in the small problem that tests the compiled core.

Even exact measurements leave millimeters, because the tracker's mean also covers that they may be blocked.
"""


def installation(*, with_optional: bool = True, with_research: bool = False) -> Iterator[Finding]:
    """Check the compiled core, the installed packages and the system limits. A live team needs no optional package."""
    yield _core()
    yield from _versions()
    packages = (OPTIONAL if with_optional else {}) | (RESEARCH if with_research else {})
    for module, use in packages.items():
        if find_spec(module) is None:
            yield note(AREA, f"{module} is not installed: {use} will not work", pip_install(module))
        else:
            yield ok(AREA, f"{module} is installed, for {use}")
    yield from _descriptors()


def _core(solve: Callable[[], float] | None = None) -> Finding:
    """Check the compiled core on two robots with known initial poses, one of which drives away from the other."""
    again = pip_install("--force-reinstall", "--no-deps", "--no-cache-dir", ".")
    advice = f"reinstall DGORL from its source folder: {again}"
    try:
        off = (solve or _solve)()
    except Exception as error:  # A broken compiled module can raise anything.
        return problem(AREA, f"the compiled core does not work: {type(error).__name__}: {error}", advice)
    if not off < TOLERANCE:
        return problem(
            AREA, f"the compiled core gives a wrong result: the error in a test problem is {off:.3g} m", advice
        )
    return ok(AREA, "the compiled core works: it solved a test problem with two robots")


def _solve() -> float:
    """Localize two robots from exact measurements, and return the position error in meters."""
    team = dgorl.Localizer("r1")
    exact = (1e-6, 0.0, 0.0, 1e-6, 0.0, 1e-6)
    for robot, x in (("r1", 0.0), ("r2", 3.0)):
        team.add(dgorl.RelativePose(dgorl.WORLD, robot, 0.0, x, 0.0, 0.0, exact, prior=True))
        team.add(dgorl.Odometry(robot, 0.0, 2.0, 0.5 if robot == "r2" else 0.0, 0.0))
    for stamp in (0.5, 1.0, 1.5, 2.0):
        team.add(dgorl.Range("r1", "r2", stamp, 3.0 + 0.5 * stamp, 0.1))
    pose = team.update(2.0)["r2"].pose
    return float("inf") if pose is None else float(np.hypot(pose[0] - 4.0, pose[1]))


def _versions() -> Iterator[Finding]:
    missing, there = [], []
    for name in REQUIRED:
        try:
            there.append(f"{name} {version(name)}")
        except PackageNotFoundError:
            missing.append(name)
    yield ok(AREA, f"dgorl {dgorl.__version__}, Python {platform.python_version()} on {platform.platform()}")
    yield ok(AREA, ", ".join(there))
    if missing:
        yield problem(AREA, f"not installed: {', '.join(missing)}", pip_install(*missing))
    try:
        installed = version("dgorl")
    except PackageNotFoundError:
        installed = dgorl.__version__
    if installed != dgorl.__version__:
        yield problem(
            AREA,
            f"two versions of dgorl: {installed} is installed, {dgorl.__version__} is running",
            "reinstall DGORL, and look for a second copy on PYTHONPATH",
        )


def _descriptors() -> Iterator[Finding]:
    try:
        import resource
    except ImportError:  # This module exists only on Unix.
        return
    soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != resource.RLIM_INFINITY and soft < DESCRIPTORS:
        yield problem(
            AREA,
            f"a process may open only {soft} files, but an agent may need {DESCRIPTORS}",
            ("raise the limit with `ulimit -n 1024`"),
        )
    else:
        yield ok(AREA, "limit on open files: " + ("any" if soft == resource.RLIM_INFINITY else str(soft)))
