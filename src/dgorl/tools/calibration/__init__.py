"""Offline calibration: fits sensor settings, with confidence intervals, for use with ``--config``.

``sources.calibrate`` is the entry point. A log with ground truth is fitted by ``recording``, a log without it by
``learned``, and a table of distances and RSSI by ``path_loss``. Each returns ``Fit`` objects, which ``settings``
formats as YAML.
"""
