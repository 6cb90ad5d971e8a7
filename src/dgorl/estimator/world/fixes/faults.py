"""Names the fixes and the operator's poses that are not used. Nothing in the estimator reads these faults."""

from collections.abc import Set

from dgorl.estimator.integrity.life_cycle.tuning import LIFE_CYCLE
from dgorl.estimator.integrity.record import Stance
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.fix_tests import FixTests
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.estimator.world.fixes.tuning import FIXES
from dgorl.estimator.world.frame_record import WorldFrame
from dgorl.sensing.faults import (
    SensorFault,
    degraded_fixes,
    disputed_pose,
    ignored_pose,
    misleading_fixes,
    moved_world,
    overruled_fixes,
    wrong_fixes,
)


def find_wrong_fixes(world: WorldFrame, tests: FixTests, view: MeasurementView, now: float) -> list[SensorFault]:
    """Return a fault for each robot whose present fixes the team contradicts."""
    found = {each.key.robot: degraded_fixes(each.key.robot, each.degraded_since) for each in tests.degraded}
    distrusted = world.distrusted
    pause_s = STATISTICS.filter.fix_pause_s
    for robot in distrusted.keys() & view.fixes.keys() - {each.key.robot for each in tests.accepted}:
        since = distrusted[robot]
        fixes = view.fixes[robot]
        if fixes.between(max(now - pause_s, since - TRACKING.fix_outlier_s), now):
            found[robot] = wrong_fixes(robot, since)
        elif now - since <= pause_s and fixes.between(now - LIFE_CYCLE.left_dock_s, now):
            found[robot] = misleading_fixes(robot, since)
    for each in tests.wrong:
        robot = each.key.robot
        since = distrusted.get(robot, each.wrong_since)
        if each in tests.objecting:
            found[robot] = wrong_fixes(robot, since, is_gnss=not each.has_heading)
        else:
            found[robot] = overruled_fixes(robot, since, (key.robot for key in tests.by_operator))
    moved = (moved_world(robot, world.replaced_at) for robot in world.moved_by)
    return [*(found[robot] for robot in sorted(found)), *moved]


def find_ignored_poses(world: WorldFrame, members: Set[str] | None, now: float) -> list[SensorFault]:
    """Return a fault for each recent or disputed pose from an operator that has had no effect on an estimated robot."""
    ignored = [
        ignored_pose(robot, stamp, STORE.start_delay_s)
        for robot, stamp in sorted(world.ignored_poses.items())
        if FIXES.ignored_after_s <= now - stamp <= FIXES.ignored_until_s and (members is None or robot in members)
    ]
    set_poses = ((key.robot, record.operator) for key, record in sorted(world.records.records.items()))
    disputed = [disputed_pose(robot, each.stamp) for robot, each in set_poses if each and each.stance is Stance.REFUTES]
    return [*ignored, *disputed]
