"""Tables of the summary's entry ``floor``, which the terminal and the report share."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from dgorl.occupancy.margin import LEAST_MARGIN
from dgorl.tools.evaluation.driving import group_contacts
from dgorl.tools.evaluation.recommendation import CONFIDENCE

LISTED_PLACES = 10
"""Only the worst places are listed, and numbered in the picture."""

_INTERVAL = f"Its {100 * CONFIDENCE:.0f} % interval"
_ROUNDS = "Rounds"

Floor = Mapping[str, Any]


class Table(NamedTuple):
    """A table of texts. ``key`` names it for programs."""

    key: str
    title: str
    header: Sequence[str]
    rows: Sequence[Sequence[str]]


def tabulate_setups(floors: Sequence[Floor]) -> Table:
    """Return a column for each simulated setup, with the figure that decides a plan first."""
    columns = [_describe_setup(floor) for floor in floors]
    rows = [[label, *(column[label] for column in columns)] for label in columns[0]]
    if all(floor["driving"]["rounds"] == 1 for floor in floors):
        rows = [row for row in rows if row[0] not in (_INTERVAL, _ROUNDS)]
    return Table("setups", "Robots without a lidar", ["", *(floor["driving"]["setup"] for floor in floors)], rows)


def tabulate_contacts(floor: Floor) -> Table:
    """Return the places at which simulated robots have touched a wall."""
    places = group_contacts(floor["driving"]["contacts"]) if "driving" in floor else []
    rows = [[f"{x:.1f}", f"{y:.1f}", str(count)] for x, y, count in places[:LISTED_PLACES]]
    return Table("touched", _title("Wall contacts", floor, len(places)), ["x [m]", "y [m]", "contacts"], rows)


def tabulate_passages(floor: Floor) -> Table:
    """Return the passages whose margin is too small."""
    passages = floor["narrow_passages"]
    rows = [
        [
            str(number),
            f"{p['x']:.1f}",
            f"{p['y']:.1f}",
            f"{p['gap_m']:.2f}",
            f"{p['sigma_m']:.2f}",
            f"{p['margin']:.1f}",
        ]
        for number, p in enumerate(passages[:LISTED_PLACES], 1)
    ]
    title = _title(f"Passages with a margin below {LEAST_MARGIN:g}", floor, len(passages))
    return Table("passages", title, ["passage", "x [m]", "y [m]", "gap [m]", "σ [m]", "margin"], rows)


def tabulate_anchors(anchors: Mapping[str, Sequence[float]]) -> Table:
    """Return the positions of anchors. One without a z hangs at the height of the robots' antennas."""
    rows = [[name, *(f"{value:.2f}" for value in [*at, 0.0][:3])] for name, at in anchors.items()]
    header = ["anchor", "x [m]", "y [m]", "z above antennas [m]"]
    return Table("anchors", "Anchors, the most useful first", header, rows)


def _title(subject: str, floor: Floor, count: int) -> str:
    setup = f", with {floor['driving']['setup']}" if "driving" in floor else ""
    return subject + setup + (f" (the worst {LISTED_PLACES} of {count})" if count > LISTED_PLACES else "")


def _describe_setup(floor: Floor) -> dict[str, str]:
    driving = floor["driving"]
    interval = driving["restricted_interval"] or [None]
    return {
        "Route slowed [%]": _format(100 * driving["restricted_fraction"], 1),
        _INTERVAL: "–".join(_format(end and 100 * end, 0) for end in interval),
        _ROUNDS: str(driving["rounds"]),
        "Wall contacts per km": _format(driving["contacts_per_km"], 1),
        "Contacts": str(len(driving["contacts"])),
        "Harmless contacts": str(driving["harmless_contacts"]),
        "Driven [m]": _format(driving["driven_m"], 0),
        "Time without a permit [%]": _format(100 * driving["without_permit_fraction"], 0),
        "Time slowed [%]": _format(100 * driving["slowed_fraction"], 0),
        "Floor visited [%]": _format(100 * driving["visited_fraction"], 0),
        "Narrow passages": str(len(floor["narrow_passages"])),
        "Median error [m]": _format(floor["median_m"], 2),
        "95 % of the errors [m]": _format(floor["quantile_95_m"], 2),
    }


def _format(value: float | None, decimals: int) -> str:
    return "–" if value is None else f"{value:.{decimals}f}"
