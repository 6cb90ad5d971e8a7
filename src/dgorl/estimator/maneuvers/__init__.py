"""Active localization: how the robots should move in order to locate each other.

``planner`` is the entry point. It takes a ``situation`` and plans an ``exploration`` for robots that are not tracked,
or a ``weave`` (a brief detour) for a rigid formation whose poses are becoming too uncertain. A robot whose gyro bias is
unknown rests first. ``clearance`` keeps the robots apart.

These maneuvers are offered:

- While a gyro's bias is not measured, its robot rests for about 3 s, within its first 6 s. Agents omit this.
- Linked robots that have no hypothesis yet, or have not moved, drive circles of different sizes.
- A measured pair that is not tracked drives the arcs whose ranges will best separate the hypotheses and reduce the
  uncertainty.
- If a car is closer than ``clearance`` plus 0.5 m to a robot that it has not located, both drive back along their paths
  of the last 5 or 10 s, provided that they were farther apart then.
- A robot that joins a tracked team gets an arc, and then so do parked robots whose heading is too uncertain.
- The followers of a formation take turns to weave.
"""
