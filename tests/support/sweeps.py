"""Keep a few cases of a sweep in the regular tests, and leave the others to ``pytest -m slow``."""

from __future__ import annotations

import pytest


def slow(*cases: object) -> list[object]:
    """Mark cases of ``parametrize`` as slow. A tuple holds the arguments of one case."""
    return [pytest.param(*(case if isinstance(case, tuple) else (case,)), marks=pytest.mark.slow) for case in cases]
