"""Recognizes the tables that DGORL itself wrote, whose timestamps are seconds on one clock."""

from contextlib import suppress
from pathlib import Path

from dgorl.errors import OutputError
from dgorl.io.output_files import own_files
from dgorl.logs.team_yaml import TeamYaml

_RECORDED_HEADERS = (
    b"t,from,to,range,sigma,exchange,from_antenna,to_antenna,nlos_probability",
    b"start,end,robot,v,omega,gyro_aided",
    b"start,end,robot,dx,dy,dtheta,cxx,cxy,cxt,cyy,cyt,ctt,gyro_aided",
)
"""The headers with all optional columns, which ``dgorl.record`` writes. Stored logs rely on each entry."""
_COMMON_HEADERS = (
    b"t,from,to,range,sigma",
    b"t,from,to,rssi",
    b"t,from,to,bearing,sigma",
    b"t,from,to,x,y,theta,cxx,cxy,cxt,cyy,cyt,ctt",
    b"t,robot,z,sigma",
    b"t,robot,yaw_rate",
)
"""The beginnings of DGORL's other headers, which a user may write too."""
_HEAD_BYTES = 200


def find_own_tables(folder: Path, team: TeamYaml) -> set[Path]:
    """Return the files of a log folder that any release of DGORL wrote.

    The folder's manifest lists them. A recording has no manifest, and a copy may have lost it, so their form counts
    too: DGORL always writes ``start`` into team.yaml, even if it is empty, and writes seconds with a decimal point.
    """
    own = set[Path]()
    with suppress(OSError, OutputError):
        own.update(folder / name for name in own_files(folder, "log"))
    if team.start is None:
        return own
    heads = {path: _read_head(path) for path in folder.glob("*.csv") if path.is_file()}
    recorded = {path for path, (header, _) in heads.items() if header in _RECORDED_HEADERS}
    if recorded or not team.start:
        own.update(path for path, (header, t) in heads.items() if header.startswith(_COMMON_HEADERS) and b"." in t)
    return own | recorded


def _read_head(path: Path) -> tuple[bytes, bytes]:
    """Return the first line of a file and the first cell of the second. Both are empty if it cannot be read."""
    with suppress(OSError), path.open("rb") as file:
        header = file.readline(_HEAD_BYTES).strip()
        return header, file.readline(_HEAD_BYTES).partition(b",")[0]
    return b"", b""
