"""The challenges of a checkpoint, which test each tracked solution against a fresh search (``expansion.challenge``).

``schedule`` decides from the ``signs`` whether one is due, ``run`` runs it, and ``outcome`` draws the consequences.
"""
