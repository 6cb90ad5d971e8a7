"""The baseline estimators that DGORL is compared with.

``estimator`` defines the common interface, and ``estimators.make`` creates an estimator by name.
"""
