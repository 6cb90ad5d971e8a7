"""The paper's experiment, as run by ``dgorl paper``.

``trials`` runs one trial, ``experiments`` plans and schedules all of them, ``results`` caches them, and ``answers``
compares the results with the paper's claims.
"""
