"""Run the commands of the guide's chapter on one's own building, and renew its pictures and its table."""

import json
import re
import shlex
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from PIL import Image

from dgorl.tools.evaluation.floor_tables import tabulate_setups

DOCS = Path(__file__).parents[1]
PAGE = DOCS / "guide" / "your-building.md"
COMMAND = re.compile(r"^dgorl ((?:demo|plan) --floor office .*--out out/(\w+))$", re.MULTILINE)
TABLE = re.compile(r"(?<=<!-- begin table: setups -->\n).*(?=<!-- end table -->)", re.DOTALL)
SHOWN_ROWS = ("Route slowed", "Its 90 %", "Wall contacts", "Narrow passages", "Median error", "95 % of the errors")


def run_command(arguments: str, name: str) -> dict[str, Any]:
    """Save the picture of one command, and return its summary."""
    with TemporaryDirectory() as folder:
        command = [sys.executable, "-m", "dgorl", *shlex.split(arguments), "--json"]
        done = subprocess.run(command, cwd=folder, check=True, stdout=subprocess.PIPE)
        with Image.open(Path(folder, "out", name, "figures", "floor.png")) as image:
            smaller = image.convert("RGB").quantize(128, Image.Quantize.FASTOCTREE)
    smaller.save(DOCS / "images" / f"floor_{name}.png", optimize=True)
    return dict(json.loads(done.stdout))


def main() -> None:
    summaries = {name: run_command(arguments, name) for arguments, name in COMMAND.findall(PAGE.read_text("utf-8"))}
    setups = tabulate_setups(summaries["plan"]["setups"])
    rows = [row for row in setups.rows if row[0].startswith(SHOWN_ROWS)]
    first, *others = (f"| {' | '.join(row)} |" for row in ([setups.title, *setups.header[1:]], *rows))
    table = "\n".join(["", first, "|---" * len(setups.header) + "|", *others, "", ""])
    PAGE.write_text(TABLE.sub(table, PAGE.read_text("utf-8")), encoding="utf-8")


if __name__ == "__main__":
    main()
