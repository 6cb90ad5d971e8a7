"""Measure DGORL and rewrite the tables of the manual and of benchmarks/RESULTS.md.

Each section is saved as soon as it is finished. Sections that are not measured keep their text.
The README's table is then renewed from docs/results.md.
"""

import argparse
import os
import platform
import re
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from math import inf
from pathlib import Path

import dgorl
from benchmarks import (
    active,
    claims,
    day,
    encryption,
    every_update,
    faults,
    fixes,
    floor_speed,
    floors,
    guard,
    hazards,
    heights,
    interfaces,
    jobs,
    live,
    paper,
    prediction,
    real_teams,
    recordings,
    relations,
    shifts,
    site_maps,
    situations,
    smoothing,
    speed,
    stalls,
    steering,
    summary,
    survey,
    tags,
    teams,
    whole_teams,
    wrong_frames,
)
from benchmarks.options import Options
from benchmarks.safeguards import worth
from dgorl.io.output_files import atomic_file

PAGE = Path(__file__).parents[1] / "docs" / "results.md"
PAPER_PAGE = PAGE.with_name("paper.md")
JOBS_PAGE = PAGE.parent / "guide" / "jobs.md"
FURTHER_PAGE = Path(__file__).with_name("RESULTS.md")
CHANGELOG = Path(__file__).parents[1] / "CHANGELOG.md"
README = CHANGELOG.with_name("README.md")
SECTIONS: Mapping[str, Callable[[Options], str]] = {
    "whole_teams": whole_teams.measure,
    "real": real_teams.measure,
    "recordings": recordings.measure,
    "teams": teams.measure,
    "situations": situations.measure,
    "buildings": situations.measure_buildings,
    "smoothing": smoothing.measure,
    "every_update": every_update.measure,
    "paper": paper.measure,
    "claims": claims.measure,
    "faults": faults.measure,
    "safeguards": worth.measure,
    "hazards": hazards.measure,
    "relations": relations.measure,
    "stalls": stalls.measure,
    "heights": heights.measure,
    "shifts": shifts.measure,
    "fixes": fixes.measure,
    "site_maps": site_maps.measure,
    "floors": floors.measure,
    "steering": steering.measure,
    "wrong_frames": wrong_frames.measure,
    "floor_speed": floor_speed.measure,
    "survey": survey.measure,
    "day": day.measure,
    "tags": tags.measure,
    "active": active.measure,
    "dead_leader": guard.measure_dead_leader,
    "troubles": guard.measure_troubles,
    "jobs": jobs.measure,
    "job_troubles": jobs.measure_troubles,
    "guard_speed": guard.measure_speed,
    "speed": speed.measure,
    "interfaces": interfaces.measure,
    "prediction": prediction.measure,
    "latency": live.measure,
    "encryption": encryption.measure,
}
IN_MANUAL = {"whole_teams", "real", "situations", "buildings", "steering"}
"""The sections of ``PAGE``, which are those that the README quotes."""
NEEDS_DATA = {"recordings", "smoothing", "every_update", "steering"}
NEEDS_TRACKS = {"whole_teams", "real"}
TIMED = {
    "heights",
    "site_maps",
    "floor_speed",
    "survey",
    "claims",
    "day",
    "smoothing",
    "every_update",
    "tags",
    "speed",
    "interfaces",
    "prediction",
    "guard_speed",
    "latency",
    "encryption",
}
"""The sections whose figures depend on the machine."""


