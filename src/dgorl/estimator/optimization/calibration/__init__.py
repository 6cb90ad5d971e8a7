"""The calibration and the noise with which factor graphs are built. Once robots are merged, both are the tracker's.

``priors`` holds what is expected of the sensors. ``effects`` makes their parameters variables of a graph, and
``likelihood`` gives what a graph shows about them. For the search, each checkpoint estimates the path-loss model,
which ``path_loss`` initializes among beacons, and the ``scatter`` of the measurements.
"""
