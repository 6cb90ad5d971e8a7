"""Simulates a team on an occupancy map.

``files`` reads the map, or the office that is shipped here. ``planner`` finds paths on the graph of ``roadmap``, within
the building that ``indoors`` finds, and ``errands`` drives them exactly. ``walls`` obstructs the radios. ``anchors``
finds where some can hang, and ``anchor_plan`` chooses among these. ``floor`` joins them all.

In a closed loop, each robot has a ``driver`` instead, which steers by its estimate with ``steering``.
"""
