"""The walls of a site map as evidence about a world pose. No robot drives through one.

``fit`` lays a robot's recent path at its pose, and ``record`` keeps what these fits have shown. ``steps.check_walls``
draws the conclusions. The tracker's map matching corrects a pose within its uncertainty, but cannot refute it.
"""
