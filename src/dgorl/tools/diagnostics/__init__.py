"""The checks behind ``dgorl doctor``, for an installation, a log, a journal and a live team.

Every check yields :class:`dgorl.findings.Finding` objects. ``log`` runs all checks of a log.
"""
