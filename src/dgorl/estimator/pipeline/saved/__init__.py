"""The saved state, from which a live robot's next estimator continues after a reload or a restart.

A new estimator reads only the last ``history`` seconds, in which a parked team shows no poses. ``state`` defines what
is kept, ``saving`` takes it from a checkpoint, and ``restoring`` turns it into the first checkpoint of the next run.

The journal records the state with the run that began from it, so a replay repeats the result. A robot that has moved
since the state was saved is relocalized. All others begin as tentative, because the state has only one Gaussian.
"""
