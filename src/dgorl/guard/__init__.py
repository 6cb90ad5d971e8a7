"""The collision guard, which filters a robot's commands by its estimates. It needs only NumPy.

``surroundings`` turns each peer into an ``obstacles.Obstacle``, from its pose or else from its ``range_history`` and
its ``particles``. ``boundary`` does the same for the edges of a polygon. ``obstacles`` gives the speed that they allow
in each direction, ``steering`` chooses a direction, and ``guard`` joins these steps.

Planar vectors are complex numbers x + iy.
"""
