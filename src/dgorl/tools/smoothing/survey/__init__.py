"""The survey of anchors: their positions, heights and range offsets, from the log of one drive.

``surveyor.survey`` is the entry point. ``recording`` arranges the smoother's store as arrays, and ``model`` says what
the ranges should read. ``graph`` hands both to the solver of the core, with the anchors as its calibration parameters.
``initial_guess`` finds the start, with the searches of ``placement``. ``frame`` compares the result with the user's
entries, ``uncertainty`` gives the error bars, and ``verdict`` refuses a failed survey or says what remains doubtful.

Horizontal points are complex numbers x + iy throughout.
"""
