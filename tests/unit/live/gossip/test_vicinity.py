"""In a large team, a robot keeps only the bundles of nearby robots."""

from dgorl.live.gossip.messages import Digest
from dgorl.live.gossip.neighbors import LINGER_S, LINK_TIMEOUT_S, MOST_NEAR, Links, Vicinity
from dgorl.protocol.bundles.keys import Roster

NAMES = [f"r{k}" for k in range(1000)]
ROSTER = Roster("team", dict.fromkeys(NAMES), insecure=True)


def receive_digest(links: Links, robot: str, now: float, *in_range: str, number: int = 0) -> None:
    digest = Digest("team", robot, 1, now, number, b"12345678", [], list(in_range))
    links.note_message(digest, now)
    links.neighbors[robot].digest(digest)


def test_the_vicinity_spans_two_hops() -> None:
    links, vicinity = Links(), Vicinity("r0", ROSTER, 10)
    receive_digest(links, "r1", 0.0, "r0", "r2", "stranger")
    vicinity.update(links, 0.0, pushing=False)
    assert [name for name in (*NAMES, "stranger") if vicinity.wants(name)] == ["r0", "r1", "r2"]
    assert [name for name in NAMES if vicinity.shares(name)] == ["r0", "r1"]
    assert vicinity.in_range(links, 0.0) == ["r1"]


def test_a_departed_robot_is_kept_briefly() -> None:
    links, vicinity = Links(), Vicinity("r0", ROSTER, 10)
    receive_digest(links, "r1", 0.0, "r2")
    vicinity.update(links, 0.0, pushing=False)
    for now in (LINK_TIMEOUT_S, LINK_TIMEOUT_S + LINGER_S - 0.1):
        vicinity.update(links, now, pushing=False)
        assert not vicinity.wants("r2")
        assert vicinity.keeps("r2")
    vicinity.update(links, LINK_TIMEOUT_S + LINGER_S, pushing=False)
    assert not vicinity.keeps("r2")
    assert vicinity.keeps("r0")


def test_a_member_that_lists_the_whole_team_displaces_nobody() -> None:
    links, vicinity = Links(), Vicinity("r0", ROSTER, 10)
    receive_digest(links, "r1", 0.0, *NAMES[:500])
    for robot in ("r2", "r3"):
        receive_digest(links, robot, 0.0, "r998", "r999")
    vicinity.update(links, 0.0, pushing=False)
    assert all(vicinity.wants(name) for name in ("r1", "r2", "r3", "r998", "r999"))
    assert sum(map(vicinity.wants, NAMES)) == MOST_NEAR


def test_the_vicinity_of_a_small_team_is_the_whole_team() -> None:
    for limit in ("all", 1000):
        vicinity = Vicinity("r0", ROSTER, limit)
        assert all(vicinity.keeps(name) and vicinity.wants(name) and vicinity.shares(name) for name in NAMES)
