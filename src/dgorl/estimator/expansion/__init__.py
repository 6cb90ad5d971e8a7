"""Stage 2, expansion: multi-hypothesis initialization of the relative poses that are not known yet.

Start with ``expansion``, the entry point, and then ``beam``, which updates the hypotheses every 5 s. Robots whose
relative poses are known are *merged* into one *component*. A *hypothesis set* holds the possible arrangements of
several components. The search moves each component rigidly, and calls it a *body*.

- ``candidates`` finds candidate poses for single bodies, and ``guesses`` combines them into initial guesses.
- ``hypothesis_graph`` and ``coarse_graph`` optimize these guesses, and ``hypotheses`` weighs the optima.
- ``agreement`` finds the relative poses that the hypotheses share.
- ``merge`` merges the components whose relative poses are accepted.
- ``propagation`` propagates hypotheses to the next checkpoint and to the current time.
- ``flips`` tests merged components for flip ambiguities.
- ``straight`` detects motion that leaves the poses ambiguous, and ``idle`` skips the search while no robot moves.
- ``rivals`` lets rare explanations, such as wide range offsets, compete with the usual one.
- ``parts`` splits large teams into parts.
"""
