"""Decides to which of Nav2's nodes a section of a parameter file applies."""

from __future__ import annotations

import re
from enum import IntEnum

from dgorl_ros.names import to_ros_name

WILDCARDS = {"*": "/[^/]+", "**": "(/[^/]+)*"}
"""As in ROS, ``*`` stands for one part of a name, and ``**`` for any number of parts."""

Pattern = tuple[str, ...]
"""The parts of a section's name."""


class Match(IntEnum):
    """How a section names a node. A greater match overrides a smaller one."""

    NONE = 0
    BY_ROBOT = 1
    """The launch has no namespace, and the section has the robot's name in its place."""
    GENERAL = 2
    BY_NAMESPACE = 3


def split_name(name: str) -> Pattern:
    """Return the parts of a name between its slashes."""
    return tuple(filter(None, name.split("/")))


def full_name(namespace: str, node: str) -> str:
    """Return a node's absolute name. Nav2 puts each costmap into a namespace of its own."""
    parts = (node, node) if node.endswith("_costmap") else (node,)
    return "/" + "/".join((*split_name(namespace), *parts))


def match_node(pattern: Pattern, node: str, namespace: str, robot: str) -> Match:
    """Return how a section names the ``node`` of this launch."""
    if _names(pattern, node, ""):
        return Match.GENERAL
    if not split_name(namespace):
        return Match.BY_ROBOT if _names(pattern, node, to_ros_name(robot)) else Match.NONE
    if not _names(pattern, node, namespace):
        return Match.NONE
    return Match.GENERAL if {*WILDCARDS, node}.issuperset(pattern) else Match.BY_NAMESPACE


def _names(pattern: Pattern, node: str, namespace: str) -> bool:
    """Return whether the pattern fits the node in a namespace. A costmap's own namespace may be left out."""
    expression = "".join(WILDCARDS.get(part, re.escape(f"/{part}")) for part in pattern)
    short_name = "/" + "/".join((*split_name(namespace), node))
    return any(re.fullmatch(expression, name) for name in (full_name(namespace, node), short_name))
