"""The estimator. Start with ``pipeline``, which runs the full optimization that is made every 5 s."""
