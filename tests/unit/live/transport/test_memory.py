"""The in-memory network delivers messages to the robots in range."""

from tests.support.live.memory import Air


def test_only_robots_in_range_receive() -> None:
    positions = {f"r{k}": 10 * k for k in range(1, 1001)}

    def receivers(robot: str) -> list[str]:
        return [f"r{k}" for k in (positions[robot] // 10 - 1, positions[robot] // 10 + 1)]

    air = Air(receivers=receivers)
    robots = {name: air.transport(name) for name in positions}
    robots["r5"].send("digest", b"here")
    assert {name for name, robot in robots.items() if robot.poll()} == {"r4", "r6"}
    assert robots["r5"].present() == {"r4", "r6"}
    positions["r5"] = 5000
    robots["r5"].send("digest", b"there")
    assert {name for name, robot in robots.items() if robot.poll()} == {"r499", "r501"}
    robots["r499"].close()
    assert robots["r5"].present() == {"r501"}


def test_two_machines_with_the_same_name_receive_each_others_messages() -> None:
    air = Air(receivers=lambda robot: ())
    one, other = air.transport("r1"), air.transport("r1")
    one.send("digest", b"it is me")
    assert not one.poll()
    assert [message.sender for message in other.poll()] == ["r1"]
    other.close()
    other.send("digest", b"gone")
    assert not one.poll()
