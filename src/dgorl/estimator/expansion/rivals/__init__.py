"""Rare explanations of the ranges, which compete with the usual one.

A radio's offset and a robot's level are nearly always what the user believes, and sometimes far from it. No single
Gaussian suits both cases. So each rare case is a *rival* in the ``table``. ``offsets`` and ``levels`` fit the rivals to
the data of a solution, and ``competition`` chooses among these fits by one rule.
"""
