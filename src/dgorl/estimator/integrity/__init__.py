"""Which robots, sources and poses can be trusted.

``life_cycle`` has the state of each robot and of its fixes. ``silence`` finds the radios that have fallen silent.
"""
