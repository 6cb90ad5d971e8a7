"""The size of a position's error ellipse."""

from dgorl.se2 import Array


def major_sigma[Values: (float, Array)](xx: Values, xy: Values, yy: Values) -> Values:
    """Return the standard deviation along the major axis, from the entries of one position covariance or of many."""
    variance = (xx + yy) / 2 + (((xx - yy) / 2) ** 2 + xy * xy) ** 0.5
    sigma: Values = abs(variance) ** 0.5  # Rounding can make a variance of zero negative.
    return sigma
