"""A stand-in for tf2_msgs, which the builds of ROS 2 on PyPI lack. Its message travels as its only transform."""

from __future__ import annotations

from geometry_msgs.msg import TransformStamped


class TFMessage(TransformStamped):
    @classmethod
    def get_fields_and_field_types(cls) -> dict[str, str]:
        return {"transforms": "sequence<geometry_msgs/TransformStamped>"}

    @property
    def transforms(self) -> list[TransformStamped]:
        return [self]

    @transforms.setter
    def transforms(self, values: list[TransformStamped]) -> None:
        (only,) = values
        self.header, self.child_frame_id, self.transform = only.header, only.child_frame_id, only.transform


# The generated C code checks the name of the class.
TFMessage.__module__, TFMessage.__name__ = TransformStamped.__module__, TransformStamped.__name__
