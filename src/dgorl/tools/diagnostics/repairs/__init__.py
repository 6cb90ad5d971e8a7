"""Finds installation mistakes by trying their repairs. The estimator judges each one.

``streams`` holds a log by sensor, ``excerpts`` cuts windows from it, and ``judge`` lets the estimator score a window.
``clues``, ``candidates``, ``geometry`` and ``missing_heights`` propose repairs, and ``search`` chooses among them.
``proof`` replays the repaired log, and ``advice`` turns the result into findings.
"""
