"""Figures and web pages that show estimates. The estimator does not depend on this package.

Start with ``figures``, which draws the figures of ``dgorl run``. The package ``page`` builds the report and the live
page.
"""
