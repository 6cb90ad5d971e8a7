"""No located pose is wrong while a robot's odometry is late, missing, frozen or jumping."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from itertools import combinations
from math import dist, inf, sin

import numpy as np
import pytest

from dgorl import Displacement, Localizer, PeerEstimate, Range, ReasonCode, Status, se2
from dgorl.measurements import Measurement, Start, start_priors
from dgorl.se2 import Array
from dgorl.tools.evaluation.records import LOCATED

STARTS = {"r1": (0.0, 0.0, 0.0), "r2": (9.0, 1.0, 0.4), "r3": (6.0, -9.0, 0.2)}
EVENT = 200
"""The number of the step of 0.1 s at which a robot's trouble begins."""


@dataclass
class Drive:
    """Three robots weave, except that ``robot`` has the ``twist`` for ``lasts`` steps from the event on.

    Meanwhile, its odometry is late by ``delay`` steps, or ``report`` gives the step that it reports instead.
    """

    robot: str
    twist: tuple[float, float]
    lasts: int
    delay: float = 0
    report: Callable[[int, Array], Array] = lambda _, step: step
    range_error: Callable[[int], float] = lambda _: 0.0
    poses: list[dict[str, Array]] = field(default_factory=list)
    arrivals: list[tuple[float, Measurement]] = field(default_factory=list)

    def __post_init__(self) -> None:
        rng, poses = np.random.default_rng(3), {name: np.array(pose) for name, pose in STARTS.items()}
        self.poses = [dict(poses)]
        self.arrivals = [(0, m) for m in start_priors({name: Start(0.0, pose) for name, pose in STARTS.items()})]
        for k in range(EVENT + 250):
            is_during = EVENT <= k < EVENT + self.lasts
            for phase, name in enumerate(STARTS):
                is_troubled = is_during and name == self.robot
                v, omega = self.twist if is_troubled else (0.45, 0.3 * sin(k / 20 + 2 * phase))
                step = np.array(se2.arc((v, 0.0, omega), 0.1))
                poses[name] = se2.compose(poses[name], step)
                step = step + rng.normal(0.0, 3e-4, 3)
                step = self.report(k - EVENT, step) if is_troubled else step
                is_late = name == self.robot and EVENT <= k < EVENT + 60
                due = (
                    k + 1 + (self.delay if is_late or (name == self.robot and k >= EVENT and self.delay == inf) else 0)
                )
                self.arrivals.append((due, Displacement(name, k / 10, (k + 1) / 10, *step)))
            for a, b in combinations(STARTS, 2):
                error = rng.normal(0.0, 0.05) + (self.range_error(k - EVENT) if self.robot in (a, b) else 0.0)
                self.arrivals.append((k + 1, Range(a, b, (k + 1) / 10, dist(poses[a][:2], poses[b][:2]) + error, 0.08)))
            self.poses.append(dict(poses))

    def localizer(self, until: int) -> Localizer:
        localizer = Localizer("r1")
        for due, m in self.arrivals:
            if due <= until:
                localizer.add(m)
        return localizer

    def error(self, k: int, name: str, peer: PeerEstimate) -> tuple[float, float]:
        """Return a peer's position error in meters and in standard deviations."""
        error = (peer.pose - se2.between(self.poses[k]["r1"], self.poses[k][name]))[:2]
        return float(np.hypot(*error)), float(np.sqrt(error @ np.linalg.solve(peer.covariance[:2, :2], error)))


def frozen(twist: tuple[float, float], lasts: int) -> Callable[[int, Array], Array]:
    return lambda k, _: np.array(se2.arc((twist[0], 0.0, twist[1]), lasts / 10)) * (k == lasts - 1)


CASES: dict[str, Callable[[], Drive]] = {
    "own input late": lambda: Drive("r1", (0.6, -1.4), 25, delay=25),
    "own input slightly late": lambda: Drive("r1", (0.6, 1.3), 17, delay=7),
    "peer late": lambda: Drive("r2", (-0.9, 0.2), 50, delay=45),
    "own pose frozen": lambda: Drive("r1", (0.0, -0.9), 30, report=frozen((0.0, -0.9), 30)),
    "peer's pose frozen": lambda: Drive("r3", (0.7, 0.4), 40, report=frozen((0.7, 0.4), 40)),
    "own heading reset": lambda: Drive("r1", (0.45, 0.0), 1, report=lambda _, step: np.add(step, (0.0, 0.0, 2.0))),
    "peer's heading reset": lambda: Drive("r2", (0.45, 0.0), 1, report=lambda _, step: np.add(step, (0.0, 0.0, -1.3))),
}


