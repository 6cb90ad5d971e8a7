"""Finds the names in a folder's measurements before its odometry is read, to tell which robot a file belongs to."""

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

from dgorl.logs import layouts, wide_tables
from dgorl.logs.folder_files import TableFile, name_parts
from dgorl.logs.table import HeaderError, possible_headers, read_table
from dgorl.sensing.kinds import KINDS


def find_radio_names(files: Mapping[str, Sequence[TableFile]], beacons: Collection[str]) -> set[str]:
    """Return the names in the tables between robots, as they are written. Raises LogError if a table is corrupt."""
    names = set[str]()
    qualifiers = []
    wanted = {kind.plural: layouts.between_robots(kind) for kind in KINDS} | {"relative_poses": layouts.RELATIVE_POSES}
    for role, layout in wanted.items():
        for file in files.get(role, ()):
            wide = wide_tables.layouts_of_beacons(possible_headers(file.path), beacons)
            with suppress(HeaderError):
                table = read_table(file.path, [layout, *wide])
                ends = [table.texts[end] for end in ("from", "to") if end in table]
                names.update(name for column in ends for name in column.first_rows())
                names.update(name for pair in table.numbers if " " in pair for name in pair.split())
                if len(ends) < 2:
                    qualifiers.append(file.qualifier)
    names |= {qualifier for qualifier in qualifiers if names.isdisjoint(name_parts(qualifier))}
    return names - {"", *beacons}
