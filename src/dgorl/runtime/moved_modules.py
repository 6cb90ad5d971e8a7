"""Lets the pickles of releases up to 0.12.0 find their classes in modules that have moved."""

import sys
from collections.abc import Mapping
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType
from typing import Any, cast

MOVED: Mapping[str, str] = {
    # The events of a pickled Tick name the estimator's modules with enums.
    "dgorl.estimator.admission.admit": "dgorl.estimator.tracking.initiation.proposals",
    "dgorl.estimator.calibration": "dgorl.estimator.optimization.calibration",
    "dgorl.estimator.evidence.tracked": "dgorl.estimator.pipeline.steps.judge_tracked",
    "dgorl.estimator.expansion.challenge": "dgorl.estimator.expansion.verification",
    "dgorl.estimator.integrity.life_cycle.sources": "dgorl.estimator.integrity.event_codes",
    "dgorl.estimator.life_cycle": "dgorl.estimator.integrity.life_cycle",
    "dgorl.estimator.life_cycle.sources": "dgorl.estimator.integrity.event_codes",
    "dgorl.estimator.world.frame": "dgorl.estimator.integrity.event_codes",
    "dgorl.estimator.world_frame": "dgorl.estimator.integrity.event_codes",
    "dgorl.motion": "dgorl.sensing",  # Estimates and logs hold sensor faults.
    "dgorl.text": "dgorl.io.text",  # Settings hold read-only mappings.
}
"""The present name of each old module. The modules of a package move with it."""

_REMOVED_PACKAGES = ("dgorl.estimator.admission", "dgorl.estimator.evidence")
"""Python imports the package of an old module first, so these load as empty packages."""


class MovedModules:
    """The finder and loader of the modules in ``MOVED``.

    It must be first in ``sys.meta_path``, or the modules of a moved package would be loaded twice.
    """

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        """Return how to load an old module, or None for any other name."""
        loader = cast(Any, self)  # Loader's base class imports slowly.
        if name in _REMOVED_PACKAGES:
            return ModuleSpec(name, loader, is_package=True)
        present = _find_present(name)
        return ModuleSpec(name, loader) if present and find_spec(present) else None

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create an empty module."""

    def exec_module(self, module: ModuleType) -> None:
        """Replace an old module by the present one."""
        if present := _find_present(module.__name__):
            sys.modules[module.__name__] = import_module(present)


def _find_present(name: str) -> str | None:
    package, _, last = name.rpartition(".")
    return f"{MOVED[package]}.{last}" if package in MOVED and name not in MOVED else MOVED.get(name)
