"""A simulated site on which the shipped launch file and the real Nav2 drive robots."""
