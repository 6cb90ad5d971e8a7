"""Keep a few cases of a sweep in ``make test``, and leave the others to a later tier."""

import pytest


def long(*cases: object) -> list[object]:
    """Leave cases of ``parametrize`` to ``make test-long``. A tuple holds the arguments of one case."""
    return _marked(cases, pytest.mark.long)


def slow(*cases: object) -> list[object]:
    """Leave cases of ``parametrize`` to ``make test-slow``. A tuple holds the arguments of one case."""
    return _marked(cases, pytest.mark.slow)


def _marked(cases: tuple[object, ...], mark: pytest.MarkDecorator) -> list[object]:
    return [pytest.param(*(case if isinstance(case, tuple) else (case,)), marks=mark) for case in cases]
