"""A real checkpoint of a small team, for quick tests of the steps that change one."""

from dataclasses import replace
from functools import cache

from dgorl.estimator.expansion.hypotheses import Hypothesis, HypothesisSet
from dgorl.estimator.optimization.graph.marginalization import excerpt
from dgorl.replay import known_starts
from tests.support.driven import localizers
from tests.support.errands import circles, errand_log


@cache
def tracked_team(robots=3):
    """Return the checkpoint at 10 s of robots with known initial poses, its view, and their keys."""
    log = errand_log([[circles(k, 11)] for k in range(robots)])
    team, _ = localizers(log)
    for measurement in (*known_starts(log), *log.measurements):
        team.add(measurement)
    team.update(11.0)
    (track,) = team.checkpoint.tracks
    return team.checkpoint, team.checkpoint.applied_to(team.history.view), track.component.segments


def hypotheses_about(track, keys, **changes):
    """Return a hypothesis set with the tracked poses of some segments."""
    component = excerpt(track.component, keys)
    best = Hypothesis(component, 0.0, 1.0, component, 0.0)
    return replace(HypothesisSet(0, tuple((key,) for key in keys), (best,)), **changes)
