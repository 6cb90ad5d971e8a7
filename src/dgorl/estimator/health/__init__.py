"""Fault detection and exclusion.

``state`` is the health state machine, and nothing else changes a robot's state. It has two sources of evidence. The
tracker tests merged robots by their innovations. Robots that are not merged have no prediction, so ``fit``
tests whether the best hypothesis explains their data.
"""
