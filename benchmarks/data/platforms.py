"""The platforms of the README's table. A platform is one kind of robot."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import KW_ONLY, dataclass
from functools import partial

from benchmarks.data import converters
from benchmarks.data.sources import Read
from benchmarks.data.tracks import Track


@dataclass(frozen=True)
class Platform:
    """How one platform is converted, replayed and grouped."""

    convert: Callable[[Read], Iterator[Track]]
    odometry_type: str
    _: KW_ONLY
    seconds: float
    """The duration of a team's log. The recordings hold at least four segments of this length."""
    area_m: float
    """The side of the square over which a team is spread."""
    is_fitted: bool = True
    """Whether the recordings chose any value of the estimator's model."""
    has_gyro_or_camera: bool = False
    has_twists: bool = False
    """Whether the odometry reports twists instead of poses."""


PLATFORMS: Mapping[str, Platform] = {
    "euroc_mono": Platform(
        partial(converters.convert_euroc, "mono"), "visual_inertial", seconds=100, area_m=8, has_gyro_or_camera=True
    ),
    "euroc_stereo": Platform(
        partial(converters.convert_euroc, "stereo"), "visual_inertial", seconds=100, area_m=8, has_gyro_or_camera=True
    ),
    "race_car": Platform(
        converters.convert_race_car, "ackermann", seconds=60, area_m=10, has_gyro_or_camera=True, has_twists=True
    ),
    "upf": Platform(converters.convert_upf, "visual_inertial", seconds=105, area_m=6, has_gyro_or_camera=True),
    "chemnitz": Platform(converters.convert_chemnitz, "differential", seconds=120, area_m=10, has_twists=True),
    "labyrinth": Platform(converters.convert_labyrinth, "differential", seconds=110, area_m=6, has_twists=True),
    "omni": Platform(converters.convert_omni, "omnidirectional", seconds=65, area_m=6),
    "small_differential": Platform(
        converters.convert_small_differential, "differential", seconds=90, area_m=6, has_twists=True
    ),
    "b21": Platform(converters.convert_b21, "differential", seconds=80, area_m=10, is_fitted=False),
    "pioneer": Platform(converters.convert_pioneer, "differential", seconds=100, area_m=10, is_fitted=False),
    "woods": Platform(converters.convert_woods, "differential", seconds=110, area_m=6, has_twists=True),
}
