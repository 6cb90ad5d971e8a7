"""The walls of a site map as a witness of a world pose. No robot drives through one.

``fit`` lays a robot's recent path at its pose, and ``path`` turns that fit into findings. The tracker's map matching
corrects a pose within its uncertainty, but cannot refute it.
"""
