"""A deprecated import path of release 1fb5a3d."""

from dgorl.runtime.deprecation import forwarding

_MOVED = {
    "recompute": "dgorl.protocol.journal.recompute.recompute",
    "names_by_epoch": "dgorl.protocol.journal.recompute.names_by_epoch",
}
__all__ = list(_MOVED)
__getattr__ = forwarding(__name__, _MOVED)
