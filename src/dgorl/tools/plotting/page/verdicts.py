"""The verdicts on the robots' world poses over time, as the report draws them."""

from collections.abc import Mapping, Sequence
from typing import Any

from dgorl.estimate import WorldStatus

STYLES: Mapping[WorldStatus, tuple[str, str]] = {
    WorldStatus.USABLE: ("#009E73", "the robot may drive on its pose"),
    WorldStatus.NO_POSE: ("#8A8A8A", "it has no world pose"),
    WorldStatus.NO_HEADING: ("#56B4E9", "its heading is unknown"),
    WorldStatus.UNCONFIRMED: ("#F0D04A", "its ranges have not confirmed the pose yet"),
    WorldStatus.INCONSISTENT: ("#C4161C", "the ranges contradict its odometry"),
    WorldStatus.FIX_DISPUTED: ("#E69F00", "fixes contradict the team"),
    WorldStatus.POSE_DISPUTED: ("#CC79A7", "an operator's pose contradicts it"),
    WorldStatus.MAP_DISPUTED: ("#8C5A2B", "the pose leads through walls"),
    WorldStatus.CARRIED: ("#7B5CC4", "it is being carried"),
    WorldStatus.MOVED: ("#0072B2", "it was moved"),
}
"""The color and the meaning of each status."""
OTHER_STYLE = ("#C4161C", "the robot must not drive on its pose")


def encode_verdicts(statuses: Mapping[str, Sequence[WorldStatus | None]]) -> dict[str, Any]:
    """Return each robot's status at the report's times, its share of usable poses, and the legend."""
    known = {robot: own for robot, own in statuses.items() if any(own)}
    shown = {status for own in known.values() for status in own}
    styles = {status: STYLES.get(status, OTHER_STYLE) for status in WorldStatus if status in shown}
    return {
        "robots": {
            robot: {"statuses": list(own), "usable": own.count(WorldStatus.USABLE) / len(own)}
            for robot, own in known.items()
        },
        "legend": {status: {"color": color, "meaning": meaning} for status, (color, meaning) in styles.items()},
    }
