"""The prior standard deviation of every calibration parameter, from the statistics and the ``priors`` settings.

The tracker, the search, the smoother and the doctor all read theirs here.
"""

from math import hypot, sqrt
from typing import NamedTuple

from dgorl.body_settings import declared_type
from dgorl.configuration import Configuration, Priors, supplied_names
from dgorl.estimator.sensors.statistics import OdometryModel, TrackerStatistics

_SCALED_BY = {
    "turn_asymmetry": "turn_scale",
    "curvature": "yaw_rate_bias",
    **dict.fromkeys(("lever_arm", "lever_arm_left", "range_delay"), "lag"),
    **dict.fromkeys(("rssi_at_1m", "path_loss_exponent", "rssi_offset"), "path_loss_db"),
}
"""The parameters without a setting of their own, whose priors are proportional to another one."""


class Spread(NamedTuple):
    """The σ of the independent parts of a parameter: the team's, each robot's, and each pair's."""

    shared: float = 0.0
    own: float = 0.0
    pair: float = 0.0

    def split(self, share: float) -> Spread:
        """Return the same total variance, of which the team has this share in common."""
        total = hypot(*self)
        return Spread(sqrt(share) * total, sqrt(1.0 - share) * total)


def supplied_sigma(name: str, configuration: Configuration) -> float | None:
    """Return the prior σ that the user has supplied for a kind of parameter, which nothing narrows or widens."""
    setting = name.removeprefix("spot_")
    return getattr(configuration.priors, setting) if f"priors.{setting}" in supplied_names(configuration) else None


def presumed_model(statistics: TrackerStatistics, configuration: Configuration, robot: str) -> OdometryModel:
    """Return the usual model of a robot's declared odometry type. Without a type, it may be the poor one."""
    kind = declared_type(configuration, robot)
    name = next(iter(statistics.model_odds[kind])) if kind and kind in statistics.model_odds else "poor"
    found: OdometryModel = getattr(statistics.odometry_models, name)
    return found


def spread_of(name: str, odometry: OdometryModel, statistics: TrackerStatistics, settings: Configuration) -> Spread:
    """Return the prior of a kind of parameter for a robot with this odometry model."""
    spread, factor = default_spread(name, odometry, statistics), 1.0
    if (sigma := supplied_sigma(name, settings)) is not None:
        factor = sigma / (spread.shared if name == "range_bias" else hypot(*spread))
    elif setting := _SCALED_BY.get(name):
        factor = getattr(settings.priors, setting) / getattr(Priors, setting)
    return Spread(*(factor * part for part in spread))


def default_spread(name: str, odometry: OdometryModel, statistics: TrackerStatistics) -> Spread:
    """Return that prior without regard to the settings."""
    sensors, alike, mounted = statistics.sensors, statistics.shared_share, statistics.shared_mounting_share
    if (sigma := getattr(odometry, name.removeprefix("spot_"), None)) is not None:
        return Spread(sigma).split({"yaw_rate_bias": 0.0, "creep": 0.0, "lag": mounted}.get(name, alike))
    return {
        "lever_arm": Spread(sensors.lever_arm_m).split(mounted),
        "gyro_scale": Spread(own=sensors.gyro_scale),
        "gyro_bias": Spread(own=sensors.gyro_bias_rad_s),
        "gyro_start_bias": Spread(own=sensors.gyro_start_bias_rad_s),
        "range_bias": Spread(2 * sensors.shared_range_offset_m, sensors.own_range_offset_m, statistics.link_offset_m),
        "range_scale": Spread(sensors.surveyed_range_scale),
        "range_delay": Spread(sensors.range_delay_s),
        "obstacle_excess": Spread(statistics.obstacles.nlos_bias_sigma_m),
        "rssi_at_1m": Spread(sensors.rssi_at_1m_db),
        "path_loss_exponent": Spread(sensors.path_loss_exponent),
        "rssi_offset": Spread(0.0, sensors.rssi_offset_db, sensors.rssi_link_offset_db),
        "bearing_offset": Spread(sensors.bearing_offset_rad).split(alike),
    }[name.removesuffix("_left")]
