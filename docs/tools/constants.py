"""Generate the method's appendix of constants from the estimator's tuning values and statistics."""

import inspect
import re
from collections.abc import Iterator, Mapping
from dataclasses import fields, is_dataclass
from importlib import import_module
from pathlib import Path
from typing import Any

import dgorl.estimator
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.runtime.field_docs import field_docstrings

ESTIMATOR = Path(dgorl.estimator.__file__).parent
INTRODUCTION = """\
# Constants

These values are the same for every team, and no setting changes them. A unit is part of the name. A description
concerns the last value of its row, and often those above it. Constants that only one file uses stand at the top of
that file.

A statistic is a standard deviation unless its name says otherwise. A scale is a natural logarithm, and a cost is in
nats. A *measured* value compares recordings with their ground truth, a *fitted* one is adjusted to the tracker's
results, and a *chosen* one rests on judgment.
"""


def find_tunings() -> Iterator[tuple[str, Any]]:
    """Yield the name of each package that has tuning values, with these values."""
    for path in sorted(ESTIMATOR.rglob("tuning.py"), key=lambda each: each.parent):
        package = ".".join(path.parent.relative_to(ESTIMATOR).parts)
        module = import_module(f"dgorl.estimator.{package}.tuning")
        own = (value for value in vars(module).values() if type(value).__module__ == module.__name__)
        yield from ((package, value) for value in own)


def value_rows(values: Any) -> Iterator[str]:
    """Yield a table of the numbers of a dataclass. Fields without a docstring share the row of the next one."""
    descriptions = field_docstrings(type(values))
    source = inspect.getsource(type(values))
    group = []
    yield from ("| Value | Meaning |", "|---|---|")
    for field in fields(values):
        value = getattr(values, field.name)
        if is_dataclass(value) or isinstance(value, Mapping):
            continue
        origin = re.search(rf"^ +{field.name}:.* # (measured|fitted|chosen)$", source, re.MULTILINE)
        number = f"{value:.4g}" if isinstance(value, float) else value
        group.append(f"`{field.name}` = {number}" + (f" ({origin[1]})" if origin else ""))
        if field.name in descriptions:
            meaning = " ".join(descriptions[field.name].replace("``", "`").replace("*", r"\*").split())
            yield f"| {'<br>'.join(group)} | {meaning} |"
            group = []
    if group:
        yield f"| {'<br>'.join(group)} | |"


def odometry_rows() -> Iterator[str]:
    """Yield a table with one column for each odometry model."""
    models = vars(STATISTICS.odometry_models)
    yield f"| Value | {' | '.join(models)} |"
    yield "|---" * (len(models) + 1) + "|"
    for field in fields(STATISTICS.odometry_models.encoders):
        yield f"| `{field.name}` | {' | '.join(f'{getattr(model, field.name):g}' for model in models.values())} |"


def constants_page() -> str:
    """Return the appendix."""
    lines = [INTRODUCTION, "## sensors: odometry models", "", *odometry_rows()]
    statistics = {
        "sensors: priors": STATISTICS.sensors,
        "sensors: obstacles": STATISTICS.obstacles,
        "sensors: the filter": STATISTICS.filter,
        "sensors: other statistics": STATISTICS,
    }
    for title, values in (*statistics.items(), *find_tunings()):
        lines += ["", f"## {title}", "", *value_rows(values)]
    return "\n".join(lines) + "\n"
