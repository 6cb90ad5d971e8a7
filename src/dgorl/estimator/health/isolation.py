"""Fault isolation within the sliding window: which of the jointly optimized robots has caused a detected fault.

The member that fits worst need not be the faulty one, because a wrong measurement affects both of its ends. Each member
is therefore left out in turn from the onset of the fault, and the one without which the others fit best is blamed. Its
data before that time remains useful, and stays in the prior of the others.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from math import inf
from typing import NamedTuple

from dgorl.errors import Undetermined
from dgorl.estimator.expansion.coarse_graph import smooth
from dgorl.estimator.graph.component import Component, Step, extend, nearest_segments
from dgorl.estimator.graph.marginalization import excerpt, optimize_and_marginalize, remove_robot
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.health.detection import Suspect
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.store.segments import SegmentKey
from dgorl.times import KEYFRAMES_PER_SECOND


class IsolatedFault(NamedTuple):
    """The robots that are blamed for a fault, longest suspected first, and the estimate of their group without them.

    ``rest`` is None if the remaining measurements leave a pose undetermined.
    """

    suspects: Sequence[Suspect]
    rest: Component | None


def isolate_fault(
    step: Step, component: Component, detected: Sequence[Suspect], before: Mapping[SegmentKey, Suspect]
) -> IsolatedFault:
    """Decide which robot of a jointly estimated group has caused the inconsistencies in ``detected``.

    ``before`` holds the suspects of 5 s earlier.
    """
    # The others need a pose before the keyframe at which the suspects are removed.
    earliest = min(component.sequences[key].first for key in component.segments) + 1
    blamed = [each.after(before.get(each.key)) for each in _blame(step, component, detected, earliest)]
    from_keyframe = max(min(each.from_keyframe for each in blamed), earliest)
    blamed = sorted((replace(each, from_keyframe=from_keyframe) for each in blamed), key=lambda each: -each.checkpoints)
    with suppress(Undetermined):
        return IsolatedFault(blamed, _leave_out(step, component, [each.key for each in blamed], from_keyframe)[0])
    return IsolatedFault(blamed, None)


def _blame(step: Step, component: Component, detected: Sequence[Suspect], earliest: int) -> Sequence[Suspect]:
    """Return the robot whose removal from a jointly estimated group lets the others fit best.

    ``detected`` holds the suspects, which often include the faulty robot's peers. In a large team, only the robots near
    them are examined. Several robots are returned if they cannot be distinguished. For example, if two robots measure
    only each other, either one may have been kidnapped.
    """
    component = excerpt(component, nearest_segments(component, [suspect.key for suspect in detected]))
    from_keyframe = max(min(suspect.from_keyframe for suspect in detected), earliest)
    misfit = {}
    for key in component.segments if len(component.sequences) > 2 else ():
        with suppress(Undetermined):
            misfit[key] = _leave_out(step, component, [key], from_keyframe)[1]
    least = min(misfit.values(), default=inf)
    if least == inf:
        return detected[:1]
    known = {suspect.key: suspect for suspect in detected}
    worst = min((key for key in misfit if misfit[key] <= least), key=lambda key: key not in known)
    tied = (s for s in detected if s.key != worst and misfit.get(s.key, inf) <= least + HEALTH.tie_margin)
    return [known.get(worst, Suspect(worst, from_keyframe, detected[0].excess, is_jump=False)), *tied]


def _leave_out(
    step: Step, component: Component, keys: Sequence[SegmentKey], from_keyframe: int
) -> tuple[Component, float]:
    """Optimize a group of robots without the segments ``keys`` from a keyframe on, and return it and its misfit.

    The misfit is −2 log likelihood of the remaining measurements since that keyframe, minus 1 for each measurement.
    """
    rest = remove_robot(step.store, component, keys[0], step.low, from_keyframe)
    rest = extend(excerpt(rest, [key for key in rest.segments if key not in keys]), step.segments, step.g)
    if len(rest.sequences) < 2:
        return rest, 0.0
    if len(rest.segments) > GRAPH.max_joint_segments:
        rest = smooth(step, rest)
    done = optimize_and_marginalize(step.store, rest, from_keyframe / KEYFRAMES_PER_SECOND, step.g, step.boundary)
    return done.component, 2 * done.cost - sum(len(scalars.value) for scalars in done.window.problem.scalars)
