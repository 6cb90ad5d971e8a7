"""Turns the estimator's state into the published estimate: the team as one robot sees it.

Read ``view`` first. ``team_now`` defines the state that it presents, which ``estimator.updates`` computes.
``status`` decides whether a peer is located, ``modes`` lists the candidate poses of an ambiguous peer, and
``directions`` names what is uncertain. ``chain`` composes several robots' estimates to reach peers outside the
neighborhood. ``prediction`` continues an estimate between updates.
"""
