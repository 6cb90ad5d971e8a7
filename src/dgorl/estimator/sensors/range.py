"""The calibration parameters of ranges, such as those of UWB radios. The core's link model handles NLOS."""

from dgorl.estimator.sensors.parameter import Offset, Parameter, ParameterModel

PARAMETERS = {
    # Antenna delays are rarely calibrated, so a bias is more likely than other errors. It can reach a meter.
    "range_bias": ParameterModel(
        tail=3.0, tail_odds=(0.1, 0.5), odds=10.0, settings=("ranging.scale", "ranging.offset")
    ),
    "range_scale": ParameterModel(settings=("ranging.scale",)),
    # Radio libraries smooth their ranges, and drivers stamp them late. Ranges alone cannot tell that from a lag.
    "range_delay": ParameterModel(odds=0.3, group="lag"),
}

OFFSET = Offset("range_bias", of_pair=True)
RANGE_SCALE = Parameter("range_scale", ())
