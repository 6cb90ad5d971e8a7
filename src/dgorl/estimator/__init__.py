"""The estimator. Start with ``pipeline.algorithm_3``, which computes each checkpoint.

Each package imports only those above it:

- ``sensors``: what is assumed about each sensor.
- ``store``: the accepted measurements.
- ``optimization``: stage 3 of the paper, the factor graph and its solvers.
- ``formation``: stage 1, the measurement graph and its observability test.
- ``expansion``: stage 2, the candidate poses and their hypotheses.
- ``tracking``: the filter, and how a track begins.
- ``integrity``: which robots, sources and poses can be trusted.
- ``world``: where world poses come from.
- ``pipeline``: Algorithm 3, its steps and its checkpoints.
- ``output`` and ``maneuvers``: what a robot is told.

``updates`` extends a checkpoint to the current time. ``times`` says when keyframes and checkpoints occur, ``events`` is
the stream of decisions, and ``recovery`` keeps an internal error from ending a run.
"""
