"""Adds simulated radios to a log that has ground truth, such as a bag from another simulator."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration, site_map_of
from dgorl.errors import ConfigurationError, LogError
from dgorl.io import size_limits
from dgorl.logs.log import Log, in_order
from dgorl.logs.simulated_ranges import SIMULATED_RANGES
from dgorl.logs.stamps import active_spans
from dgorl.logs.truth import fixed_truth
from dgorl.measurements import Height, Range
from dgorl.se2 import Array
from dgorl.sensing.height_offsets import configured_offset
from dgorl.sensing.radio import antennas_of
from dgorl.simulation.floors.walls import WallKind, Walls
from dgorl.simulation.radios import RadioModel, SimulatedRadios, expect_anchors, locate_anchors

RATES_HZ = (0.1, 100.0)
LONGEST_GAP_S = 1.0
"""A robot has no ranges while its true poses are farther apart."""


def check_radio_options(rate: float, seed: int) -> None:
    """Raise ConfigurationError for a rate in Hz or a seed that cannot be simulated."""
    if not RATES_HZ[0] <= rate <= RATES_HZ[1]:
        raise ConfigurationError(f"--rate must be from {RATES_HZ[0]:g} to {RATES_HZ[1]:g} Hz, got {rate:g}")
    if seed < 0:
        raise ConfigurationError(f"--seed must be 0 or more, got {seed}")


def equip_team(
    robots: Sequence[str], configuration: Configuration, walls: WallKind, seed: int, *, anchors_only: bool = False
) -> SimulatedRadios:
    """Return radios for some robots and for the surveyed beacons of their settings, among the site map's walls."""
    random = np.random.default_rng([seed, *b"radios"])
    site_map = site_map_of(configuration)
    obstacles = None if site_map is None else Walls(site_map, walls, random)
    return SimulatedRadios(
        robots, locate_anchors(configuration), obstacles, RadioModel(), random, anchors_only=anchors_only
    )


def locate_antenna(configuration: Configuration, robot: str, truth: Array, stamps: Array) -> Array:
    """Return the world positions (T, 3) of a robot's antenna at some times (T,), or NaN where they are unknown.

    ``truth`` (N, 4) holds rows of time, x, y and heading. Several antennas count as one in their middle.
    """
    times = truth[:, 0]
    columns = truth[:, 1], truth[:, 2], np.unwrap(truth[:, 3])
    poses = np.column_stack([np.interp(stamps, times, values, left=np.nan, right=np.nan) for values in columns])
    after = times.searchsorted(stamps).clip(0, len(times) - 1)
    is_in_gap = (times[after] - times[np.maximum(after - 1, 0)] > LONGEST_GAP_S) & (times[after] != stamps)
    poses[is_in_gap] = np.nan
    x, y, z = antennas_of(configuration, robot)[""]
    return np.column_stack([se2.transform(poses, (x, y)), np.full(len(stamps), z)])


def add_radios(
    log: Log,
    rate: float,
    walls: WallKind,
    seed: int,
    watch: Callable[[Sequence[float]], Iterable[float]] = iter,
    *,
    anchors_only: bool = False,
) -> Log:
    """Return the log with ``rate`` ranges per second on each link. The log's settings give the anchors and the map.

    ``watch`` may show the progress through the timestamps. Raises ConfigurationError, LogError or SizeLimitError.
    """
    configuration = log.settings()
    robots = list_equipped(log)
    surveyed = {name: at for name, at in configuration.beacons.items() if at is not None}
    if anchors_only:
        expect_anchors(len(surveyed), "--anchors-only", 'add --anchors, as in `--anchors "0,0 9,0 0,9"`')
    if len(robots) + len(surveyed) < 2:
        raise LogError(log.path, None, f"only {robots[0]} has ground truth, so it has no link; add --anchors")
    pairs = 0 if anchors_only else len(robots) * (len(robots) - 1) // 2
    stamps = _schedule(log, robots, rate, pairs + len(robots) * len(surveyed))
    antennas = np.stack([locate_antenna(configuration, name, log.truth[name], stamps) for name in robots], axis=1)
    for number, name in enumerate(robots):
        antennas[:, number, 2] += _find_heights(log, configuration, name, stamps)
    radios = equip_team(robots, configuration, walls, seed, anchors_only=anchors_only)
    steps = zip(watch(stamps.tolist()), antennas, strict=True)
    ranges = [each for stamp, positions in steps for each in radios.measure(stamp, positions)]
    if not ranges:
        reach = f"within {RadioModel.reach:g} m"
        apart = (
            f"no robot is ever {reach} of an anchor"
            if anchors_only
            else f"no two radios are ever {reach} at the same time"
        )
        cause = f"{apart}, or the walls block all links"
        raise LogError(log.path, None, f"{cause}; check that the ground truth has one frame and one clock")
    return replace(
        log,
        measurements=in_order([*log.measurements, *ranges]),
        truth={**fixed_truth(surveyed, stamps), **log.truth},
        notes=(*log.notes, SIMULATED_RANGES),
        live=None,
    )


def list_equipped(log: Log) -> list[str]:
    """Return the robots and tags that can get a radio. Raises LogError if the log has ranges, or no ground truth."""
    if any(isinstance(m, Range) for m in log.measurements):
        remedy = "remove them with `dgorl convert LOG COPY --drop range`"
        raise LogError(log.path, None, f"the log has ranges already; {remedy}")
    robots = [name for name in (*log.robots, *log.tags) if len(log.truth.get(name, ())) > 1]
    if not robots:
        remedy = "add groundtruth.csv, pass --truth, or name each robot's `truth` in the topic map"
        raise LogError(log.path, None, f"the log has no ground truth, from which ranges are simulated; {remedy}")
    return robots


def measure_misplaced(log: Log, truth: Mapping[str, Array]) -> float:
    """Return the share of the true positions that lie in no free cell of the log's site map. It is 0 without one."""
    site_map = site_map_of(log.settings())
    positions = np.vstack([rows[:, 1:3] for rows in truth.values()])
    return 0.0 if site_map is None else float(1.0 - site_map.are_free(positions).mean())


def _schedule(log: Log, robots: Sequence[str], rate: float, links: int) -> Array:
    """Return the multiples of the ranges' period at which any robot has ground truth."""
    spans = [span for name in robots for span in active_spans(log.truth[name][:, 0])]
    longest_s = max(sum(end - start for start, end in active_spans(log.truth[name][:, 0])) for name in robots)
    size_limits.SIMULATION_MEASUREMENTS.check(longest_s * rate * links, log.path, "lower --rate, or split the log")
    steps = [np.arange(np.ceil(start * rate), np.floor(end * rate) + 1) for start, end in spans]
    return np.asarray(np.unique(np.concatenate(steps)) / rate)


def _find_heights(log: Log, configuration: Configuration, robot: str, stamps: Array) -> Array:
    """Return the heights (T,) to add to the antenna of a drone. Without true ones, the measured ones stand in."""
    measured = [(m.stamp, m.z) for m in log.measurements if isinstance(m, Height) and m.robot == robot]
    if robot in log.true_heights and (measured or configuration.heights_from_odometry):
        return np.asarray(np.interp(stamps, *log.true_heights[robot].T) - configured_offset(configuration, robot))
    return np.interp(stamps, *np.transpose(measured)) if measured else np.zeros(len(stamps))
