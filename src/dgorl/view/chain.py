"""A deprecated import path of release 1fb5a3d."""

from dgorl.runtime.deprecation import forwarding

_MOVED = {"chain": "dgorl.chain"}
__all__ = list(_MOVED)
__getattr__ = forwarding(__name__, _MOVED)
