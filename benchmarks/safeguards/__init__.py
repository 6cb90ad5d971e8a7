"""Measures what each safeguard of the estimator is worth, by switching it off on the teams of the gate."""
