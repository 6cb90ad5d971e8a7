"""The architecture: import direction, import cycles, and what an agent loads."""

import ast
import pickle
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from graphlib import TopologicalSorter
from pathlib import Path

import pytest

from dgorl import Scenario, simulate

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "src" / "dgorl"

LAYERS = """
    estimator permit localizer live.clocks protocol logs recording simulation replay
    live.transport live.gossip live live.telemetry live.agent live.client live.hub live.ros2
    tools.smoothing tools.evaluation tools.calibration tools.fleet tools.diagnostics tools.plotting
    research cli __main__
""".split()  # noqa: SIM905
LAYERS.insert(0, "")
"""Each layer imports only itself and earlier layers. The first holds everything that is not named."""

ESTIMATOR = """
    times sensors store events recovery optimization formation expansion tracking integrity world pipeline output
    maneuvers updates
""".split()  # noqa: SIM905
"""The same order among the packages and modules of the estimator."""

NOT_IN_AN_AGENT = tuple(
    f"dgorl.{name}"
    for name in ("estimator.optimization.distributed", "logs", "simulation", "replay", "live.ros2", "tools", "research")
)


def layer(module: str) -> int:
    """Return the position in LAYERS of a module, which is named without ``dgorl.``."""
    names = [name for name in LAYERS if module == name or module.startswith(f"{name}.")]
    return LAYERS.index(max(names, key=len, default=""))


@cache
def imported(path: Path) -> tuple[str, ...]:
    """Return the DGORL modules that a file imports anywhere in its code, without the ``dgorl.`` prefix."""
    return tuple(_find_imports(path))


def _find_imports(path: Path) -> Iterator[str]:
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            names = [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom) and node.module:
            assert not node.level, f"{path}: use an absolute import"
            names = [f"{node.module}.{alias.name}" for alias in node.names]
        else:
            continue
        for name in names:
            first, _, rest = name.partition(".")
            if first == "dgorl" and rest and rest not in ("_core", "__version__"):
                yield rest


def modules() -> dict[str, Path]:
    paths = sorted(path for path in PACKAGE.rglob("*.py") if path.name != "__init__.py")
    return {".".join(path.relative_to(PACKAGE).with_suffix("").parts): path for path in paths}


def test_layers_import_only_earlier_layers() -> None:
    upward = [f"{a} imports {b}" for a, path in modules().items() for b in imported(path) if layer(b) > layer(a)]
    assert not upward


def test_the_parts_of_the_estimator_import_only_earlier_parts() -> None:
    def position(module: str) -> int:
        package, _, rest = module.partition(".")
        return ESTIMATOR.index(rest.partition(".")[0]) if package == "estimator" else -1

    own = {name: path for name, path in modules().items() if name.startswith("estimator.")}
    upward = [f"{a} imports {b}" for a, path in own.items() for b in imported(path) if position(b) > position(a)]
    assert not upward


def test_modules_have_no_import_cycles() -> None:
    """Imports inside functions and imports for type checking count too. A CycleError names the cycle."""
    paths = modules()
    graph = {
        module: {name if name in paths else name.rpartition(".")[0] for name in imported(path)} & paths.keys()
        for module, path in paths.items()
    }
    order = list(TopologicalSorter(graph).static_order())
    assert order.index("estimator.pipeline.algorithm_3") < order.index("localizer")


@pytest.mark.long
def test_an_agent_loads_nothing_that_only_other_commands_need() -> None:
    program = (
        "import sys; import dgorl.cli.main, dgorl.cli.commands.agent, dgorl.live.agent.process;"
        "print(*(name for name in sys.modules if name.startswith('dgorl.')))"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert not [name for name in done.stdout.split() if name.startswith(NOT_IN_AN_AGENT)]


@pytest.mark.long
@pytest.mark.parametrize("command", ["agent", "ros2"])
def test_the_commands_of_a_robot_load_no_tools_and_no_research(command: str) -> None:
    program = f"import sys; import dgorl.cli.main, dgorl.cli.commands.{command}; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert not [name for name in done.stdout.split() if name.startswith(("dgorl.tools", "dgorl.research"))]


@pytest.mark.long
def test_localization_loads_no_large_numpy_submodules(tmp_path: Path) -> None:
    """The first call of `unique`, `median` or `default_rng` loads numpy.ma or numpy.random, 8 MB together."""
    log = simulate(Scenario(robots=3, area=10.0, steps=90, sensors=("range", "rssi")))
    (tmp_path / "log").write_bytes(pickle.dumps(list(log.measurements)))
    program = (
        "import sys, numpy; before = set(sys.modules); import pickle, dgorl.live.agent.process;"
        "robot = dgorl.Localizer('r1'); [robot.add(m) for m in pickle.load(open('log', 'rb'))];"
        "assert robot.update(44.0)['r2'].pose is not None; print(*set(sys.modules) - before)"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True, cwd=tmp_path)
    assert not {"numpy.ma", "numpy.random"} & set(done.stdout.split())
