"""Derives robot names from the names of topics and frames."""

import re
from collections.abc import Collection, Mapping

from dgorl.measurements import LONGEST_NAME, valid_name

UNNAMED = "robot"
"""The name of a robot whose topics have no namespace."""
_COMPONENT = re.compile(
    r"odom(etry)?|fmu|mavros|wheels?|camera|zed\w*|t265|rtabmap|imu|ekf|base|.*_controller|diff_cont", re.IGNORECASE
)
"""Matches namespaces that name a component of a robot, such as ``camera``, rather than the robot itself."""
_FRAME_WORD = re.compile(
    r"base|link|footprint|frame|body|chassis|odom|odometry|combined|filtered|world|map|imu|camera|color|pose|init|"
    r"optical|ned|frd",
    re.IGNORECASE,
)
"""Words that describe the role of a frame, and not its robot."""


def robot_name(text: str) -> str:
    """Return the text with any characters that a robot's name cannot contain replaced."""
    name = text if valid_name(text) else re.sub(r"[^\w.-]", "_", text, flags=re.ASCII)[:LONGEST_NAME]
    return name if valid_name(name) else f"{UNNAMED}_{name}"[:LONGEST_NAME].rstrip(".")


def robots_of_topics(topics: Collection[str]) -> dict[str, str]:
    """Return the robot of each topic: the first namespace that not all of the topics share."""
    parts = {topic: topic.strip("/").split("/") for topic in topics}
    level = 0
    while len(parts) > 1 and len({p[level] for p in parts.values()}) == 1:
        if any(len(p) <= level + 2 or _COMPONENT.fullmatch(p[level + 1]) for p in parts.values()):
            break
        level += 1
    names = {}
    for topic, p in parts.items():
        if len(p) > level + 1:
            names[topic] = UNNAMED if _COMPONENT.fullmatch(p[level]) else robot_name(p[level])
        else:  # The robot's name may be part of the topic's last segment, as in /odom_ugv1 or /ugv1_odom.
            rest = re.sub(r"^odom(etry)?_?|_?odom(etry)?$", "", p[-1])
            is_named = rest != p[-1] and re.search(r"\d", rest)
            names[topic] = robot_name(UNNAMED + rest if rest.isdigit() else rest) if is_named else UNNAMED
    for topic, p in parts.items():
        if len(p) == level + 2 and p[level].startswith("odom") and re.search(r"\d", p[-1]):  # /odom/ugv1
            names[topic] = robot_name(p[-1])
    return names


def robot_of_frame(frame: str) -> str:
    """Return the robot that a frame such as ``ugv1/base_link`` or ``ugv1_odom`` names, or an empty string."""
    namespace, _, last = frame.strip("/").rpartition("/")
    name = namespace.rpartition("/")[2] or "_".join(w for w in last.split("_") if not _FRAME_WORD.fullmatch(w))
    return robot_name(UNNAMED + name if name.isdigit() else name) if name else ""


def robot_in_topic(topic: str, robots: Collection[str]) -> str | None:
    """Return the first of ``robots`` whose name is a namespace of the topic, or None.

    If the bag has only one robot and does not name it, every topic belongs to that robot.
    """
    if list(robots) == [UNNAMED]:
        return UNNAMED
    return next((part for part in topic.split("/") if part in robots), None)


def robots_by_number(robots: Collection[str]) -> Mapping[str, str]:
    """Map the last number in each robot's name to that robot, as "2" to "ugv2".

    It is empty unless the numbers differ.
    """
    numbers = {str(int(found[-1])): robot for robot in robots if (found := re.findall(r"\d+", robot))}
    return numbers if len(numbers) == len(robots) else {}
