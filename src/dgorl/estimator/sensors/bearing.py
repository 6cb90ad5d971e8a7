"""The calibration parameter of bearings: the angle by which the sensor is mounted off the robot's x axis."""

from dgorl.estimator.sensors.parameter import Offset, ParameterModel

PARAMETERS = {"bearing_offset": ParameterModel(settings=("bearings.offset",))}

OFFSET = Offset("bearing_offset", of_pair=False)
