"""Stage 1, graph formation: which robots measure each other, and whether that makes their poses observable.

This package implements Algorithms 1 and 2 of the paper. Start with ``formation``, which runs every 5 s and builds the
relative position measurement graph (RPMG) and its estimated counterpart (ERPMG).

- ``contacts`` counts the measurements between segments, and finds the components that they link.
- ``relative_motion`` applies the motion constraint to pairs of robots. The module ``standstill`` does so for one.
- ``neighborhood`` chooses the robots that one robot of a large team estimates.
- ``connectivity`` finds the connected components of a graph.
"""
