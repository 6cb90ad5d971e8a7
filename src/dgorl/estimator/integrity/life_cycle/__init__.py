"""How far each robot is trusted.

``robots`` holds the table of transitions. The ``pipeline.steps`` only report what they have found, and ``removal``
carries out the transitions that end the tracking of a robot.
"""
