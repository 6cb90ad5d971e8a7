"""Until ranges have shown a robot's turn scale, its heading covers every model that its odometry type allows."""

from itertools import product
from math import pi

import numpy as np
import pytest

from dgorl import Configuration, Localizer, Odometry, Range, se2
from dgorl.measurements import Start, start_priors

PARKED = {f"p{k}": (x, y, 0.0) for k, (x, y) in enumerate(product((-9.0, -3.0, 3.0, 9.0), (-8.0, 6.0, 12.0)))}
"""So many robots leave the mixture no room for the odometry models of each."""
STEP_S = 0.5
STRAIGHT, TURN = [(0.5, 0.0)] * 12, [(0.0, pi / 4)] * 4
FIRST_TURN_S, SECOND_TURN_S = 8.0, 16.0


def heading_errors(turn_scale, **settings):
    """Return the error and the σ of the heading in which the driving robot sees a peer, after each of its turns."""
    localizer = Localizer("r", Configuration(**settings))
    poses = {name: np.array(pose) for name, pose in {"r": (0.0, 0.0, 0.0), **PARKED}.items()}
    for prior in start_priors({name: Start(0.0, tuple(pose)) for name, pose in poses.items()}):
        localizer.add(prior)
    found = []
    for k, (v, omega) in enumerate([*STRAIGHT, *TURN, *STRAIGHT, *TURN], 1):
        now = k * STEP_S
        poses["r"] = se2.compose(poses["r"], se2.exp(STEP_S * np.array([v, 0.0, turn_scale * omega])))
        localizer.add(Odometry("r", now - STEP_S, now, v, omega))
        for name in PARKED:
            localizer.add(Odometry(name, now - STEP_S, now, 0.0, 0.0))
            localizer.add(Range("r", name, now, float(np.hypot(*(poses[name] - poses["r"])[:2])), 0.05))
        if now in (FIRST_TURN_S, SECOND_TURN_S):
            peer = localizer.update(now)["p0"]
            found.append((abs(se2.wrap(peer.pose[2] + poses["r"][2])), peer.covariance[2, 2] ** 0.5))
    return found


def errors_in_turn(turn_scales):
    """Return the heading error of each robot in σ after its first turn. They maneuver one after the other."""
    names = [f"r{k}" for k in range(len(turn_scales))]
    poses = {name: np.array([3.0 * k - 6.0, -2.0, 0.0]) for k, name in enumerate(names)}
    poses |= {name: np.array(pose) for name, pose in list(PARKED.items())[::3]}
    localizer = Localizer("p0", Configuration())
    for prior in start_priors({name: Start(0.0, tuple(pose)) for name, pose in poses.items()}):
        localizer.add(prior)
    now = 0.0
    found = []
    for name, turn_scale in zip(names, turn_scales, strict=True):
        for k, (v, omega) in enumerate([*TURN, *STRAIGHT, *TURN, *STRAIGHT], 1):
            now += STEP_S
            poses[name] = se2.compose(poses[name], se2.exp(STEP_S * np.array([v, 0.0, turn_scale * omega])))
            localizer.add(Odometry(name, now - STEP_S, now, v, omega))
            for other in sorted(poses.keys() - {name}):
                localizer.add(Odometry(other, now - STEP_S, now, 0.0, 0.0))
                localizer.add(Range(name, other, now, float(np.hypot(*(poses[other] - poses[name])[:2])), 0.05))
            if k == len(TURN):
                peer = localizer.update(now)[name]
                found.append(abs(se2.wrap(peer.pose[2] - poses[name][2])) / peer.covariance[2, 2] ** 0.5)
    return found


@pytest.mark.parametrize("turn_scales", [(0.6, 1.0), (1.0, 1.0, 0.6, 1.0)])
def test_one_robot_that_skids_does_not_make_the_next_one_confidently_wrong(turn_scales):
    *earlier, last = errors_in_turn(turn_scales)
    assert max(earlier) < 3
    assert last < 2


def test_a_robot_that_skids_is_not_confidently_wrong_in_its_turns():
    for error, sigma in heading_errors(0.6):
        assert error < 4 * sigma


def test_the_doubt_ends_once_the_ranges_have_shown_the_turn_scale():
    (_, first), (_, second) = heading_errors(1.0)
    assert second < first / 2


@pytest.mark.parametrize("odometry_type", ["differential", "omnidirectional"])
def test_a_type_that_cannot_skid_raises_no_doubt(odometry_type):
    (_, undeclared), _ = heading_errors(1.0)
    (_, declared), _ = heading_errors(1.0, odometry={"default": odometry_type})
    assert declared < undeclared
