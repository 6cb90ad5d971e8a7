"""Simulated robot teams with ground truth.

``scenario`` defines the parameters, and ``recording.simulate`` turns them into a log. The true motion comes from
``world`` (the paper's motion model) or ``routes``. ``odometry``, ``gyro``, ``sensors`` and ``links`` generate the
measurements, which ``racks`` obstruct. ``people`` walk about with tags. ``floors`` replaces the routes and the racks
by an occupancy map. ``radios`` measures ranges one instant at a time, for closed loops and for ``added_radios``, which
equips the robots of a recording.

``closed_loop`` simulates robots that steer by their own estimates, in a ``loop_world`` with ``troubles``. ``robots``
is its physics. ``loop_sensors`` turns the true poses into measurements, and ``computers`` turns these into estimates.
``rehearsal`` joins the physics and the sensors for every closed loop.
"""
