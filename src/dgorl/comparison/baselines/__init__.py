"""The baseline estimators that DGORL is compared with.

``estimator`` defines the common interface, and ``estimators.make`` creates an estimator by name.

The baselines get the same configuration, thinned measurements and gyro-aided odometry as DGORL. They have no online
calibration or fault detection, and the filters ignore measured relative poses. No baseline can replay a journal that
was kept with ``clock: estimated``. Their parameters were tuned on seeds from 10000 upward, which the results page does
not use.

No baseline can initialize a team. With ``--initial unknown``, DGORL runs until it tracks every peer, and the baseline
continues from that estimate. ``trn`` always needs known initial poses.
"""
