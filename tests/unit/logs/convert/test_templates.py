"""A template of an MCAP message gives the bytes that the serializer gives."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl.logs.convert.mcap import FORMAT_VERSION
from dgorl.logs.convert.messages import MessageFactory, MessageTemplate

pytest.importorskip("rosbags")

FLOATS = st.floats(allow_nan=False)


@given(st.text("abc_/", max_size=9), st.integers(0, 2**31 * 10**9 - 1), FLOATS, FLOATS)
def test_a_template_equals_the_serializer_at_every_alignment(frame: str, at: int, x: float, y: float) -> None:
    make = MessageFactory(FORMAT_VERSION)

    def build(at: int, x: float, y: float) -> Any:
        return make("geometry_msgs/msg/PointStamped", make.header(at, frame), make("geometry_msgs/msg/Point", y, x, y))

    template = MessageTemplate(make, "/point", build, 2)
    assert template(at, (x, y)) == make.timed(at, "/point", build(at, x, y))
