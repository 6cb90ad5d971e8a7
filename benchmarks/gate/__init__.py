"""The gate for changes to the estimator: fixed teams, compared one by one with their stored results."""
