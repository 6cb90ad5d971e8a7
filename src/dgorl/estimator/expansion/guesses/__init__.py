"""Initial guesses for optimizing the poses of robots that are not localized yet.

Start with ``candidate_graphs``, which combines the candidate poses of single robots. ``reflections`` adds guesses for
flip ambiguities: mirror images of the team or of some robots, and robots that pass on the left instead of the right.
"""