@pytest.mark.long
@pytest.mark.parametrize("case", CASES)
def test_no_located_pose_is_wrong_and_the_team_recovers(case: str) -> None:
    drive = CASES[case]()
    localizer = drive.localizer(EVENT - 1)
    for k in range(EVENT, EVENT + 251):
        for m in (m for due, m in drive.arrivals if due == k):
            localizer.add(m)
        estimate = localizer.predict(k / 10) if k % 5 else localizer.update(k / 10)
        for name in ("r2", "r3"):
            if estimate[name].status in LOCATED:
                meters, sigmas = drive.error(k, name, estimate[name])
                assert meters < 1.0 or sigmas < 5.0, (k, name)
            assert estimate[name].status is Status.TRACKED or EVENT < k < EVENT + 200
    assert estimate == drive.localizer(EVENT + 250).update(estimate.stamp)


def test_ranges_correct_a_peer_whose_odometry_is_missing() -> None:
    """The peer reverses, so its prediction is 2.5 m off. One outlier among the ranges does no harm."""
    drive = Drive("r2", (-0.8, 0.0), 100, delay=inf, range_error=lambda k: 6.0 * (k == 19))
    localizer = drive.localizer(EVENT + 20)
    estimate = localizer.update(22.0)
    assert estimate["r2"].status is Status.POSITION
    assert drive.error(EVENT + 20, "r2", estimate["r2"])[0] < 0.9
    assert drive.error(EVENT + 20, "r2", estimate["r2"])[1] < 3.0
    alone = replace(drive, twist=(0.45, 0.0)).localizer(EVENT + 20).update(22.0)
    np.testing.assert_array_equal(estimate["r3"].pose, alone["r3"].pose)
    assert drive.error(EVENT + 24, "r2", localizer.predict(22.4)["r2"])[1] < 3.0


@pytest.mark.long
@pytest.mark.parametrize("twist", [(-1.0, 0.0), (-0.9, 0.1), (1.0, 0.3), (0.0, 0.0)])
def test_a_peer_that_leaves_its_prediction_far_behind_is_never_located_wrongly(twist: tuple[float, float]) -> None:
    drive = Drive("r2", twist, 100, delay=inf)
    localizer = drive.localizer(EVENT + 100)
    for k in range(EVENT, EVENT + 100, 5):
        if (peer := localizer.update(k / 10)["r2"]).status in LOCATED:
            assert drive.error(k, "r2", peer)[1] < 4.5, k


def test_a_prediction_does_not_repeat_the_motion_that_ranges_have_corrected() -> None:
    drive = Drive("r2", (-0.8, 0.0), 100, delay=21)
    localizer = drive.localizer(EVENT + 20)
    localizer.update(22.0)
    for _, m in drive.arrivals:
        localizer.add(m)
    meters, sigmas = drive.error(EVENT + 21, "r2", localizer.predict(22.1)["r2"])
    assert meters < 1.0
    assert sigmas < 3.0


def test_a_peer_without_odometry_is_followed_at_twice_its_top_speed() -> None:
    drive = Drive("r2", (4.5, 0.0), 100, delay=inf)
    peer = drive.localizer(EVENT + 20).update(22.0)["r2"]
    assert peer.status is Status.POSITION
    assert drive.error(EVENT + 20, "r2", peer)[0] < 0.9


def test_ranges_that_rule_out_the_prediction_end_the_status() -> None:
    """The peer must be too fast to be followed as a tag, because a fitting position is no contradiction."""
    estimate = Drive("r2", (20.0, 0.0), 100, delay=inf).localizer(EVENT + 15).update(21.5)
    assert (estimate["r2"].status, estimate["r2"].reason_code) == ("unobservable", ReasonCode.PREDICTION_CONTRADICTED)
    assert estimate["r3"].status is Status.TRACKED
