"""Nonlinear least-squares optimization of planar poses, which is stage 3 of the paper.

Read ``problem`` first: it defines a factor graph as flat arrays. ``solver`` is the common entry point to ``native``
(the C++ core), ``g2o`` and ``gtsam``. ``constraints`` and ``lagrangian`` add inequality constraints. ``residuals``
holds the measurement models, and ``linearization`` evaluates factors for the solvers that run in Python.

``graph`` builds the factor graph of a sliding window, and ``calibration`` gives it its parameters and its noise.
"""
