"""Write the tables that follow from the code into the pages, so that they can be read in the repository too."""

import re
import runpy
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path

from dgorl.body import Body
from dgorl.configuration import Correction
from dgorl.drive_permit import Permit
from dgorl.estimate import TeamFrameStatus, WorldVerdict
from dgorl.estimator.integrity.event_codes import Scope
from dgorl.estimator.integrity.verdicts import TABLE
from dgorl.estimator.output.world_verdict import WITHHOLDINGS
from dgorl.findings import Code
from dgorl.guard.groups.group import Group
from dgorl.io import size_limits
from dgorl.live.ros2.map_outputs import TransformSource
from dgorl.logs import columns, layouts
from dgorl.logs.bags.mapping import FixSource, ImuSource, MeasurementRule, PoseSource
from dgorl.simulation.loop_world import World
from dgorl.tools.plotting.page.event_words import NUMBERS, WORDINGS
from dgorl.tools.smoothing.survey.result import Anchor

DOCS = Path(__file__).parents[1]
PAGES = (*DOCS.glob("reference/*.md"), *DOCS.glob("method/*.md"), DOCS / "guide" / "recover.md")
DOCSTRINGS = runpy.run_path(str(DOCS / "tools" / "docstring_tables.py"))
STORED_ONLY = ("unknown_aisle", "short_path")
"""The codes of events that the estimator does not write."""
MARKED = re.compile(r"(<!-- begin table: (\w+) -->\n).*?(<!-- end table -->)", re.DOTALL)
EXPLAINED_COLUMNS = re.compile(r"sigma|theta|d?y|q[yzw]|c[xyt]{2}|\w+_covariance\w+")
"""The columns whose other names the manual gives as a rule."""
GIVEN_UP = {
    Scope.SOURCE: "The trust in its fixes",
    Scope.ROBOT: "Its pose",
    Scope.COMPONENT: "The world poses of its component",
    Scope.TRACKED: "All tracked world poses",
    Scope.EVERYBODY: "All world poses",
}


def as_code(words: Iterable[str]) -> str:
    """Return a list of code spans."""
    return ", ".join(f"`{word}`" for word in words)


def column_rows() -> Iterator[tuple[str, str]]:
    """Yield the other names of the columns of a log's tables."""
    yield "Column", "Other names"
    places = {layouts.TRANSMITTER: " in `rssi.csv`", layouts.RECEIVER: " in `rssi.csv`"}
    for column in dict.fromkeys(find_columns(tuple(vars(layouts).values()))):
        # The `theta` of GNSS has fewer names.
        is_explained = EXPLAINED_COLUMNS.fullmatch(column.name) and column is not layouts.THETA
        if column.aliases and not is_explained:
            yield f"`{column.name}`{places.get(column, '')}", as_code(column.aliases.split())


def find_columns(value: object) -> Iterator[columns.Column]:
    """Yield the columns in nested tuples and layouts."""
    if isinstance(value, columns.Column):
        yield value
    elif isinstance(value, columns.Layout):
        yield from value.columns
    elif isinstance(value, tuple):
        for item in value:
            yield from find_columns(item)


def limit_rows() -> Iterator[tuple[str, str]]:
    """Yield the limits on the size of the input."""
    yield "Quantity", "Limit"
    for limit in vars(size_limits).values():
        if isinstance(limit, size_limits.Limit):
            yield limit.quantity[0].upper() + limit.quantity[1:], f"{limit.maximum:,}"


def verdict_rows() -> Iterator[tuple[str, ...]]:
    """Yield the table of verdicts."""
    yield "Finding", "`status`", "`team_frame_status`", "What is given up"
    for row in TABLE:
        statuses = (row.status, WITHHOLDINGS[row.status].team_frame_status) if row.status else (None, None)
        patience = "after `fix_patience`" if row.is_patient else "at once"
        given_up = f"{GIVEN_UP[row.scope]}, {patience}" if row.scope else "Nothing"
        yield row.text, *(f"`{each}`" if each else "–" for each in statuses), given_up


