"""Names the mount and the delay that the tracker has estimated for a source of fixes, if they are not as stated."""

from collections.abc import Iterable, Iterator
from math import degrees, hypot, sqrt

from dgorl.estimator.tracking.fix_tests import Source
from dgorl.findings import Finding, warning
from dgorl.sensing.faults import FIX

_LEAST_M = 0.15
_LEAST_RAD = 0.05
_LEAST_S = 0.1
"""Smaller errors are not worth a change of the settings."""
_LEAST_SIGMAS = 3.0
_LEAST_CHI_SQUARED = 11.8
"""Two coordinates exceed this by chance as rarely as one exceeds ``_LEAST_SIGMAS``."""
_BETTER = "DGORL estimates this, but only while the robot drives and turns"


def check_mounts(sources: Iterable[Source]) -> Iterator[Finding]:
    """Warn of each source whose fixes describe another frame or another time than they state."""
    for source in sources:
        robot = source.key.robot
        (x, x_variance), (y, y_variance), yaw, delay = source.mount
        if hypot(x, y) > _LEAST_M and x**2 / x_variance + y**2 / y_variance > _LEAST_CHI_SQUARED:
            yield _describe_offset(source, x, y)
        if _is_significant(*yaw, _LEAST_RAD):
            what = f"the headings in the fixes of {robot} are {degrees(yaw[0]):+.0f}° from its direction of travel"
            yield warning(FIX, what, "check the rotation of that sensor in its localizer's settings, or in /tf_static")
        if _is_significant(*delay, _LEAST_S):
            side = "late" if delay[0] > 0 else "early"
            what = f"the timestamps of the fixes of {robot} are {abs(delay[0]):.2f} s {side}"
            yield warning(FIX, what, f"{_BETTER}; let the driver stamp each fix with the time of its measurement")


def _is_significant(mean: float, variance: float, least: float) -> bool:
    return abs(mean) > max(least, _LEAST_SIGMAS * sqrt(variance))


def _describe_offset(source: Source, x: float, y: float) -> Finding:
    robot = source.key.robot
    offset = f"[{x:.2f}, {y:.2f}] m"
    if source.has_heading:
        what = f"the fixes of {robot} describe a frame that lies {offset} from the stated one, as a sensor's may"
        return warning(FIX, what, f"{_BETTER}; name that frame as `child_frame` in the topic map")
    what = f"the GNSS antenna of {robot} lies {offset} from its stated position in the body frame"
    advice = "correct `gnss_antennas` or /tf_static for latitudes, and the fix's own antenna for x and y"
    return warning(FIX, what, f"{_BETTER}; {advice}")
