"""The collision guard, which drives a robot by its estimates. It needs only NumPy.

``lookout`` turns an estimate into a scene. The ``peer_list`` has a ``peer_record`` for each peer, with its
``range_history`` and its last pose. The ``surroundings`` make each an ``obstacles.Obstacle``, by that pose if it is
``located``, or else by ``particles``. ``heights`` say which of them the robot can pass over. The ``boundary`` is an
obstacle too. The ``walls``, the ``echoes`` of the user's sensors and what the ``bumper`` has touched are ``points``.
All of them limit the speed in each direction, with the measured ``response`` of the base.

In the team frame, the boundary and the ``resting_places`` of silent robots allow for its ``drift``. If a team without
ranges between its robots splits, only the part with the ``quorum`` drives.

A route comes from ``goals``, or from the ``intent`` behind a command. The ``planner`` chooses one of the paths that the
body has in ``gaits`` or ``arcs``, the ``driver`` makes that a command, and ``guard`` joins these steps. The members
of ``groups`` get their commands from that package instead.

Planar vectors are complex numbers x + iy.
"""
