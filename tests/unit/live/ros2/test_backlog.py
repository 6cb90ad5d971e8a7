"""Messages wait for their callbacks in order, and a slow callback loses only old ones."""

import queue

import pytest

from dgorl.live.ros2.backlog import Backlog


def test_a_stop_command_outlasts_a_flood_and_other_topics_lose_nothing() -> None:
    backlog = Backlog(2)
    backlog.put("/moved", b"")
    for command in (b"fast", b"faster", b"slow", b"stop"):
        backlog.put("/wanted", command)
    backlog.put("/odom", b"step")
    received = [backlog.get() for _ in range(4)]
    assert received == [("/moved", b""), ("/wanted", b"slow"), ("/wanted", b"stop"), ("/odom", b"step")]
    backlog.put("/wanted", b"again")
    assert backlog.get() == ("/wanted", b"again")


def test_nothing_is_delivered_after_closing() -> None:
    backlog = Backlog(2)
    backlog.put("/wanted", b"fast")
    backlog.close()
    with pytest.raises(queue.ShutDown):
        backlog.get()
