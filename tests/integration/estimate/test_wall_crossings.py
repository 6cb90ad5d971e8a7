"""Wall crossings count against a world pose until the robot has traveled 45 m."""

import numpy as np

from dgorl import Witness, WorldStatus
from dgorl.occupancy.grid import OCCUPIED, OccupancyMap
from tests.support.errands import errand_log, follow, rest
from tests.support.fixes import adding, fixes_of

CELL_M = 0.2


def verdicts_in_hall(legs, walls_at):
    """Return the verdicts by time of a robot with fixes. It starts at x = 0, and walls cross its hall at some x."""
    cells = np.zeros((50, 400), np.uint8)
    cells[:, [round((x + 2.0) / CELL_M) for x in walls_at]] = OCCUPIED
    hall = OccupancyMap.from_cells(cells, CELL_M, (-2.0, -5.0, 0.0))
    log = errand_log([legs])
    estimates, _ = follow(adding(log, fixes_of(log, "r1")), site_map=hall, period=5.0)
    return {stamp: each["r1"].world_verdict for stamp, each in estimates.items() if stamp >= 5.0}


def test_a_third_crossing_soon_after_two_others_stops_the_robot():
    verdicts = verdicts_in_hall([(41, 1.0, 0.0)], (2.0, 4.0, 32.0))
    assert (verdicts[30.0].status, verdicts[30.0].objections) == (WorldStatus.USABLE, (Witness.WALLS,))
    assert verdicts[40.0].status is WorldStatus.MAP_DISPUTED


def test_two_crossings_have_expired_when_a_third_follows_after_60_m():
    verdicts = verdicts_in_hall([(71, 1.0, 0.0)], (2.0, 4.0, 62.0))
    assert verdicts[45.0].objections == (Witness.WALLS,)
    assert verdicts[60.0].objections == verdicts[70.0].objections == ()
    assert {each.status for each in verdicts.values()} == {WorldStatus.USABLE}


def test_a_parked_robot_keeps_its_crossings():
    assert verdicts_in_hall([(8, 1.0, 0.0), rest(63)], (2.0, 4.0))[70.0].objections == (Witness.WALLS,)
