"""Algorithm 3 of the paper, which computes each checkpoint from the previous one.

A checkpoint depends only on the previous one and on the measurements up to its own time. It can therefore be dropped
and computed again with the same result. Optimization comes before expansion, because expansion searches for the poses
of new robots relative to those that are already localized.
"""

from __future__ import annotations

from dataclasses import replace

from dgorl.estimator.calibration.update import calibrate
from dgorl.estimator.challenges import run_challenges
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.formation.formation import form_graph
from dgorl.estimator.health.disowned import find_disowned, without_disowned
from dgorl.estimator.health.exclusion import locate
from dgorl.estimator.jumps import count_jumps
from dgorl.estimator.neighborhood import restrict_to_neighborhood
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import CHECKPOINT_INTERVAL, window_start
from dgorl.estimator.tracking import track
from dgorl.runtime.resources import EXPANSION, FORMATION, stage


def advance(previous: Checkpoint, store: MeasurementStore, ego: str | None = None) -> Checkpoint:
    """Compute the next checkpoint from the previous one, by the paper's Algorithm 3.

    In a large team, only the robots near the robot ``ego`` are estimated.
    """
    g, configuration = previous.stamp + CHECKPOINT_INTERVAL, store.configuration
    low = window_start(previous.stamp, configuration.window)
    if ego is not None and store.exceeds_neighborhood:
        previous, store = restrict_to_neighborhood(previous, store, ego, g)
    disowned, before = find_disowned(store, g), previous.best_components
    previous = without_disowned(previous, disowned)
    store = store.with_calibration(previous.sensors(configuration))

    with stage(FORMATION):  # stage 1: Algorithms 1 and 2
        formation = form_graph(store, low, g)
    tracked = track(previous, store)  # stage 3 for the merged components
    with stage(EXPANSION):  # stages 2 and 3 for the robots that are not merged yet, or not rightly
        tracked, challenges = run_challenges(previous, tracked)
        valid = [each for each in tracked.components if not disowned.issuperset(each.segments)]
        expanded = locate(tracked.store, valid, tracked.hypothesis_sets, tracked.health, formation)

    merged = tuple(component for component in expanded.components if len(component.sequences) > 1)
    health = tracked.health.after_search(expanded.hypothesis_sets, {key for c in merged for key in c.segments}, g)
    new = replace(
        previous,
        stamp=g,
        components=merged,
        hypothesis_sets=tuple(expanded.hypothesis_sets),
        health=health,
        formation=formation,
        noise=tracked.noise,
        odometry=tracked.odometry,
        left_out=expanded.store.sensors.left_out.since(low),
        memory=tracked.memory,
        challenges=challenges,
        displaced=tracked.displaced,
        calibration=tracked.store.sensors.calibration,
    )
    jumps = count_jumps(previous.jumps, before, new.best_components, configuration.status)
    return calibrate(replace(new, jumps=jumps), expanded.components, expanded.store)
