"""The baseline estimators that DGORL is compared with.

Each implements ``replay.TeamEstimator``, and ``estimators.make`` creates one by name.
"""
