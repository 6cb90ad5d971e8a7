"""A particle filter continues for as long as its robot's odometry is unbroken, and its particles fit."""

from dataclasses import replace

import pytest

from dgorl import Configuration, Fix, Team
from dgorl.configuration import merge
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.world.monte_carlo.clouds import ParticleFilter, continue_filters
from dgorl.estimator.world.monte_carlo.tuning import MONTE_CARLO
from tests.support.site_maps import map_of
from tests.support.steps import driving

R2 = SegmentKey("r2", 0, 0.0)
NOW = 10.0


def continue_filter(earlier, valid_from=0.0):
    """Return the filter of r2, which drives in a room. The fix of r1 gives the world frame."""
    team = Team(merge(Configuration(), {"site_map": map_of((8, 0, 20, 10))}, "the test"))
    for each in (Fix("r1", 0.5, 2.0, 2.0, 0.0), *driving("r1", 0.0, 11.0, 0.0), *driving("r2", 0.0, 11.0, 0.6)):
        team.add(each)
    team.update(11.0)
    (world,) = team.checkpoint.tracks
    step = replace(Step.at(team.history.view, NOW), valid_from={R2: valid_from})
    return continue_filters({R2: earlier}, step, world, world.nlos_bias_classes)[0][R2]


@pytest.mark.parametrize(("valid_from", "began"), [(0.0, 5.0), (1.0, 5.0), (7.0, NOW)])
def test_a_filter_begins_again_only_after_a_later_break_in_the_odometry(valid_from, began):
    found = continue_filter(ParticleFilter(since=1.0, began=5.0), valid_from)
    assert (found.since, found.began) == (max(valid_from, 1.0), began)


def test_a_lost_filter_drops_its_particles_and_inherits_some_misfit():
    lost = ParticleFilter(since=0.0, began=5.0, first_misfit=3 * MONTE_CARLO.lost_nats)
    assert continue_filter(lost) == ParticleFilter(NOW, 5.0, MONTE_CARLO.inherited_nats)
