"""Creates the baselines by name."""

from collections.abc import Sequence
from functools import partial
from typing import Literal, get_args

from dgorl.configuration import Configuration
from dgorl.errors import DgorlError, LogError
from dgorl.io.text import nearest
from dgorl.logs.elevation import Altitude, Terrain
from dgorl.logs.log import Log
from dgorl.replay import OURS, Estimator, TeamEstimator
from dgorl.research.comparison.baselines.filters import FilterTeam
from dgorl.research.comparison.baselines.gyro import GyroAided
from dgorl.research.comparison.baselines.intersection import IntersectionTeam, NaiveTeam, SplitIntersectionTeam
from dgorl.research.comparison.baselines.navigation import TerrainTeam
from dgorl.research.comparison.baselines.unknown import AfterTracking

Name = Literal["dgorl", "dgorl-graph", "dead-reckoning", "naive", "ci", "split-ci", "trn", "gtsam-fixed-lag"]
NAMES: tuple[Name, ...] = get_args(Name)
"""The names of DGORL and its baselines, as ``--estimator`` accepts them."""


def choose_estimator(name: str) -> Estimator:
    """Return the argument ``estimator`` of a replay for one of the ``NAMES``."""
    return name if name in OURS else partial(make, name)


def make(name: str, log: Log, configuration: Configuration, initial: str = "known") -> TeamEstimator:
    """Create a baseline for the robots of a log, without adding its measurements.

    With ``initial="unknown"``, DGORL runs first and supplies the baseline's initial poses.

    Raises DgorlError for an unknown name, MissingExtraError for a missing package, and LogError if the log lacks an
    input that the baseline needs.
    """
    robots = [name for name in log.robots if name not in configuration.tags]
    baseline = GyroAided(_baseline(name, log, configuration, initial))
    return baseline if initial == "known" else AfterTracking(baseline, robots, configuration)


def _baseline(name: str, log: Log, configuration: Configuration, initial: str) -> TeamEstimator:
    match name:
        case "dead-reckoning":
            return FilterTeam(configuration)
        case "naive":
            return NaiveTeam(configuration)
        case "ci":
            return IntersectionTeam(configuration)
        case "split-ci":
            return SplitIntersectionTeam(configuration)
        case "trn":
            return TerrainTeam(configuration, *_terrain_of(log, initial))
        case "gtsam-fixed-lag":
            from dgorl.research.comparison.baselines.fixed_lag import FixedLagTeam

            return FixedLagTeam(configuration)
    raise DgorlError(f"no estimator is called `{name}`{nearest(name, NAMES)}; the choices are {', '.join(NAMES)}")


def _terrain_of(log: Log, initial: str) -> tuple[Terrain, Sequence[Altitude]]:
    """Return the elevation map and the altitudes for terrain-relative navigation. Raises LogError if absent."""
    if initial != "known":
        raise DgorlError("trn needs `--initial known`, because the elevation map is in the world frame")
    if log.terrain is None:
        raise LogError(log.path, None, "trn needs an elevation map, terrain.npz; `dgorl simulate --terrain` makes one")
    if not log.altitudes:
        raise LogError(log.path, None, "trn needs altitudes, altitude.csv; `dgorl simulate --terrain` makes them")
    return log.terrain, log.altitudes
