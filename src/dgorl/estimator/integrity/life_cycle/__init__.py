"""How far each robot and each source of fixes is trusted.

``robots`` and ``sources`` each hold one table of transitions. The ``pipeline.steps`` only report what they have
found, and ``removal`` carries out the transitions that end the tracking of a robot.
"""
