"""The figures of ``dgorl paper``. The module ``figures`` calls the other modules, which draw them."""
