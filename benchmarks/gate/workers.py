"""Replays the gate's teams in parallel processes, which cannot import the functions of ``__main__``."""

from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor

from rich.console import Console
from rich.progress import track
from threadpoolctl import threadpool_limits

from benchmarks.gate.results import Result, measure
from benchmarks.gate.teams import GateTeam
from dgorl.estimator.sensors.statistics import STATISTICS

PLACEBO_FACTOR = 1.1


def measure_all(teams: Sequence[GateTeam], jobs: int, *, is_placebo: bool) -> dict[str, Result]:
    """Return the result of each team by its name."""
    with ProcessPoolExecutor(jobs, initializer=_prepare_worker, initargs=(is_placebo,)) as pool:
        title = "Replaying the placebo" if is_placebo else "Replaying"
        found = track(pool.map(measure, teams), title, len(teams), console=Console(stderr=True), transient=True)
        return dict(zip((team.name for team in teams), found, strict=True))


def _prepare_worker(is_placebo: bool) -> None:
    """Limit a worker to one thread. For the placebo, change a minor constant that affects every track."""
    threadpool_limits(1)
    if is_placebo:
        statistics = STATISTICS.filter
        object.__setattr__(statistics, "white_noise_samples", PLACEBO_FACTOR * statistics.white_noise_samples)
