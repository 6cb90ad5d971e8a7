"""In a team larger than ``neighbourhood``, moving robots hold the data from within two hops."""

from hashlib import blake2b

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl.estimator.times import RETENTION_MARGIN_S
from dgorl.live.gossip.epochs import OUTDATED_JOURNAL
from dgorl.live.gossip.gossip import CLEANUP_INTERVAL_S
from dgorl.live.gossip.neighbors import CATCH_UP, HOPS, LINGER_S, LINK_TIMEOUT_S, RECENT_S
from dgorl.live.transport.faults import Faults, topology
from dgorl.protocol.journal.schema import read_data_column
from tests.support.team_network import Disk, Network, Robot, lossy
from tests.support.teams import simulated

LIMIT = 4


class Road(Network):
    """Robots on a line, with r1 at 1, r2 at 2 and so on, and a radio range of 1. ``positions`` may change."""

    def __init__(self, count: int, faults: Faults | None = None, **options: object) -> None:
        super().__init__(count, faults, neighbourhood=LIMIT, **options)  # type: ignore[arg-type]
        self.positions = {name: float(name[1:]) for name in self.names}
        self.change(Faults(**{**vars(self.faults), "reaches": self.reaches}))
        self.start(*self.names)

    def reaches(self, sender: str, receiver: str, now: float) -> bool:
        return abs(self.positions[sender] - self.positions[receiver]) <= 1.0

    def near(self, name: str) -> set[str]:
        return {other for other, position in self.positions.items() if abs(position - self.positions[name]) <= HOPS}

    def created_since(self, name: str, since: float) -> set:
        """Return the bundles that a robot has created in its current epoch after ``since`` [s]."""
        robot = self.robots[name]
        return {n for n, sealed in robot.journal.items() if n[:2] == (name, robot.epoch) and sealed.bundle.cut > since}

    def assert_only_nearby_data_is_held(self, since: float = 0.0, *, but: str = "") -> None:
        """Assert that each robot has all bundles after ``since`` [s] from within two hops, and no others."""
        for name, robot in self.robots.items():
            if name == but:
                continue
            for other in self.robots:
                created = self.created_since(other, since)
                assert created
                assert created & robot.known == (created if other in self.near(name) else set()), f"{name} of {other}"


def held(robot: Robot) -> set[str]:
    return {name for name, _ in robot.gossip.holds()}


@pytest.mark.slow
@pytest.mark.parametrize(("count", "faults", "settle"), [(20, Faults(), 3.0), (10, lossy(seed=1), 25.0)])
def test_robots_hold_only_bundles_from_within_two_hops(count: int, faults: Faults, settle: float) -> None:
    road = Road(count, faults)
    road.run(4.0)
    since = road.now
    road.run(6.0)
    road.quiet = True
    road.run(settle)
    road.assert_only_nearby_data_is_held(since)
    for robot in road.robots.values():
        assert robot.gossip.counts["digest sent"] > 5
        assert held(robot) == road.near(robot.name)


@pytest.mark.long
def test_a_large_team_survives_heavy_loss() -> None:
    """When no link is good, every robot that is received at all counts as a neighbor."""
    road = Road(6, Faults(loss=0.9, seed=2))
    road.run(20.0)
    since = road.now
    road.run(5.0)
    road.quiet = True
    road.run(20.0)
    road.assert_only_nearby_data_is_held(since)


@pytest.mark.slow
def test_a_moving_robot_keeps_only_nearby_data() -> None:
    road = Road(9)
    driver = road.robots["r1"]
    for position in (8.0, 3.0):
        road.positions["r1"] = position
        road.run(LINK_TIMEOUT_S + LINGER_S + CLEANUP_INTERVAL_S)
        since = road.now - 15.0
        road.run(1.0)
        assert held(driver) == road.near("r1")
        for name in road.near("r1"):
            assert len(road.created_since(name, since) - driver.known) <= 1, "only the newest bundle may be in transit"
            assert road.created_since("r1", since) & road.robots[name].known
        kept = sum(numbers.count() for numbers in driver.gossip.holds().values())
        assert kept <= len(road.near("r1")) * 2 * (RECENT_S + RETENTION_MARGIN_S + 1)
    assert driver.gossip.rejected.keys() <= {"epoch not live"}, "only new neighbors relay data before they are accepted"


@pytest.mark.slow
def test_flapping_links_lose_no_data() -> None:
    road = Road(8)
    road.run(10.0)
    r1 = road.robots["r1"]
    for _ in range(3):
        road.positions |= {"r2": 50.0}
        road.run(LINGER_S / 2)
        assert {"r2", "r3"} <= held(r1)
        road.positions |= {"r2": 2.0}
        road.run(5.0)
    road.quiet = True
    road.run(3.0)
    road.assert_only_nearby_data_is_held()


@pytest.mark.long
def test_a_robot_can_restart_at_the_edge_of_radio_range() -> None:
    """Two hops away, a new epoch is accepted, an old one continues, and missed bundles arrive.

    A robot in a new epoch receives enough past data to locate its direct neighbors, and only new data from the others.
    """
    road = Road(8)
    road.run(10.0)
    disk = road.stop("r3")
    road.run(3.0)
    road.start("r3", journal=disk)
    road.run(3.0)
    road.stop("r5")
    road.run(3.0)
    road.start("r5")
    began = road.now
    road.run(5.0)
    since = road.now
    road.run(3.0)
    road.quiet = True
    road.run(3.0)
    road.assert_only_nearby_data_is_held(but="r5")
    road.assert_only_nearby_data_is_held(since)
    assert road.created_since("r4", began - CATCH_UP / 2 + 1.0) <= road.robots["r5"].known
    assert road.robots["r3"].epoch == disk.epoch


