"""While all robots drive straight, the search keeps the team's mirror image, however blocked their links are."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import ReasonCode, se2, simulate
from dgorl.cli.commands.demo import WAREHOUSE
from tests.support.driven import localizers
from tests.support.sweeps import slow

DURATION_S = 14.0
"""The last search is at 10 s, when the robots are still in the aisles in which they start."""


def relative_positions(hypothesis):
    """Return where each robot sees each other one (n, n, 2)."""
    newest = np.array([sequence.poses[-1] for _, sequence in sorted(hypothesis.component.sequences.items())])
    return se2.between(newest[:, None], newest)[..., :2]


@pytest.mark.long
@pytest.mark.parametrize("seed", [*range(4), *slow(*range(4, 12))])
def test_the_mirror_image_of_straight_paths_is_as_probable_as_the_best_hypothesis(seed):
    log = simulate(replace(WAREHOUSE, seed=seed, steps=round(DURATION_S / WAREHOUSE.period)))
    team, _ = localizers(log)
    for measurement in log.measurements:
        team.add(measurement)
    team.update(DURATION_S)
    (found,) = team.checkpoint.hypothesis_sets
    assert found.motion is ReasonCode.STRAIGHT_MOTION
    best, *others = found.hypotheses
    mirrored = relative_positions(best) * (1.0, -1.0)
    images = [each for each in others if np.allclose(relative_positions(each), mirrored, atol=1.0)]
    assert max((each.probability for each in images), default=0.0) > best.probability / 2
