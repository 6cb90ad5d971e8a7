"""The tracker, which owns every merged component: its poses, calibration, link states, noise and ambiguity.

The filter itself, a mixture of extended Kalman filters, is in ``cpp/dgorl/tracking``. Start with ``track``.

- ``model`` tells the core what to assume about the sensors.
- ``handover`` starts a track from the factor graph of a newly merged component.
- ``follow`` runs the tracks of a checkpoint to a later time, and merges those that relative poses link.
"""
