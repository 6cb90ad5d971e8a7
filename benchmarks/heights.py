"""Drones that count their heights from different levels, with and without estimated height offsets."""

from dataclasses import replace

from benchmarks.options import Options
from benchmarks.scoring import run
from benchmarks.tables import describe_seeds, number, table
from benchmarks.teams import REAL_RADIOS
from dgorl import simulate
from dgorl.tools.evaluation.metrics import figures

SEEDS = 10
TEAM = replace(
    REAL_RADIOS, robots=5, drones=5, area=10.0, period=0.25, steps=400, route="none", odometry_type="visual_inertial"
)
SPANS_M = (0.0, 3.0)
HEADER = (
    "Levels span (m)",
    "Offsets",
    "Located (%)",
    "Horizontal RMSE (m)",
    "Spatial RMSE (m)",
    "z coverage (%)",
    "Wrong in space (s)",
    "Update (ms)",
)


def measure(options: Options) -> str:
    """Return the scores of one drone's peers from unknown poses, and the mean CPU time of its update."""
    seeds = options.reserved_seeds(SEEDS)
    rows = []
    for span_m in SPANS_M:
        logs = [simulate(options.scenario(replace(TEAM, take_off_levels=span_m), seed)) for seed in seeds]
        for name, sigma in (("off", 0.0), ("on", None)):
            priors = {} if sigma is None else {"height_offset": sigma}
            teams = [run(log, "unknown", egos=log.robots[:1], priors=priors) for log in logs]
            update_ms = 1e3 * sum(team.tick_s[team.egos[0]].mean() for team in teams) / len(teams)
            pooled = figures([pair for team in teams for pair in team.between_robots()])
            wrong_s = sum(figures(team.between_robots())["spatial_wrong_s"] or 0.0 for team in teams) / len(teams)
            errors = number(pooled["position_rmse_m"]), number(pooled["spatial_rmse_m"])
            located, coverage = (_percent(pooled[key]) for key in ("tracked_fraction", "z_coverage_95"))
            rows.append([f"{span_m:g}", name, located, *errors, coverage, number(wrong_s, 1), number(update_ms, 1)])
    return f"{table(HEADER, rows)}\n\n{describe_seeds(seeds)}"


def _percent(share: float | None) -> str:
    return number(None if share is None else 100 * share, 0)
