"""The measurements of ``dgorl bench``: the speed of the solver and of an update, and regressions in them.

``cases`` defines the workloads, ``measure`` runs them, and ``baseline`` compares the results with a stored run.
"""
