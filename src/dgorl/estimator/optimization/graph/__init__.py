"""The sliding-window factor graph of one component, a group of robots whose relative poses are initialized.

Start with ``component``, which defines a set of trajectory segments whose relative poses are accepted.

- ``window`` turns a component into an optimization problem.
- ``marginalization`` solves that problem and replaces the old poses with a prior.
- ``stretches`` leaves out the ranges that are blocked for long.
- ``limits`` adds the configured limits as constraints.
- ``propagation`` predicts the poses at the current time and expresses them relative to one robot.
- ``merging`` merges components. ``growth`` and ``beacon_maps`` find the relative poses that need no search.
- ``heading`` tests whether the heading of a stationary robot is observable.
"""
