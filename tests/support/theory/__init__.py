"""Three observability tests for range measurements.

``structure`` uses only the graph, ``geometry`` adds the robots' trajectories, and ``information`` adds the noise.
docs/paper.md explains how they relate to the paper.
"""
