"""Fixes, which measure robots against the world frame.

``alignment`` finds the pose of a component in the world from its fixes, and ``merging`` merges the two. From then on,
the tracker uses and judges each fix (see ``tracking.verdicts`` and ``evidence.disputes``). ``relocation`` replaces a
world pose at once, and ``outcome`` applies both to each second.
"""
