"""Switch off safeguards, and print how the teams of the gate change without each one."""

import argparse
import os
import sys
from collections.abc import Sequence

from benchmarks.gate.teams import FAMILIES
from benchmarks.safeguards.switches import SWITCHES
from benchmarks.safeguards.worth import measure_worth

LEGEND = (
    "Replaying. Each figure is the mean change of an affected team without the safeguard, with its standard error. "
    "More score, error or time misled is worse, and so is less coverage. Wrongly located peers are no gain."
)


def main(arguments: Sequence[str] | None = None) -> None:
    """Measure the chosen safeguards, and print their table."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.safeguards", description=__doc__)
    titles = ", ".join(f"{name} ({switch.title})" for name, switch in SWITCHES.items())
    names = f"Any of {titles}. A+B switches off both. The default is each one alone."
    parser.add_argument("names", nargs="*", metavar="NAME", help=names)
    parser.add_argument("--only", nargs="+", default=(), metavar="FAMILY", help="Replay only these families.")
    parser.add_argument("--rounds", nargs="+", type=int, default=[0], metavar="N", help="Each round has new seeds.")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, help="The number of processes.")
    given = parser.parse_args(arguments)
    if unknown := {part for name in given.names for part in name.split("+")} - SWITCHES.keys():
        parser.error(f"no safeguard is called {', '.join(sorted(unknown))}. Choose from {', '.join(SWITCHES)}.")
    if unknown := set(given.only) - FAMILIES.keys():
        parser.error(f"no family is called {', '.join(sorted(unknown))}. Choose from {', '.join(FAMILIES)}.")
    if given.jobs < 1 or min(given.rounds) < 0:
        parser.error("--jobs must be at least 1, and --rounds 0 or more")
    print(LEGEND, file=sys.stderr)
    print(measure_worth(given.names or list(SWITCHES), given.rounds, given.only, given.jobs))


if __name__ == "__main__":
    main()
