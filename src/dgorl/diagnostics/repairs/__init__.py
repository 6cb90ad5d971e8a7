"""Finds installation mistakes by trying their repairs, and testing whether the ranges then fit the odometry.

``streams`` holds a log as arrays, ``windows`` cuts short pieces from it, and ``fit`` fits the team to one of them.
``candidates`` lists the repairs, ``search`` chooses among them, and ``advice`` turns the result into text and settings.
"""
