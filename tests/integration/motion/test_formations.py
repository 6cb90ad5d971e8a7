"""Teams that drive in formation: all robots have the same velocity, so no range changes."""

from collections.abc import Sequence
from itertools import combinations
from pathlib import Path

import numpy as np
import pytest

from dgorl import Configuration, Odometry, Range, _core, se2
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Start
from dgorl.replay import replay
from dgorl.tools.evaluation.metrics import position_nees
from dgorl.tools.evaluation.records import collect

pytestmark = pytest.mark.long

ABREAST, COLUMN, WEDGE = ((0, 0), (0, 2), (0, 4)), ((0, 0), (3, 0), (6, 0)), ((0, 0), (8, 5), (0, 10), (-5, 4))
STEP, SPEED, RANGE_SIGMA = 0.1, 0.5, 0.1


def formation(
    seed: int,
    positions: Sequence[tuple[float, float]],
    noise: float = 0.35,
    until: float = np.inf,
    seconds: float = 120.0,
) -> Log:
    """Return the log of a formation.

    ``noise`` is the odometry noise as a share of the default. The robots scatter at the time ``until`` [s].
    """
    rng, stamps = np.random.default_rng(seed), np.arange(round(seconds / STEP) + 1) * STEP
    measurements: list[Odometry | Range] = []
    truth = {}
    for k, position in enumerate(positions):
        name, t = f"r{k + 1}", stamps[:-1]
        turn = np.where(t < until, 0.0, 0.4 * np.sin(t / (3 + k) + 2 * k))
        twists = np.column_stack([np.full(len(t), SPEED), np.zeros(len(t)), turn])
        truth[name] = np.column_stack([stamps, _core.chain([*position, 0.0], se2.exp(twists * STEP))])
        reported = twists[:, ::2] + noise * rng.normal(0.0, (0.06, 0.04), (len(t), 2)) * (SPEED / STEP) ** 0.5
        measurements += [Odometry(name, *row) for row in np.column_stack([t, stamps[1:], reported]).tolist()]
    for a, b in combinations(truth, 2):
        ranges = np.abs(np.hypot(*(truth[a] - truth[b])[:, 1:3].T) + rng.normal(0.0, RANGE_SIGMA, len(stamps)))
        measurements += [Range(a, b, t, r, RANGE_SIGMA) for t, r in np.column_stack([stamps, ranges])[::2].tolist()]
    starts = {name: Start(0.0, tuple(trajectory[0, 1:].tolist())) for name, trajectory in truth.items()}
    return Log(Path(f"formation-{seed}"), tuple(truth), in_order(measurements), truth, starts=starts)


@pytest.mark.slow
def test_a_long_straight_run_does_not_turn_the_formation_to_fit_noise() -> None:
    """After 150 m, the covariance says how uncertain the formation's rotation is.

    The tracker learns how low this noise is, so the peers may stay located. Even then, the mean of three headings with
    0.01 rad/√m drifts by 0.07 rad, which is 0.25 m at this distance.
    """
    log = formation(0, ((0, 0), (-2, 3), (-2, -3)), noise=0.25, seconds=300.0)
    for record in collect(replay(log, Configuration(period=5.0), egos=("r1",)), log.truth).between_robots():
        assert (position_nees(record)[record.t > 0] < 6.0).all()
        assert (np.linalg.eigvalsh(record.covariance[record.t > 250.0, :2, :2])[:, 1] > 0.25**2).all()


@pytest.mark.parametrize(("positions", "noise"), [(ABREAST, 0.35), (COLUMN, 1.0)])
def test_a_straight_run_does_not_shrink_the_odometry_scales(positions, noise) -> None:
    """The robots differ only by their noise, which smaller scales would explain away."""
    *_, last = replay(formation(1, positions, noise, seconds=70.0), Configuration(period=5.0), egos=("r1",))
    scales = [each.value for each in last.estimates["r1"].calibration.parameters if each.name.endswith("_scale")]
    assert scales == pytest.approx([1.0] * len(scales), abs=0.1)
    assert len(scales) >= 2 * len(positions)
