"""The calibration parameters of RSSI: the path-loss model of the site, and the offsets of the devices.

Fast fading is new in every measurement. Shadowing is a Gauss–Markov process in the distance that the two robots travel.
Their standard deviations start at 3 dB and 5 dB, and the tracker estimates them. A factor graph inflates the variance
of correlated values instead.
"""

from dgorl.estimator.sensors.parameter import Offset, Parameter, ParameterModel

_PATH_LOSS = ParameterModel(group="path_loss", settings=("radio.rssi_at_1m_dbm", "radio.path_loss_exponent"))

PARAMETERS = {"rssi_at_1m": _PATH_LOSS, "path_loss_exponent": _PATH_LOSS, "rssi_offset": ParameterModel()}

OFFSET = Offset("rssi_offset", of_pair=True)
REFERENCE_POWER, EXPONENT = Parameter("rssi_at_1m", ()), Parameter("path_loss_exponent", ())

PATH_LOSS_CORRELATION = 0.8
"""Prior correlation of the reference power and the exponent. Sites differ less in the RSSI at 10 m than at 1 m."""

LEAST_EXPONENT = 1.0
"""The smallest possible path-loss exponent, that of a corridor which guides the signal."""

USUAL_DISTANCES_M = (2.0, 20.0)
"""The shortest and longest distance at which the uncertainty of the path-loss model is evaluated."""