def event_rows() -> Iterator[tuple[str, ...]]:
    """Yield the kinds of events with their causes and results, in the words of the report."""
    yield "Column", "Code", "Meaning"
    for kind, wording in WORDINGS.items():
        sentence = wording.sentence.format(each="The robot", cause="*cause*", result="*result*")
        yield "**`kind`**", f"**`{kind}`**", sentence
        first = next(other for other, each in WORDINGS.items() if each.causes == wording.causes)
        if first != kind:
            yield "`cause`", "", f"The causes are those of `{first}`."
        for column, codes in (("cause", wording.causes if first == kind else {}), ("result", wording.results)):
            yield from ((f"`{column}`", f"`{code}`", words) for code, words in codes.items() if code not in STORED_ONLY)


def number_rows() -> Iterator[tuple[str, ...]]:
    """Yield the numbers of events, in the words of the report."""
    yield "Number", "Reads as"
    yield from ((f"`{name}`", words.format("…")) for name, words in NUMBERS.items())


def correction_rows() -> Iterator[tuple[str, ...]]:
    """Yield the keys of a correction, as the reference of all settings would list them."""
    header, _, *rows = runpy.run_path(str(DOCS / "tools" / "reference.py"))["setting_rows"](Correction())
    yield from (tuple(line[2:-2].split(" | ")) for line in (header, *rows))


def rule_rows() -> Iterator[tuple[str, ...]]:
    """Yield the keys of a measurement in a topic map. The field of the key `from` cannot have that name in Python."""
    for key, meaning in DOCSTRINGS["list_fields"]("Key of a measurement", MeasurementRule):
        yield "`from`" if key == "`of`" else key, meaning


def finding_rows() -> Iterator[tuple[str, ...]]:
    """Yield the codes of findings in one cell."""
    yield ("Codes",)
    yield (as_code(sorted(Code)),)


TABLES: dict[str, Callable[[], Iterator[tuple[str, ...]]]] = {
    "anchor": partial(DOCSTRINGS["list_fields"], "Key of an anchor", Anchor),
    "body": partial(DOCSTRINGS["list_fields"], "Key", Body),
    "calibration": DOCSTRINGS["list_calibration_parameters"],
    "closed_loop": partial(DOCSTRINGS["list_arguments"], World),
    "columns": column_rows,
    "corrections": correction_rows,
    "event_numbers": number_rows,
    "events": event_rows,
    "findings": finding_rows,
    "fix_source": partial(DOCSTRINGS["list_fields"], "Option", FixSource),
    "group": partial(DOCSTRINGS["list_arguments"], Group),
    "imu_source": partial(DOCSTRINGS["list_fields"], "Key of `imu`", ImuSource),
    "limits": limit_rows,
    "line": DOCSTRINGS["list_line_keys"],
    "measurement_rule": rule_rows,
    "peer": DOCSTRINGS["list_peer_fields"],
    "permit": partial(DOCSTRINGS["list_fields"], "Field", Permit),
    "pose_source": partial(DOCSTRINGS["list_fields"], "Key of `odometry` or `truth`", PoseSource),
    "reason_codes": DOCSTRINGS["list_reason_codes"],
    "stop_reasons": DOCSTRINGS["list_stop_reasons"],
    "team_frame_status": partial(DOCSTRINGS["list_members"], "team_frame_status", TeamFrameStatus),
    "transform_source": partial(DOCSTRINGS["list_members"], "source", TransformSource),
    "troubles": DOCSTRINGS["list_troubles"],
    "verdict": partial(DOCSTRINGS["list_fields"], "Field", WorldVerdict),
    "verdicts": verdict_rows,
}


def fill_tables(text: str) -> str:
    """Return a page with the current table between each pair of marks."""

    def fill(match: re.Match[str]) -> str:
        table = list(TABLES[match[2]]())
        header, *rows = (f"| {' | '.join(cells)} |" for cells in table)
        return "\n".join([match[1], header, "|---" * len(table[0]) + "|", *rows, "", match[3]])

    return MARKED.sub(fill, text)


if __name__ == "__main__":
    for page in PAGES:
        page.write_text(fill_tables(page.read_text("utf-8")), "utf-8")
