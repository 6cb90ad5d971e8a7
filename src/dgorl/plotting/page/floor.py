"""The report's section on the floor, as plain data for floor.js."""

from __future__ import annotations

from base64 import b64encode
from dataclasses import asdict
from typing import Any

from dgorl.evaluation.floor import FloorAssessment, describe_floor
from dgorl.plotting.floor import NUMBERED_PASSAGES, explain_picture

SIMULATION_NOTE = (
    "This is a simulation, and your radios and walls will differ. Its robots follow their true paths. Robots that "
    "steer by their estimates always believe themselves in free space, so they gain less from the walls, and err more."
)


def encode_floor(floor: FloorAssessment, png: bytes, *, is_simulated: bool) -> dict[str, Any]:
    """Return the section's picture, its texts and its worst passages."""
    return {
        "url": f"data:image/png;base64,{b64encode(png).decode()}",
        "verdict": " ".join(describe_floor(floor.summarize())),
        "caption": explain_picture(floor),
        "caveat": SIMULATION_NOTE if is_simulated else "",
        "measure": "error" if floor.has_truth else "2σ",
        "passages": [asdict(each) for each in floor.passages[:NUMBERED_PASSAGES]],
    }
