"""The output of an agent for other programs and for monitors.

``report`` defines the JSON lines, and ``telemetry`` the message that carries one. ``observer`` collects those messages,
and ``snapshot`` summarizes them.
"""
