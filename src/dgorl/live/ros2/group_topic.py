"""The groups of a guarded robot, which arrive on a topic as YAML text."""

import logging
from collections.abc import Callable

from dgorl.errors import ConfigurationError
from dgorl.guard.groups.group import Group, check_groups
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.io.text import brief, printable
from dgorl.io.yaml_files import PlainYamlError, plain_yaml
from dgorl.live.ros2.decoding import MessageTypes, UndecodableMessage, decode
from dgorl.live.ros2.middleware import Node

TEXT = "std_msgs/msg/String"
_EXAMPLE = "write [{leader: r1, slots: {r2: [0, 1.5]}}], or [] for none"

log = logging.getLogger("dgorl.ros2")


class GroupTopic:
    """Reads the declarations on a ``topic``. ``take`` gets each in another thread, or why it is unusable."""

    def __init__(self, node: Node, topic: str, take: Callable[[list[Group] | Intervention], None]) -> None:
        self._take = take
        self._layout = MessageTypes().layouts(TEXT)[0]
        node.subscribe(topic, TEXT, self._receive, False, reliable=True)

    def _receive(self, raw: bytes) -> None:
        try:
            self._take(_read_groups(decode(self._layout, TEXT, raw).data))
        except (UndecodableMessage, PlainYamlError, ConfigurationError, TypeError) as error:
            reason = f"the groups are invalid: {printable(brief(str(error)))}; {_EXAMPLE}"
            log.warning("a group stops the robot", extra={"fields": {"why": reason}})
            self._take(Intervention(InterventionCause.INVALID_COMMAND, reason))


def _read_groups(text: str) -> list[Group]:
    entries, _ = plain_yaml(text)
    if not isinstance(entries, list) or not all(isinstance(each, dict) for each in entries):
        raise ConfigurationError("they are no list of groups")
    groups = [Group(**each) for each in entries]
    check_groups(groups)
    return groups
