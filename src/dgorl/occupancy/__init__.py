"""The occupancy map of a site. ``grid`` holds its cells, ``files`` has Nav2's format, and ``setting`` joins both."""
