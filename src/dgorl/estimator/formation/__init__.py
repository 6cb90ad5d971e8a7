"""Stage 1, graph formation: which robots measure each other, and whether that makes their poses observable.

This package implements Algorithms 1 and 2 of the paper. Start with ``formation``, which runs every 5 s and builds the
relative position measurement graph (RPMG) and its estimated counterpart (ERPMG).

- ``contacts`` counts the measurements between segments, and finds the components that they link.
- ``stationary`` and ``relative_motion`` apply the motion constraint to one robot and to pairs of robots.
- ``neighborhood`` chooses the robots that one robot of a large team estimates.
- ``connectivity`` finds the connected components of a graph.
"""
