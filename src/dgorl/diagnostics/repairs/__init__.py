"""Finds installation mistakes by trying their repairs. The estimator judges each one.

These mistakes are tried:

- Identity. Two radios are swapped, or a robot reads another robot's gyro.
- Time. A robot or a sensor is 0.4 to 8 s early or late, or a robot's whole recording is shifted. A delay grows, a clock
  was set, or the timestamps of ranges are whole seconds.
- Sign. A turn rate is inverted, alone or with the forward speed. A sideways speed is inverted.
- Scale. Speeds, turn rates or ranges have the wrong scale or unit, or the robots far exceed ``motion.maximum_speed``.
- Offset and noise. Ranges are at least 0.7 m off or very noisy, an antenna is 1 m too high, or a gyro's bias jumps.

``streams`` holds a log by sensor, ``excerpts`` cuts windows from it, and ``judge`` lets the estimator score a window.
``clues``, ``candidates``, ``geometry`` and ``missing_heights`` propose repairs, and ``search`` chooses among them.
``proof`` replays the repaired log, and ``advice`` turns the result into findings.
"""
