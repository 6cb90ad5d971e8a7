"""Runs a fleet: a team of agents on one machine, fed from a log.

The module ``fleet`` runs the agents, and ``results`` evaluates their output.
"""
