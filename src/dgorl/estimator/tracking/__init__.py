"""The tracker, which owns every merged component: its poses, calibration, link states, noise and ambiguity.

The filter itself, a mixture of extended Kalman filters, is in ``cpp/dgorl/tracking``. Start with ``track``.

- ``priors`` applies ``sensors.statistics`` to a team, and ``model`` tells the core.
- ``initiation`` widens and tests proposed poses, and ``start`` begins a track with them, or adds members to one.
- ``fix_tests`` reads its tests of fixes, and ``tags`` chooses the radios that it follows without odometry.
"""
