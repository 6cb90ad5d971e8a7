"""Turns a fuzzer's input into damage to a stored file.

Containers are full of offsets and lengths, so inserting or deleting bytes would only test their first check. An input
is therefore a list of edits that leave all other bytes in their places.
"""

import struct

_EDIT = struct.Struct("<BIB")
"""The kind of an edit, its position and its value."""
SECTOR_BYTES = 512


def apply_damage(content: bytes, edits: bytes) -> bytes:
    """Return a file's content with flipped bits, replaced bytes, zeroed or erased sectors, or a missing end."""
    damaged = bytearray(content)
    for kind, position, value in _EDIT.iter_unpack(edits[: len(edits) - len(edits) % _EDIT.size]):
        at = position % len(damaged)
        match kind % 16:
            case 0:
                del damaged[at + 1 :]
            case 1 | 2:
                count = min((value + 1) * SECTOR_BYTES // 256, len(damaged) - at)
                damaged[at : at + count] = (b"\0" if kind % 2 else b"\xff") * count
            case 3 | 4 | 5 | 6 | 7 | 8:
                damaged[at] = value
            case _:
                damaged[at] ^= 1 << value % 8
    return bytes(damaged)
