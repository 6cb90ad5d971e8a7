"""Surveyed beacons bring the world frame back."""

import pytest

from dgorl import Range
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.steps.restore_survey import restore_survey
from tests.support.steps import driving, step_with

BEACONS = {"a1": [1.0, 2.0], "a2": [9.0, 0.0]}
NOW = 60.0
"""The sliding window has left the first poses of the beacons behind."""


def test_a_checkpoint_without_the_world_gets_the_beacons_at_their_surveyed_places():
    ranges = [Range("r1", name, float(stamp), 5.0 + stamp / 100) for name in BEACONS for stamp in range(1, 61)]
    step = step_with([*driving("r1", 0.0, NOW, 0.0), *ranges], NOW, beacons=BEACONS)
    (track,) = restore_survey(Checkpoint(NOW), set(), step).tracks
    assert track.component.has_world
    poses = {key.robot: track.paths[key].poses[-1] for key in track.component.segments}
    assert poses == {name: pytest.approx([*place, 0.0]) for name, place in BEACONS.items()}
