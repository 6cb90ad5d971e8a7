"""Beacons share one pose across all slots. The resulting bordered matrix is compared with dense algebra."""

from dataclasses import dataclass

import numpy as np
import pytest

from dgorl import _core, se2

Array = np.ndarray
SLOTS = 5


@dataclass
class Team:
    """The poses of moving robots and stationary beacons in ``SLOTS`` time slots. A body is a robot or a beacon."""

    robots: int
    beacons: int
    poses: Array
    slots: Array
    first_beacon_pose: Array

    def pose(self, body: int, slot: int) -> int:
        """Return the pose index of a robot or beacon in one time slot. Beacons are numbered after the robots."""
        return body * SLOTS + slot

    def graph(self, first: int = 0, last: int = SLOTS) -> _core.Graph:
        """Return the graph with the factors whose older pose is in a slot from ``first`` to ``last``."""
        fixed = np.zeros(len(self.poses), bool)
        graph = _core.Graph(self.slots, fixed, self.first_beacon_pose)
        rng = np.random.default_rng(1)
        steps, pairs = [], []
        for slot in range(SLOTS):
            for robot in range(self.robots):
                if slot + 1 < SLOTS:
                    steps.append((self.pose(robot, slot), self.pose(robot, slot + 1)))
                others = rng.choice(self.robots + self.beacons, size=3, replace=False).tolist()
                pairs += [(self.pose(robot, slot), self.pose(other, slot)) for other in others if other != robot]
        # A range between beacons belongs to its slot, too.
        pairs.append((self.pose(self.robots, 1), self.pose(self.robots + 1, 1)))
        steps, pairs = (np.array(self._within(rows, first, last)).reshape(-1, 2) for rows in (steps, pairs))
        i, j = steps.T
        information = np.tile(np.diag([100.0, 120.0, 300.0]), (len(i), 1, 1))
        graph.add_odometry(i, j, se2.between(self.poses[i], self.poses[j]) + 0.01, information)
        i, j = pairs.T
        nothing, one = np.zeros((len(i), 2)), np.full(len(i), 0.3)
        distance = np.hypot(*(self.poses[i, :2] - self.poses[j, :2]).T) + 0.05
        graph.add_ranges(i, j, nothing, nothing, 0 * one, distance, one, _core.CAUCHY, 2.0)
        moving = i < self.robots * SLOTS
        i, j = i[moving], j[moving]
        graph.add_bearings(i, j, np.zeros((len(i), 3)), nothing[moving], 0 * one[moving], one[moving])
        return graph

    def _within(self, rows: list[tuple[int, int]], first: int, last: int) -> list[tuple[int, int]]:
        return [row for row in rows if first <= min(self.slots[list(row)]) < last]

    def add_prior_to(self, graph: _core.Graph, slot: int = 0) -> None:
        """Add a prior that determines the pose of every robot and beacon in one time slot."""
        members = np.array([self.pose(body, slot) for body in range(self.robots + self.beacons)])
        size = 3 * len(members)
        graph.add_prior(-1, members, self.poses[members], 0.2 * np.eye(size), np.zeros(size))


def team(robots: int, beacons: int) -> Team:
    rng = np.random.default_rng(robots)
    start = rng.uniform(0, 10, (robots + beacons, 1, 3))
    path = np.cumsum(rng.uniform(-0.5, 0.5, (robots + beacons, SLOTS, 3)), axis=1)
    path[robots:] = 0.0
    bodies = np.repeat(np.arange(robots + beacons), SLOTS)
    first_beacon_pose = np.where(bodies < robots, -1, bodies * SLOTS)
    return Team(
        robots, beacons, (start + path).reshape(-1, 3), np.tile(np.arange(SLOTS), robots + beacons), first_beacon_pose
    )


SIZES = pytest.mark.parametrize(("robots", "beacons"), [(3, 2), (2, 7), (36, 4), (4, 34)])


