"""The other end of ``dgorl agent --local``, for a Python program and for the ROS 2 node.

``remote`` is the connection, ``outbox`` keeps lines while the agent is down, and ``newest`` keeps its last estimate.
"""
