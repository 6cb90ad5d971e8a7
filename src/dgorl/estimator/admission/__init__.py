"""Admits proposed poses to the tracker. Start with ``admit``. ``handover`` replays the solutions of the search."""
