"""The live system, in which each robot runs an agent and exchanges measurements over an unreliable network.

Each of these modules imports only those that follow it: ``ros2``, ``hub``, ``client``, ``agent``, ``telemetry``,
``team_file``, ``gossip`` and ``transport``. ``docs/method/live-protocol.md`` describes the design.
"""