@pytest.mark.long
def test_a_conflict_seen_two_hops_away_ends_the_epoch() -> None:
    """Robot r3 resumes an old journal out of range. Only r5, which never receives r3 directly, sees the conflict."""
    road = Road(5)
    road.run(4.0)
    old = road.robots["r3"].disk()
    road.run(3.0)
    for name in ("r1", "r2", "r4"):
        road.stop(name)
    road.run(RECENT_S + RETENTION_MARGIN_S)
    road.stop("r3")
    road.start("r3", journal=old)
    road.start("r1", "r2", "r4")
    road.run(15.0)
    assert road.robots["r3"].endings == [OUTDATED_JOURNAL]
    since = road.now
    road.run(3.0)
    road.quiet = True
    road.run(3.0)
    road.assert_only_nearby_data_is_held(since)
    rejected = [sum(robot.gossip.rejected.values()) for robot in road.robots.values()]
    road.run(3.0)
    assert [sum(robot.gossip.rejected.values()) for robot in road.robots.values()] == rejected, "the proof circulates"


event_lists = st.lists(
    st.tuples(
        st.sampled_from(["kill", "forget", "return", "old journal", "leave", "come back", "change places"]),
        st.integers(0, 6),
        st.integers(0, 6),
        st.sampled_from([1.0, 3.0, 8.0, 30.0]),
    ),
    max_size=8,
)
CONFLICT_BEHIND_A_RELAY = [
    ("kill", 0, 0, 1.0),
    ("leave", 2, 0, 8.0),
    ("kill", 0, 0, 30.0),
    ("kill", 3, 2, 8.0),
    ("old journal", 2, 0, 3.0),
    ("change places", 6, 2, 8.0),
    ("change places", 6, 1, 3.0),
    ("return", 2, 3, 8.0),
]


@pytest.mark.slow
def test_every_robot_is_accepted_after_a_conflict_behind_a_relay() -> None:
    assert_team_recovers(CONFLICT_BEHIND_A_RELAY, 90249, 0.0)


@pytest.mark.slow
@settings(max_examples=4, deadline=None)
@given(event_lists, st.integers(0, 10**6), st.sampled_from([0.0, 0.3]))
def test_every_robot_is_eventually_accepted(events: list[tuple[str, int, int, float]], seed: int, loss: float) -> None:
    assert_team_recovers(events, seed, loss)


def assert_team_recovers(events: list[tuple[str, int, int, float]], seed: int, loss: float) -> None:
    """Assert that after these restarts and moves, robots within two hops have each other's data."""
    road = Road(7, Faults(loss=loss, seed=seed), seed=seed)
    road.run(4.0)
    gone: dict[str, Disk | None] = {}
    older = {name: robot.disk() for name, robot in road.robots.items()}
    for what, one, two, seconds in events:
        name, other = road.names[one], road.names[two]
        if what in ("kill", "forget") and name in road.robots:
            disk = road.stop(name).disk()
            gone[name] = disk if what == "kill" else None
        elif what == "return" and name in gone:
            road.start(name, journal=gone.pop(name))
        elif what == "old journal" and name in road.robots:
            road.stop(name)
            road.start(name, journal=older[name])
        elif what == "leave":
            road.positions[name] = 50.0 + two
        elif what == "come back":
            road.positions[name] = one + 1.0
        elif what == "change places":
            road.positions[name], road.positions[other] = road.positions[other], road.positions[name]
        road.run(seconds)
    for name, journal in gone.items():
        road.start(name, journal=journal)
    road.positions = {name: float(name[1:]) for name in road.names}
    road.run(LINK_TIMEOUT_S + LINGER_S + CLEANUP_INTERVAL_S if loss == 0.0 else 40.0)
    since = road.now
    road.run(5.0)
    road.quiet = True
    road.run(10.0 if loss == 0.0 else 30.0)
    road.assert_only_nearby_data_is_held(since)


def test_small_teams_ignore_the_neighborhood_setting() -> None:
    def traffic_digest(neighbourhood: int | str) -> bytes:
        network, digest = Network(4, lossy(seed=5), seed=5, neighbourhood=neighbourhood), blake2b()  # type: ignore[arg-type]
        network.taps.append(lambda robot, out: digest.update(f"{robot}{out.channel}".encode() + out.payload))
        network.start(*network.names)
        network.run(10.0)
        return digest.digest()

    assert traffic_digest(4) == traffic_digest("all") != traffic_digest(3)


@pytest.mark.slow
def test_agents_estimate_and_journal_nearby_robots(lab: type) -> None:
    """Five agents in a line estimate from the data within two hops, also after a restart."""
    log = simulated(robots=5, steps=24, sensors=("range",), seed=3)
    team = lab(log, Faults(reaches=topology("line", log.robots)), neighbourhood=3)
    for robot in log.robots:
        team.start(robot)
    team.run(6.0)
    team.stop("r1")
    team.run(7.0)
    team.start("r1")
    team.run(12.0)
    near = {"r1": {"r1", "r2", "r3"}, "r3": set(log.robots), "r5": {"r3", "r4", "r5"}}
    for robot, known in near.items():
        assert {robot for robot, _ in read_data_column(team.reports[robot][-1].data)} == known
