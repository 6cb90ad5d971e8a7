"""The geometry of uncertain positions: ``ellipse`` measures a covariance, and ``polar`` gives distance and bearing."""
