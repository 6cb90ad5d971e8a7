"""The estimator. Start with ``pipeline``, which computes each checkpoint."""
