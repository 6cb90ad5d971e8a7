"""One long displacement bridges an outage of a robot's odometry, while its peers keep measuring it."""

from dataclasses import replace

from dgorl import Displacement, Odometry, Status
from dgorl.logs.log import in_order
from tests.support.errands import circles, errand_log, follow, rest
from tests.support.fixes import world_error


def test_a_robot_that_rolls_on_and_then_stands_keeps_its_heading():
    log = errand_log([[circles(0, 40)], [circles(1, 40)], [circles(2, 15), (3, 0.5, 0.0), rest(22)]])
    kept = [m for m in log.measurements if not (isinstance(m, Odometry) and m.robot == "r3" and 15 <= m.start < 27)]
    bridge = Displacement("r3", 15.0, 27.0, 1.5, 0.0, 0.0, (0.01, 0.0, 0.0, 0.01, 0.0, 0.001))
    estimates, checkpoints = follow(replace(log, measurements=in_order([*kept, bridge])), motion={"maximum_speed": 0.6})
    assert not checkpoints[32.5].odometry_faults
    assert estimates[40.0]["r1"]["r3"].status is Status.TRACKED
    assert world_error(log, estimates[40.0]["r3"]) < 0.1
