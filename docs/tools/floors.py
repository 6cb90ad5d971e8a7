"""Run the commands of the tutorial on one's own building, and renew its pictures and its table."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from PIL import Image

DOCS = Path(__file__).parents[1]
PAGE = DOCS / "tutorials" / "your-building.md"
COMMAND = re.compile(r"^dgorl (demo --floor office .*--out out/(\w+))$", re.MULTILINE)
TABLE = re.compile(r"(?<=<!-- begin table: setups -->\n).*(?=<!-- end table -->)", re.DOTALL)
HEADER = ("Setup", "With a world pose (%)", "Median error (m)", "95 % of the errors (m)", "Narrow passages")
LABELS = {"lidar": "One lidar", "four": "Four anchors", "eight": "Eight anchors"}


def run_setup(arguments: str, name: str) -> list[str]:
    """Save the picture of one command, and return its row of the table."""
    with TemporaryDirectory() as folder:
        subprocess.run([sys.executable, "-m", "dgorl", *shlex.split(arguments)], cwd=folder, check=True)
        out = Path(folder, "out", name)
        floor = json.loads((out / "summary.json").read_text("utf-8"))["floor"]
        picture = shutil.copy(out / "figures" / "floor.png", DOCS / "images" / f"floor_{name}.png")
    with Image.open(picture) as image:
        smaller = image.convert("RGB").quantize(128, Image.Quantize.FASTOCTREE)
    smaller.save(picture, optimize=True)
    errors = (f"{floor[key]:.2f}" for key in ("median_m", "quantile_95_m"))
    return [LABELS[name], f"{100 * floor['located_fraction']:.0f}", *errors, str(len(floor["narrow_passages"]))]


def main() -> None:
    rows = [run_setup(*found) for found in COMMAND.findall(PAGE.read_text("utf-8"))]
    first, *others = (f"| {' | '.join(row)} |" for row in (HEADER, *rows))
    table = "\n".join(["", first, "|---" * len(HEADER) + "|", *others, "", ""])
    PAGE.write_text(TABLE.sub(table, PAGE.read_text("utf-8")), encoding="utf-8")


if __name__ == "__main__":
    main()
