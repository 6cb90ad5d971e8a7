"""The section on the floor, as plain data for floor.js."""

from base64 import b64encode
from collections.abc import Sequence
from typing import Any

from dgorl.tools.evaluation.floor import FloorAssessment, describe_floor
from dgorl.tools.evaluation.floor_tables import Table, tabulate_contacts, tabulate_passages, tabulate_setups
from dgorl.tools.plotting.floor import explain_picture

SIMULATION_NOTE = "This is a simulation, and your radios and walls will differ."
TRUE_PATHS_NOTE = (
    "Only the robots of the floor demo steer by their estimates. All others give their poses away by their paths "
    "through the doors, so their errors are too small."
)
STEERING_NOTE = (
    "The robots steer by their estimates. One that touches a wall is put back on its path, so the errors hide that "
    "harm. Contacts are rare, so compare setups by the share of the route on which the robots are slowed."
)


def encode_floor(floor: FloorAssessment, png: bytes, *, is_simulated: bool) -> dict[str, Any]:
    """Return the section of a run's report."""
    summary = floor.summarize()
    tables = [tabulate_contacts(summary), tabulate_passages(summary)]
    section = encode_setups(floor.with_baseline(), png, " ".join(describe_floor(summary)), tables)
    if floor.driving is None:
        section["caveat"] = f"{SIMULATION_NOTE} {TRUE_PATHS_NOTE}" if is_simulated else ""
    return section


def encode_setups(
    floors: Sequence[FloorAssessment], png: bytes, verdict: str, tables: Sequence[Table]
) -> dict[str, Any]:
    """Return a section with a panel for each assessment. Those ``tables`` that have rows follow the picture."""
    has_driving = floors[0].driving is not None
    return {
        "heading": "Where the robots can drive" if has_driving else "Accuracy on the floor",
        "url": f"data:image/png;base64,{b64encode(png).decode()}",
        "verdict": verdict,
        "caption": explain_picture(floors[0]),
        "caveat": f"{SIMULATION_NOTE} {STEERING_NOTE}",
        "setups": tabulate_setups([each.summarize() for each in floors])._asdict() if has_driving else None,
        "tables": [table._asdict() for table in tables if table.rows],
    }
