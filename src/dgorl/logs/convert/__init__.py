"""Writes logs in other formats. ``targets`` lists the formats, and ``parts`` handles data that a format cannot hold.

Odometry steps and ranges without a stated uncertainty get that of the log's sensor settings, even with
``--drop sensors``. In g2o and TUM files, a comment marks odometry that includes a gyro. PyFG allows no comments, so it
cannot carry this mark.
"""
