"""A deprecated import path of release 1fb5a3d."""

from dgorl.runtime.deprecation import forwarding

_MOVED = {"with_bend": "dgorl.estimator.graph.propagation.with_second_order"}
__all__ = list(_MOVED)
__getattr__ = forwarding(__name__, _MOVED)
