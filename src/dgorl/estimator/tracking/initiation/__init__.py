"""Track initiation. ``proposals`` tests proposed poses, and ``replay`` starts from a solution of the search."""
