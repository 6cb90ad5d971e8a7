"""Relations between two runs of one team, which show a fault even where no bound on a single run would.

A symmetry changes nothing, and true information does no harm. ``teams`` draws the teams, ``variants`` changes them,
and ``comparison`` judges the pairs.
"""
