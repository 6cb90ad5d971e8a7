"""Online estimation of sensor parameters and noise.

``update`` runs at every checkpoint. ``joint`` extracts the likelihood of the
parameters, called their evidence, from a sliding window, and ``parameters`` combines it with their priors whenever
``screening`` finds that it has changed. ``noise`` and ``shadowing`` estimate noise levels, and ``path_loss``
initializes the path-loss model among beacons.
"""
