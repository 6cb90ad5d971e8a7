"""Find the definitions with which a topic's messages can be decoded."""

import threading
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from dgorl.logs.bags.definitions import define, known_types

if TYPE_CHECKING:
    from rosbags.typesys.store import Typestore


class UndecodableMessage(ValueError):
    """The bytes do not match any known definition of the message type."""


class MessageTypes:
    """The candidate definitions of message types. DDS transmits the name of a type, but not its fields.

    ``msgs`` is a folder with the .msg files of custom types. Raises LogError if it does not exist.
    """

    def __init__(self, msgs: Path | None = None) -> None:
        self._msgs = msgs
        self._lock = threading.Lock()
        self._humble = known_types(msgs)
        self._latest: Typestore | None = None

    def layouts(self, message_type: str, installed: Mapping[str, str] | None = None) -> list[Typestore]:
        """Return the candidate definitions (layouts) of a message type, or an empty list if the type is unknown.

        ``installed`` holds the definitions of the local ROS installation, which are the only candidate if given.
        Otherwise a type that contains ``sensor_msgs/Range`` has two layouts, because ROS 2 Iron added the field
        ``variance``. Raises LogError for an invalid .msg file.
        """
        from rosbags.typesys import Stores, get_typestore

        if installed:
            return [store_of(installed)]
        with self._lock:
            self._latest = self._latest or get_typestore(Stores.LATEST)
            stores = [self._humble, self._latest]
            if self._msgs is not None:
                for store in stores:
                    define(store, self._msgs, {message_type})
            return [store for store in stores if message_type in store.fielddefs]


def store_of(definitions: Mapping[str, str]) -> Typestore:
    """Return the layouts of exactly these types, given the text of each one's .msg file."""
    from rosbags.typesys import Stores, get_types_from_msg, get_typestore

    store = get_typestore(Stores.EMPTY)
    for name, text in definitions.items():
        store.register(get_types_from_msg(text, name))
    return store


def decode(store: Typestore, message_type: str, raw: bytes) -> Any:
    """Decode a CDR message. Raises UndecodableMessage."""
    try:
        return store.deserialize_cdr(raw, message_type)
    except Exception as error:  # The generated parser can raise almost anything for malformed bytes.
        raise UndecodableMessage(f"not a valid {message_type}: {error}") from error
