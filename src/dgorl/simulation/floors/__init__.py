"""Simulates a team on an occupancy map.

``files`` reads the map, or the office that is shipped here. ``planner`` finds paths on the graph of ``roadmap``, and
``errands`` drives them. ``walls`` obstructs the radios, and ``anchors`` places some. ``floor`` joins them all.
"""
