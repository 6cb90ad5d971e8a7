"""Distributed optimization of a sliding window, in which the robots share the computation.

There are two methods: Gaussian belief propagation, and the paper's primal–dual method. Read ``factors`` first: it
assigns factors to robots. ``belief_propagation`` optimizes one robot's trajectory, and ``beliefs`` defines its
messages. ``primal_dual`` runs the paper's method for one robot, and builds on ``consensus``. Both methods are state
machines without a clock or a socket. ``teams`` simulates a whole team, ``network`` simulates message loss, and
``mixing`` checks the paper's network assumptions. The entry points are ``solver`` for ``dgorl run`` and
``participants`` for live robots.

Neither method is the default, because their results depend on which messages were lost. By default, robots exchange raw
measurements and each one optimizes the whole graph, which is exact and reproducible. Only the updates between
checkpoints are distributed, and only for robots that are already localized relative
to one another. Checkpoints, hypotheses and covariances always come from the C++ core, because marginalization priors
are made from checkpoints and must be exact.
"""
