"""The executable ``ros2 run dgorl_ros agent``, which replaces itself with ``dgorl ros2``.

This module runs in ROS's Python, which may be older than DGORL's. It names that interpreter, so that ``dgorl ros2`` can
reach rclpy through it if necessary.
"""

from __future__ import annotations

import os
import shutil
import sys

MISSING_DGORL = "Cannot find dgorl. Install it with pip, and put it on PATH or set DGORL_EXECUTABLE to its path."


def find_dgorl() -> str | None:
    """Return the ``dgorl`` that DGORL_EXECUTABLE names, or else the one on PATH."""
    return shutil.which(os.environ.get("DGORL_EXECUTABLE") or "dgorl")


def main() -> None:
    """Run ``dgorl ros2``."""
    executable = find_dgorl()
    if executable is None:
        sys.exit(MISSING_DGORL)
    os.execv(executable, [executable, "ros2", "--ros-python", sys.executable, *sys.argv[1:]])


if __name__ == "__main__":
    main()
