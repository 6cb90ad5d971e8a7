"""The collision guard, which drives a robot by its estimates. It needs only NumPy.

``lookout`` turns an estimate into a scene. Its ``surroundings`` make each peer an ``obstacles.Obstacle``, from its pose
or else from its ``range_history`` and its ``particles``. The ``boundary`` is an obstacle too, and walls are ``points``.
All of them limit the speed in each direction, with the measured ``response`` of the base.

A route comes from ``goals``, or from the ``intent`` behind a command. The ``planner`` chooses a direction for it, the
``driver`` makes that a command, and ``guard`` joins these steps.

Planar vectors are complex numbers x + iy.
"""
