"""Area coverage: each robot sweeps its share of the hall in lanes. Then it helps to finish those of failed robots."""

import numpy as np

from dgorl import Estimate, Guard, Progress, Status, se2

# The points of the lanes as x + iy, in the team frame, which begins where r1 was switched on
LANES = [x + 1j * np.arange(-7.0, 7.1)[:: -1 if k % 2 else 1] for k, x in enumerate(np.arange(-2.0, 21.1))]
POINTS = np.concatenate(LANES)
REACH = 0.45  # A point is swept once a robot has come this close, in meters.
SPEED = 0.5  # m/s
SILENCE_S = 5.0  # A robot without odometry for this long has failed.


class Coverage:
    """The controller of one robot. It needs no messages, because it sees where its peers have been."""

    def __init__(self) -> None:
        self.guard = Guard()
        self.is_swept = np.zeros(len(POINTS), bool)
        self.is_done = False

    def __call__(self, estimate: Estimate) -> tuple[float, float]:
        team = sorted({estimate.robot, *estimate} - {"world"})
        alive = [name for name in team if estimate[name].age < SILENCE_S]
        for name in alive:
            if (place := locate(estimate, name)) is not None:
                self.is_swept |= abs(POINTS - place) < REACH
        shares = dict(zip(team, np.array_split(np.arange(len(POINTS)), len(team)), strict=True))
        part = alive.index(estimate.robot)
        extra = [np.array_split(shares[name], len(alive))[part] for name in team if name not in alive]
        route = [k for k in np.concatenate([shares[estimate.robot], *extra]) if not self.is_swept[k]]
        self.is_done = not route
        if self.is_done:
            return self.guard.filter(estimate, 0.0, 0.0)
        goal = POINTS[route[0]]
        command = self.guard.go_to(estimate, goal.real, goal.imag, SPEED, frame="team")
        here = locate(estimate, estimate.robot)
        if self.guard.progress is Progress.BLOCKED and here is not None and abs(goal - here) < 4.0:
            self.is_swept[route[0]] = True  # Something stands on it.
        return command


def locate(estimate: Estimate, name: str) -> complex | None:
    """Return the position of a robot in the team frame, if that is known."""
    peer = estimate[name]
    if estimate.team_pose is None or peer.status is not Status.TRACKED or peer.pose is None:
        return None
    x, y, _ = se2.compose(estimate.team_pose.pose, peer.pose)
    return complex(x, y)
