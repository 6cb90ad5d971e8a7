"""The calibration parameter of heights. ``cpp/dgorl/tracking/height_offsets.hpp`` explains how it is tracked."""

from dgorl.estimator.sensors.parameter import ParameterModel

HEIGHT_OFFSET = "height_offset"
"""The true minus the reported height of a robot in meters, beyond the configured offset."""

PARAMETERS = {HEIGHT_OFFSET: ParameterModel()}
