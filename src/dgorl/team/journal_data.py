"""A deprecated import path of release 97bbdc4."""

from dgorl.runtime.deprecation import forwarding

_MOVED = {
    "recompute": "dgorl.protocol.journal.recompute.recompute",
    "held": "dgorl.protocol.journal.recompute.names_by_epoch",
    "ranges": "dgorl.protocol.journal.schema.data_column",
    "parse": "dgorl.protocol.journal.schema.read_data_column",
}
__all__ = list(_MOVED)
__getattr__ = forwarding(__name__, _MOVED)
