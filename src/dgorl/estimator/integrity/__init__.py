"""Which robots, sources and poses can be trusted.

A world pose has a ``record`` of findings, each by one witness. The walls and the operator add theirs as they occur, and
``witnesses`` adds those of the fixes and the ranges. ``independence`` says whose findings validate a pose. The table in
``verdicts`` maps a record to its status, from which every public status derives, and to what is given up.

``life_cycle`` has the state of each robot. ``silence`` finds the radios that have fallen silent, and
``offset_doubts`` those whose range offset may be wide.
"""
