"""The tracker, which owns every merged component: its poses, calibration, link states, noise and ambiguity.

The filter itself, a mixture of extended Kalman filters, is in ``cpp/dgorl/tracking``. Start with ``track``.

- ``statistics`` holds what it assumes about sensors, ``priors`` applies that to a team, and ``model`` tells the core.
- ``handover`` starts a track from the factor graph of a newly merged component, by replay.
- ``follow`` runs the tracks of a checkpoint to a later time, and merges those that relative poses link.
"""
