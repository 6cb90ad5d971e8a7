"""Track initiation. ``proposals`` admits poses to the tracker, and ``replay`` starts from a solution of the search."""
