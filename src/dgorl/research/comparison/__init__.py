"""Compares DGORL with other estimators and solvers, for ``dgorl paper`` and ``dgorl bench``.

``baselines`` holds the other estimators. ``experiment`` repeats the paper's experiment, and ``figures`` draws it.
``solvers`` and ``bench`` measure speed.
"""
