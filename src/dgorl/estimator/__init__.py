"""The estimator. Start with ``pipeline``, which computes each checkpoint.

- ``pipeline``: the paper's Algorithm 3, from one checkpoint to the next.
- ``following``: the pipeline's tracking steps.
- ``evidence``: the pipeline's tests, which only report what they find.
- ``life_cycle``: the state of each robot and of its fixes, with one table of transitions each, and one of losses.
- ``removal``: removes robots from a checkpoint, and whatever their evidence has made worthless.
- ``world_frame``: the record of the world frame, and the table by which world poses are given up.
- ``parting``: divides a component whose groups have lost contact, and keeps their coarse poses in a coasting track.
- ``search``: the pipeline's search step, whose merges start new tracks.
- ``admission``: the one way into a track, which widens and judges proposed poses.
- ``fixes``: proposes the world poses that fixes give.
- ``saved``: the state from which an agent continues after a reload or a restart.
- ``events``, ``trace``: the stream of decisions, and the innovations and weights behind them.
- ``updates``: extends a checkpoint to the current time.
- ``standstill``: the tests of whether a robot has moved.
- ``recovery``: keeps an internal error from ending a run.
- ``times``: when keyframes and checkpoints occur, and how long data is kept.
- ``store``: acceptance and retention of measurements, and the read-only view that the estimator gets.
- ``sensors``: one module per sensor: calibration parameters, priors and noise models; the statistics of the tracker.
- ``formation``: stage 1: the RPMG and ERPMG of Algorithm 1, and the observability test of Algorithm 2.
- ``expansion``: stage 2: candidate poses (candidates/), candidate graphs (guesses/), hypothesis sets, merging.
- ``tracking``: the priors of the core's tracker, its start and its runs.
- ``graph``: the factor graph of a sliding window.
- ``optimization``: stage 3: solvers, constraints, the Lagrangian and distributed methods.
- ``calibration``: the effect of each parameter on a graph, which calibrating.py uses at a checkpoint.
- ``silence``: radios that have fallen silent.
- ``maneuvers``: active localization: how the team should move.
- ``output``: relative poses, statuses, reasons and prediction.
"""
