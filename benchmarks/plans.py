"""Whether ``dgorl plan`` gives one answer for several seeds, and whether its figure foretells wall contacts."""

import argparse
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from statistics import fmean

from scipy.stats import spearmanr

from benchmarks.options import RESERVED_SEED
from benchmarks.tables import describe_seeds, number, table
from dgorl.cli.commands.plan import Options, RoundOptions
from dgorl.runtime.resources import gc_frozen
from dgorl.simulation.floors.floor import NAV2_PADDING_M, Floor
from dgorl.tools.evaluation.plans import ANCHOR_COUNTS, Plan, compare_setups, driving_of


def main(arguments: Sequence[str] | None = None) -> None:
    """Print a table of the answers, and one of the long drives."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.plans", description=__doc__)
    parser.add_argument("floors", type=Path, nargs="+", help="Nav2 maps, or `office`.")
    parser.add_argument("--seeds", type=int, default=5, help="Number of plans for each floor.")
    parser.add_argument("--long-minutes", type=float, default=15.0, help="Duration of each setup's long drive.")
    given = parser.parse_args(arguments)
    seeds = range(RESERVED_SEED, RESERVED_SEED + given.seeds)
    plans: dict[Path, list[Plan]] = {floor: [] for floor in given.floors}
    seconds: dict[Path, list[float]] = {floor: [] for floor in given.floors}
    for seed in seeds:
        for floor in given.floors:
            began = time.process_time()
            plans[floor].append(_plan(RoundOptions(floor=floor), seed, Options.rounds))
            seconds[floor].append(time.process_time() - began)
    rows = [_describe_answers(floor, plans[floor], seconds[floor]) for floor in given.floors]
    print(table(("Floor", "Recommended anchors", "Stable", "Rounds", "CPU time (s)"), rows), flush=True)
    print(f"\n{describe_seeds(seeds)}\n")
    drives = {floor: _plan(RoundOptions(floor=floor, minutes=given.long_minutes), seeds.stop, 1) for floor in plans}
    print(_compare_with_contacts(plans, drives))


def _plan(building: RoundOptions, seed: int, rounds: int) -> Plan:
    scenario = building.describe_setup(max(ANCHOR_COUNTS), seed, has_lidar=False)
    with gc_frozen():
        plan = compare_setups(scenario, Floor(scenario, NAV2_PADDING_M), rounds)
    print(f"{building.floor}, seed {seed}: {plan.recommended_anchors} anchors", file=sys.stderr)
    for driving in map(driving_of, plan.setups):
        shares = " ".join(number(100 * share, 1) for share in driving.restricted_shares)
        print(f"  {driving.setup}: {shares} %, {len(driving.contacts)} in {driving.driven_m:.0f} m", file=sys.stderr)
    return plan


def _describe_answers(floor: Path, plans: Sequence[Plan], seconds: Sequence[float]) -> list[str]:
    return [
        floor.stem,
        ", ".join(str(plan.recommended_anchors) for plan in plans),
        f"{sum(plan.recommendation.is_stable for plan in plans)} of {len(plans)}",
        ", ".join(str(len(driving_of(plan.recommended).restricted_shares)) for plan in plans),
        f"{min(seconds):.0f} to {max(seconds):.0f}",
    ]


def _compare_with_contacts(plans: dict[Path, list[Plan]], drives: dict[Path, Plan]) -> str:
    """Set the figure of each setup in the plans beside the contacts of its long drive, which has another seed."""
    rows, foretold, rates = [], [], []
    for floor, drive in drives.items():
        for k, driving in enumerate(map(driving_of, drive.setups)):
            foretold.append(fmean(fmean(driving_of(plan.setups[k]).restricted_shares) for plan in plans[floor]))
            rates.append(driving.summarize()["contacts_per_km"])
            shares = (number(100 * share, 1) for share in (foretold[-1], *driving.restricted_shares))
            contacts = str(len(driving.contacts)), number(driving.driven_m, 0), number(rates[-1], 1)
            rows.append([floor.stem, driving.setup, *shares, *contacts])
    header = "Floor", "Setup", "Slowed in the plans (%)", "In the long drive (%)", "Contacts", "Driven (m)", "Per km"
    correlation = spearmanr(foretold, rates).statistic
    return f"{table(header, rows)}\n\nThe rank correlation of the plans' figure and the rate is {correlation:.2f}."


if __name__ == "__main__":
    main()
