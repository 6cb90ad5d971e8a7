"""Evaluation against ground truth.

``records`` collects the estimates of a replay, ``metrics`` scores them and ``output`` writes them. ``baselines`` holds
the estimators that DGORL is compared with, and ``experiment`` repeats the paper's experiment. ``solvers`` and ``bench``
measure speed. ``theory`` has observability tests for ranges.
"""
