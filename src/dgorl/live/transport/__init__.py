"""Transports, which carry messages between robots.

``transport`` defines the interface, and ``zenoh`` implements it for real networks. ``network`` reads the settings and
watches the network interfaces. ``faults`` adds loss and delay for ``dgorl fleet``, which runs a team on one machine.
"""
