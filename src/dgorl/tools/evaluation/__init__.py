"""Evaluation against ground truth.

``records`` collects the estimates of a replay, ``metrics`` scores them and ``output`` writes them.
"""
