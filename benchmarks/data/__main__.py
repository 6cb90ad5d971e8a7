"""Download public recordings at pinned commits, and convert them to logs and to range errors."""

import argparse
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from benchmarks.data import FOLDER, PLATFORMS_FOLDER, RADIOS_FOLDER, TEAMS_FOLDER
from benchmarks.data.platforms import PLATFORMS
from benchmarks.data.range_errors import RADIOS, write_links
from benchmarks.data.sources import HOST, Clones, Read
from benchmarks.data.teams import TEAMS
from benchmarks.data.tracks import write_track
from dgorl import DgorlError
from dgorl.io.output_files import output_folder


def main(arguments: Sequence[str] | None = None) -> None:
    """Convert the selected platforms, radios and teams. A source that fails does not stop the others."""
    names = sorted({*PLATFORMS, *RADIOS, *TEAMS})
    parser = argparse.ArgumentParser(prog="python -m benchmarks.data", description=__doc__)
    parser.add_argument("--tracks", type=Path, default=FOLDER, help="The folder to fill. Default: %(default)s.")
    parser.add_argument("--host", default=HOST, help="The URL or folder with the repositories OWNER/NAME.")
    parser.add_argument("--only", nargs="+", choices=names, default=names, help="Only these recordings.")
    given = parser.parse_args(arguments)
    folder = given.tracks.expanduser().resolve()
    if folder.is_relative_to(Path(__file__).resolve().parents[2]):
        parser.error(f"{folder}: the recordings have their own licenses, so choose a folder outside the repository")
    failed = []
    for name in given.only:
        try:
            _convert(name, folder, given.host)
        except (DgorlError, OSError) as error:
            print(f"error: {error}", file=sys.stderr)
            failed.append(name)
    if failed:
        sys.exit(f"error: These recordings are not converted: {', '.join(failed)}.")
    print(f"The converted recordings are in {folder}. Each keeps the license of its source.")


def _convert(name: str, folder: Path, host: str) -> None:
    if platform := PLATFORMS.get(name):
        with _conversion(folder, f"{PLATFORMS_FOLDER}/{name}", host) as (staging, read):
            for track in platform.convert(read):
                write_track(staging / track.name, track, platform.odometry_type, has_twists=platform.has_twists)
    if convert := RADIOS.get(name):
        with _conversion(folder, f"{RADIOS_FOLDER}/{name}", host) as (staging, read):
            write_links(staging, convert(read))
    if write_team := TEAMS.get(name):
        with _conversion(folder, f"{TEAMS_FOLDER}/{name}", host) as (staging, read):
            write_team(read, staging)


@contextmanager
def _conversion(folder: Path, part: str, host: str) -> Iterator[tuple[Path, Read]]:
    """Yield a staging folder and a reader. Then credit the sources that were read, and replace the earlier output."""
    print(part, flush=True)
    clones = Clones(folder / "clones", host)
    with output_folder(folder / part, "data", remedy="name another folder with TRACKS") as staging:
        yield staging, clones.read
        credit = "\n".join(f"  {source.describe()}" for source in clones.used)
        (staging / "SOURCE.txt").write_text(f"This is a modified copy of:\n{credit}\n", encoding="utf-8")
    print(credit, flush=True)


if __name__ == "__main__":
    main()
