"""Algorithm 3 of the paper, and its checkpoints. Start with ``algorithm_3``, which calls the ``steps``.

- ``checkpoint`` is the state from one run to the next, and ``checkpoint_cache`` computes the missing ones.
- ``track_runner`` runs the tracks from a checkpoint to a later time, for the next checkpoint and for the updates.
- ``removal`` takes robots out of a checkpoint, and ``jumps`` counts the discontinuities of their poses.
- ``saved`` is the state from which an agent continues after a restart.
- ``trace`` collects the innovations and weights behind the decisions.
"""