@SIZES
def test_solutions_match_dense_algebra(robots: int, beacons: int) -> None:
    """The large sizes exercise the routine that is used for large panels and borders."""
    t = team(robots, beacons)
    graph = t.graph()
    t.add_prior_to(graph)
    hessian, gradient = graph.hessian(t.poses)
    assert len(gradient) == 3 * (robots * SLOTS + beacons)
    inverse = np.linalg.inv(hessian)
    first = np.where(t.first_beacon_pose < 0, np.arange(len(t.poses)), t.first_beacon_pose)
    at = np.searchsorted(np.unique(first), first)  # The variable block of each pose.
    rows = (3 * at[:, None] + np.arange(3)).ravel()
    full = inverse[np.ix_(rows, rows)]
    np.testing.assert_allclose(graph.covariance(t.poses, np.arange(len(t.poses))), full, atol=1e-9 * full.max())
    step = graph.gauss_newton_step(t.poses)
    np.testing.assert_allclose(step.ravel(), (-inverse @ gradient)[rows], atol=1e-9 * np.abs(step).max())
    # Pairs within a slot, in adjacent slots, and with a beacon in any slot.
    i, j = np.array([(0, 1), (1, 0), (0, SLOTS), (2, -1), (-1, 0), (-1, -2)]).T % len(t.poses)
    pairs = np.stack([3 * i[:, None] + np.arange(3), 3 * j[:, None] + np.arange(3)], axis=1).reshape(len(i), 6)
    found = graph.pair_covariances(t.poses, i, j)
    np.testing.assert_allclose(found, full[pairs[:, :, None], pairs[:, None, :]], atol=1e-9 * full.max())
    nothing = np.zeros(0, np.int64)
    logdet, _ = graph.evidence(t.poses[None], nothing, nothing, np.zeros((0, 3)))
    assert logdet[0] == pytest.approx(np.linalg.slogdet(hessian)[1], abs=1e-6)
    jacobians, sums = np.random.default_rng(0).normal(size=(len(i), 6)), np.arange(len(i)) % 2
    columns = np.zeros((len(full), 2))
    np.add.at(columns, (pairs, sums[:, None]), jacobians)
    variances = graph.sum_variances(t.poses, np.column_stack([i, j]), jacobians, sums, 2)
    np.testing.assert_allclose(variances, np.diag(columns.T @ full @ columns), rtol=1e-7)
    everything = graph.covariance(t.poses, np.arange(len(t.poses)))
    np.testing.assert_allclose(everything, full, atol=1e-9 * full.max())


@SIZES
def test_marginalization_preserves_the_covariance(robots: int, beacons: int) -> None:
    t = team(robots, beacons)
    whole, later = t.graph(), t.graph(first=2)
    t.add_prior_to(whole)
    kept, information, gradient = whole.marginalize(t.poses, 2)
    assert set(kept.tolist()) == {t.pose(body, 2) for body in range(robots + beacons)}
    later.add_prior(-1, kept, t.poses[kept], information, gradient)
    newest = np.array([t.pose(body, SLOTS - 1) for body in range(robots + beacons)])
    # No remaining factor touches the robot poses before that slot.
    old = np.flatnonzero((t.slots < 2) & (t.first_beacon_pose < 0))
    expected = whole.covariance(t.poses, newest)
    hessian, _ = later.hessian(t.poses)
    first = np.unique(np.where(t.first_beacon_pose < 0, np.arange(len(t.poses)), t.first_beacon_pose))
    alive = ~np.isin(first, old)
    rows = np.flatnonzero(np.repeat(alive, 3))
    inverse = np.linalg.inv(hessian[np.ix_(rows, rows)])
    where = {int(pose): k for k, pose in enumerate(first[alive])}
    at = [where[int(t.first_beacon_pose[pose]) if t.first_beacon_pose[pose] >= 0 else int(pose)] for pose in newest]
    picked = (3 * np.array(at)[:, None] + np.arange(3)).ravel()
    np.testing.assert_allclose(inverse[np.ix_(picked, picked)], expected, atol=1e-8 * np.abs(expected).max())


def test_a_beacon_has_the_same_pose_in_all_slots_after_optimization() -> None:
    t = team(3, 2)
    graph = t.graph()
    t.add_prior_to(graph)
    moved = t.poses.copy()
    moved[t.first_beacon_pose >= 0] += np.random.default_rng(0).normal(size=(2 * SLOTS, 3))
    poses = graph.optimize(moved[None]).poses[0]
    for beacon in (3, 4):
        assert (poses[beacon * SLOTS : (beacon + 1) * SLOTS] == poses[beacon * SLOTS]).all()


@pytest.mark.parametrize(
    ("first_beacon_pose", "what"),
    [
        ([-1, 0], "first_beacon_pose: must be -1 or the first"),
        ([-1], "first_beacon_pose: must be empty"),
        ([0, 2], "(row 1)"),
    ],
)
def test_invalid_stationary_pose_indices_are_refused(first_beacon_pose: list[int], what: str) -> None:
    with pytest.raises(ValueError, match=what.replace("(", r"\(").replace(")", r"\)")):
        _core.Graph([0, 1], [False, False], first_beacon_pose)


def test_a_prior_on_two_poses_of_one_beacon_is_refused() -> None:
    graph = _core.Graph([0, 1], [False, False], [0, 0])
    with pytest.raises(ValueError, match="poses of the same beacon"):
        graph.add_prior(-1, [0, 1], np.zeros((2, 3)), np.eye(6), np.zeros(6))
