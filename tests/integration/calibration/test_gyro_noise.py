"""The tracker can raise the noise of a gyro that errs in proportion to its turns, as recorded ones do."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Odometry
from tests.support.driven import CHI2_95, position_error
from tests.support.errands import errand_log, follow


def coverage(seed):
    slaloms = [[(4, 0.5, (0.6 + 0.1 * k) * (1 if (leg + k) % 3 else -1)) for leg in range(12)] for k in range(3)]
    log = errand_log(slaloms)
    random = np.random.default_rng(seed)

    def disturb(m):
        return replace(m, omega=m.omega * random.normal(1.0, 0.2), gyro_aided=True) if isinstance(m, Odometry) else m

    estimates, _ = follow(replace(log, measurements=tuple(map(disturb, log.measurements))))
    everyone = (each for by_ego in estimates.values() for each in by_ego.values())
    sigmas = [position_error(log, each, name)[1] for each in everyone for name in log.robots if name != each.robot]
    return np.mean(np.square(sigmas) < CHI2_95)


@pytest.mark.long
def test_the_ellipses_follow_a_gyro_that_misses_a_part_of_each_turn():
    """A noise that only grows with time covers 69 %. These errors are larger than any recorded ones."""
    assert np.mean([coverage(seed) for seed in range(5)]) > 0.77
