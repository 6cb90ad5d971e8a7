"""The saved state, from which a live robot's next estimator continues after a reload or a restart.

A new estimator reads only the last ``history`` seconds, in which a parked team shows no poses. ``state`` defines what
is kept, ``saving`` takes it from a checkpoint, and ``restoring`` turns it into the first checkpoint of the next run.
"""
