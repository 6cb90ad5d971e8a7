"""Keeps the import paths of earlier releases working, for programs and for pickles."""

from __future__ import annotations

import sys
import warnings
from collections.abc import Mapping
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType
from typing import Any, cast

MOVED: Mapping[str, str | Mapping[str, str]] = {
    "dgorl.diagnostics.findings": "dgorl.findings",
    "dgorl.ellipse": "dgorl.geometry.ellipse",
    # The estimator's modules are private, but the events of a pickled Tick name those with enums.
    "dgorl.estimator.admission": {},
    "dgorl.estimator.admission.admit": "dgorl.estimator.tracking.initiation.proposals",
    "dgorl.estimator.calibration": "dgorl.estimator.optimization.calibration",
    "dgorl.estimator.evidence": {},
    "dgorl.estimator.evidence.tracked": "dgorl.estimator.pipeline.steps.judge_tracked",
    "dgorl.estimator.expansion.challenge": "dgorl.estimator.expansion.verification",
    "dgorl.estimator.life_cycle": "dgorl.estimator.integrity.life_cycle",
    "dgorl.estimator.world_frame": "dgorl.estimator.world.frame",
    "dgorl.evaluation.baselines": "dgorl.comparison.baselines",
    "dgorl.evaluation.bench": "dgorl.comparison.bench",
    "dgorl.evaluation.experiment": "dgorl.comparison.experiment",
    "dgorl.evaluation.solvers": "dgorl.comparison.solvers",
    "dgorl.extreme_priors": "dgorl.estimator.sensors.extreme_priors",
    "dgorl.journal": {},
    "dgorl.journal.recompute": {
        "recompute": "dgorl.protocol.journal.recompute.recompute",
        "names_by_epoch": "dgorl.protocol.journal.recompute.names_by_epoch",
    },
    "dgorl.live.ros2.remote": "dgorl.live.agent.remote",
    "dgorl.motion": "dgorl.sensing",
    "dgorl.plotting.experiment": "dgorl.comparison.figures",
    "dgorl.polar": "dgorl.geometry.polar",
    "dgorl.team": {},
    "dgorl.team.journal_data": {
        "recompute": "dgorl.protocol.journal.recompute.recompute",
        "held": "dgorl.protocol.journal.recompute.names_by_epoch",
        "ranges": "dgorl.protocol.journal.schema.data_column",
        "parse": "dgorl.protocol.journal.schema.read_data_column",
    },
    "dgorl.text": "dgorl.io.text",
    "dgorl.view": {},
    "dgorl.view.chain": {"chain": "dgorl.chain"},
    "dgorl.window": {},
    "dgorl.window.team_state": {"with_bend": "dgorl.estimator.optimization.graph.propagation.with_second_order"},
}
"""For each old module, its present name, or else the present name of everything that it held.

The modules of a package move with it. Only single names give a DeprecationWarning, because pickles name the modules.
"""


class MovedModules:
    """The finder and loader of the modules in ``MOVED``.

    It must be first in ``sys.meta_path``, or the modules of a moved package would be loaded twice.
    """

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        """Return how to load an old module, or None for any other name."""
        present = _find_present(name)
        if present is None or (isinstance(present, str) and find_spec(present) is None):
            return None
        return ModuleSpec(name, cast(Any, self), is_package=not present)  # Loader's base class imports slowly.

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create an empty module."""

    def exec_module(self, module: ModuleType) -> None:
        """Replace an old module by the present one, or let it forward its names."""
        present = _find_present(module.__name__) or {}
        if isinstance(present, str):
            sys.modules[module.__name__] = import_module(present)
        else:
            vars(module).update(__all__=list(present), __getattr__=partial(_forward, module.__name__, present))


def _find_present(name: str) -> str | Mapping[str, str] | None:
    package, _, last = name.rpartition(".")
    return f"{moved}.{last}" if isinstance(moved := MOVED.get(package), str) else MOVED.get(name)


def _forward(module: str, moved: Mapping[str, str], name: str) -> Any:
    if name not in moved:
        raise AttributeError(f"module {module!r} has no attribute {name!r}")
    warnings.warn(f"{module}.{name} is deprecated; use {moved[name]}", DeprecationWarning, stacklevel=2)
    current, _, attribute = moved[name].rpartition(".")
    return getattr(import_module(current), attribute)
