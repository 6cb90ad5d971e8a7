"""Fixes, which measure robots against the world frame.

``alignment`` finds the pose of a component in the world from its fixes, and ``merging`` merges the two. From then on,
the tracker uses and judges each fix (see ``fix_tests`` and ``steps.check_fixes``). ``operator_poses`` rules on
an operator's poses by the record of the estimate, and ``relocation`` replaces a world pose at once. ``outcome``
applies all these to each second. ``faults`` names the fixes that are not used.

Merging. One fix with a heading ties its component to the world at the next whole second. Positions alone are fitted to
the recent paths until they give the rotation. If two components measure each other, their fixes must give their
relative position as accurately as the search would, or else the search has to merge them. Ranges to one parked robot do
not show the direction of its peers, so it is merged with them only once it drives.

Calibration. A source with a heading gets the states of a mount only once it has followed its robot, because a dock
gives the pose of the base itself. They start again in a new world frame.

Errors. The variance of a position's lasting error rises with the error that the tracker finds, and after an outage.
Odometry may be the cause of a large error too. The world position therefore gains variance in that direction, so that
the fixes win after some minutes. A source whose fix is far from every likely hypothesis is not used until the error has
halved.

Relocation. An operator's pose that replaces the estimate removes the world from its component, and merges the two
again. Known initial poses and the poses that peers have announced are discarded with the old world frame.

The graph of a sliding window gets the fixes only through its prior.
"""