def main(arguments: Sequence[str] | None = None) -> None:
    """Measure the selected sections of the results, and write them into their pages."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.results", description=__doc__)
    parser.add_argument("--data", type=Path, help="Folder of recordings. Sections that need it are skipped otherwise.")
    parser.add_argument("--tracks", type=Path, default=Options.tracks, help="The folder that `make data` filled.")
    parser.add_argument("--only", nargs="+", choices=list(SECTIONS), help="Measure only these sections.")
    parser.add_argument("--seeds", type=int, help="Number of seeds or teams per row. Each section has a default.")
    parser.add_argument("--first-seed", type=int, default=0, help="The first random seed.")
    parser.add_argument("--seconds", type=float, default=inf, help="Shorten every log to this length, for a trial run.")
    parser.add_argument("--page", type=Path, help="Rewrite this page instead of the project's.")
    given = parser.parse_args(arguments)
    if (given.seeds is not None and given.seeds < 1) or given.first_seed < 0 or not given.seconds >= 6:
        parser.error("--seeds must be at least 1, --first-seed at least 0, and --seconds at least 6")
    if given.data is None and (lacking := NEEDS_DATA.intersection(given.only or ())):
        parser.error(f"--data is needed for the sections {', '.join(sorted(lacking))}")
    options = Options(given.data, given.seeds, given.first_seed, given.seconds, given.tracks.expanduser())
    try:
        for name in given.only or SECTIONS:
            if name in NEEDS_DATA and options.data is None:
                print(f"The section `{name}` is not measured, because no data folder was given.", file=sys.stderr)
            elif name in NEEDS_TRACKS and not given.only and not options.tracks.exists():
                print(f"The section `{name}` is skipped: run `make data` to fill {options.tracks}.", file=sys.stderr)
            else:
                rewrite_section(given.page or page_of(name), name, options)
    except (dgorl.DgorlError, OSError) as error:
        sys.exit(f"error: {error}")


def page_of(name: str) -> Path:
    """Return the page on which a section stands."""
    if name == "claims":
        return PAPER_PAGE
    if name == "jobs":
        return JOBS_PAGE
    return PAGE if name in IN_MANUAL else FURTHER_PAGE


def rewrite_section(page: Path, name: str, options: Options) -> None:
    """Measure one section, and replace the text between its two markers in the page."""
    _split_page(page, name)
    print(f"Measuring {name} ...", file=sys.stderr, flush=True)
    began = _cpu_seconds()
    tables = SECTIONS[name](options)
    cost = f"in {_cpu_seconds() - began:.0f} s of CPU time"
    text = f"{tables}\n\n{_version()}, measured with `{_command(name, options)}` {cost}."
    text += f" {_environment()}" if name in TIMED else ""
    _write_section(page, name, text)
    print(text, flush=True)
    if page == PAGE:
        _write_section(README, "summary", summarize_results())


def summarize_results() -> str:
    """Return the README's table for the present page of results. Nothing is measured."""
    return summary.summarize(partial(read_section, PAGE))


def read_section(page: Path, name: str) -> str:
    """Return the text between the two markers of a section."""
    _, text, _ = _split_page(page, name)
    return text.strip()


def _version() -> str:
    """Name the measured version. Between releases, the package still has the number of the last one."""
    newest = CHANGELOG.read_text(encoding="utf-8").partition("\n## ")[2].split()[0]
    is_released = newest == dgorl.__version__
    return f"DGORL {dgorl.__version__}" if is_released else f"A development version after DGORL {dgorl.__version__}"


def _write_section(page: Path, name: str, text: str) -> None:
    before, _, after = _split_page(page, name)  # Another run may have rewritten other sections in the meantime.
    with atomic_file(page) as staged:
        staged.write_text(f"{before}\n\n{text}\n\n{after}", encoding="utf-8")


def _split_page(page: Path, name: str) -> tuple[str, str, str]:
    """Return the text up to a section's opening marker, the section, and the text from its closing marker on."""
    begin, end = f"<!-- begin generated: {name} -->", f"<!-- end generated: {name} -->"
    before, _, rest = page.read_text(encoding="utf-8").partition(begin)
    if end not in rest:
        raise dgorl.DgorlError(f"{page}: the markers `{begin}` and `{end}` are missing. Restore them.")
    section, _, after = rest.partition(end)
    return before + begin, section, end + after


def _command(name: str, options: Options) -> str:
    """Return the command that repeats a section. It contains no path of this machine."""
    arguments = f"--only {name}"
    if name not in NEEDS_DATA:
        arguments += f" --seeds {options.seeds}" if options.seeds else ""
        arguments += f" --first-seed {options.first_seed}" if options.first_seed else ""
    arguments += f" --seconds {options.seconds:g}" if options.seconds < inf else ""
    return f'make results {"DATA=data " if name in NEEDS_DATA else ""}ARGS="{arguments}"'


def _cpu_seconds() -> float:
    times = os.times()
    return time.process_time() + times.children_user + times.children_system


def _environment() -> str:
    """Describe the hardware and software in one sentence."""
    cpuinfo = Path("/proc/cpuinfo")
    model = re.search(r"^model name\s*:\s*(.+)$", cpuinfo.read_text() if cpuinfo.exists() else "", re.MULTILINE)
    processor = model.group(1) if model else platform.machine()
    software = f"{platform.system()}, Python {platform.python_version()}"
    return f"Machine: {processor}, {os.cpu_count()} cores, {software}."


if __name__ == "__main__":
    main()
