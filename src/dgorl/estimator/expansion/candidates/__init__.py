"""The search for candidate poses of a robot or a rigid component, and for the best combinations of them.

- ``bodies`` reduces each component to a rigid body, and thins the measurements between bodies. Start here.
- ``candidates`` draws particles, and keeps the best k poses (the paper's k soft max).
- ``compatibility`` scores pairs of poses.
- ``best_graphs`` runs an A* search over all k^(n−1) combinations.
"""
