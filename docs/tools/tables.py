"""Write the tables that follow from the code into the pages, so that they can be read in the repository too."""

import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from dgorl.estimator.integrity.event_codes import Scope
from dgorl.estimator.integrity.verdicts import TABLE
from dgorl.estimator.output.world_verdict import WITHHOLDINGS
from dgorl.io import size_limits
from dgorl.logs import columns, layouts

DOCS = Path(__file__).parents[1]
PAGES = (*DOCS.glob("reference/*.md"), *DOCS.glob("method/*.md"))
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


TABLES = {"columns": column_rows, "limits": limit_rows, "verdicts": verdict_rows}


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
