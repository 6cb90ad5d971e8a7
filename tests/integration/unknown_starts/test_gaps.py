"""After a gap in the sensor data, no robot is located at a wrong pose, and all are relocalized."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from dgorl import Displacement, Odometry
from dgorl.estimate import Estimate
from dgorl.logs.log import Log
from dgorl.measurements import known_at
from dgorl.sensing.kinds import robots_of
from tests.support.driven import (
    LOCATED,
    delayed_estimates,
    estimates_of,
    is_accurate,
    position_error,
    random_walk_log,
    update_times,
)
from tests.support.sweeps import slow

pytestmark = pytest.mark.long

CENTERS = [[0, 0], [7, 1], [2, 6], [8, 7]]
BEGIN = 17.0


def silenced(log: Log, robots: Sequence[str], begin: float, end: float) -> Log:
    """Return the log without the measurements of these robots between ``begin`` and ``end`` [s]."""

    def is_kept(m) -> bool:
        robot = m.robot if isinstance(m, Displacement) else robots_of(m)[0]
        inside = m.start >= begin and m.end <= end if isinstance(m, Displacement) else begin < m.stamp <= end
        return not (robot in robots and inside)

    return replace(log, measurements=tuple(m for m in log.measurements if is_kept(m)))


def affected_peers(log: Log, robots: Sequence[str]) -> list[str]:
    """Return the peers whose pose relative to r1 is lost after a gap of these robots."""
    return [peer for peer in log.robots[1:] if {"r1", peer} & set(robots)]


def is_located_by_odometry(peer) -> bool:
    """A robot whose odometry has failed may be located as a tag, which ``assert_never_wrong`` checks too."""
    return peer.status in LOCATED and peer.reason_code != "tag"


def assert_never_wrong(log: Log, estimates: Sequence[Estimate]) -> None:
    """Assert that no located peer has an error above both 1 m and 4 σ."""
    for estimate in estimates:
        for peer, peer_estimate in estimate.items():
            if peer_estimate.status in LOCATED:
                error, _, sigma = position_error(log, estimate, peer)
                assert error < max(1.0, 4 * sigma), (estimate.stamp, peer)


@pytest.mark.parametrize(
    ("robots", "gap", "seed"),
    [(["r3"], 2.0, 1), (["r1"], 4.5, 2), *slow((["r2"], 9.0, 3)), (["r1", "r2", "r3", "r4"], 2.5, 6)],
    ids=["a peer", "the ego, first by name", "long", "all robots at once"],
)
def test_after_a_gap_only_its_radio_locates_a_robot_until_relocalized(robots: list[str], gap: float, seed: int) -> None:
    log = silenced(random_walk_log(CENTERS, 60, seed=seed), robots, BEGIN, BEGIN + gap)
    estimates = estimates_of(log, update_times(0.5, 60))
    reason = estimates[int((BEGIN + gap) * 2) + 2][affected_peers(log, robots)[0]].reason
    assert f"for {gap:.1f} s until {BEGIN + gap:.1f} s" in reason
    just_after = [e for e in estimates if BEGIN + gap < e.stamp <= BEGIN + gap + 2.0]
    affected = affected_peers(log, robots)
    assert estimates[int(BEGIN * 2) - 1]["r2"].status in LOCATED, "the peer must be located before the gap"
    assert not any(is_located_by_odometry(e[peer]) for e in just_after for peer in affected)
    assert_never_wrong(log, estimates)
    for peer in log.robots[1:]:
        assert estimates[-1][peer].status in LOCATED
        assert is_accurate(log, estimates[-1], peer)


@pytest.mark.parametrize(("robot", "jump"), [("r2", (9.0, -3.0, 0.1)), ("r1", (0.2, 0.0, 8.0))], ids=["peer", "ego"])
def test_an_odometry_jump_is_rejected_and_the_robot_relocalized(robot: str, jump: tuple[float, float, float]) -> None:
    log = random_walk_log(CENTERS, 50, seed=7)
    at = next(k for k, m in enumerate(log.measurements) if isinstance(m, Odometry | Displacement)
              and m.robot == robot and m.start >= 22.0)  # fmt: skip
    row = log.measurements[at]
    v, _, omega = (value / 0.1 for value in jump)
    jumped = replace(row, dx=jump[0], dy=jump[1], dtheta=0.2) if abs(jump[2]) < 4 else None
    rows = [jumped] if jumped else [Odometry(robot, row.start, row.start + 0.1, v, omega)]
    broken = replace(log, measurements=(*log.measurements[:at], *rows, *log.measurements[at + 1 :]))
    estimates = estimates_of(broken, update_times(0.5, 50))
    estimate = estimates[int(23.5 * 2) - 1]
    assert estimate.rejected == {f"odometry of {robot} faster than the limits": 1}
    assert not is_located_by_odometry(estimate["r2"])
    assert f"odometry of {robot} jumped faster than its limits at 22.0 s" in estimate["r2"].reason
    assert_never_wrong(log, estimates)
    assert is_accurate(log, estimates[-1], "r2", tolerance_m=1.5)


def test_other_robots_stay_located_during_a_gap() -> None:
    log = random_walk_log(CENTERS, 45, seed=5)
    estimates = estimates_of(silenced(log, ["r2"], BEGIN, BEGIN + 3.0), update_times(0.5, 45))
    for estimate in estimates[int(BEGIN * 2) :]:
        for peer in ("r3", "r4"):
            assert estimate[peer].status in LOCATED
            assert is_accurate(log, estimate, peer, tolerance_m=1.7)


def test_a_gap_has_no_lasting_effect_once_late_odometry_fills_it() -> None:
    """Odometry that arrives out of order leaves a temporary gap."""
    log = random_walk_log(CENTERS[:3], 40, seed=6)
    rows = [m for m in log.measurements if isinstance(m, Displacement) and m.robot == "r2" and 20 <= m.start < 24]
    late = [known_at(m) + (6.0 if m in rows else 0.0) for m in log.measurements]
    punctual = [known_at(m) for m in log.measurements]
    stamps = update_times(0.5, 40.0, since=29.5)
    assert delayed_estimates(log.measurements, late, log, stamps) == delayed_estimates(
        log.measurements, punctual, log, stamps
    )
    during = [26.0]
    assert delayed_estimates(log.measurements, late, log, during) != delayed_estimates(
        log.measurements, punctual, log, during
    )
