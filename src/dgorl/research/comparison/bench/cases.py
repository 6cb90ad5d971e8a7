"""The named benchmark cases: factor graphs for timing solvers, and simulated teams for timing localizer updates."""

from collections.abc import Mapping
from typing import Literal, get_args

from dgorl.research.comparison.solvers.graphs import Shape
from dgorl.simulation.scenario import Scenario

Case = Literal[
    "5x10", "5x60", "5x100", "20x20", "20x60", "50x20-dense", "50x20-clusters", "50x20-sparse",
    "tick-5-rssi", "tick-5-range", "tick-20-range", "tick-20-sparse",
]  # fmt: skip
CASES: tuple[Case, ...] = get_args(Case)

FULL_RANGE_M = 100.0
"""A radio range, in meters, that connects all robots in a 60 m square."""
STEPS = 200
"""The number of 0.5 s steps in the simulated log of a benchmark team. The last 60 s are measured."""
MOST_TEAMS = {"tick-20-range": 2, "tick-20-sparse": 2}
"""The largest number of simulated teams for each of the slowest benchmark cases."""
LONG: tuple[Case, ...] = ("20x60", "50x20-dense", "tick-20-range", "tick-20-sparse")
"""The cases that ``--quick`` leaves out."""

GRAPHS: Mapping[str, Shape] = {
    "5x10": Shape(keyframes=10),
    "5x60": Shape(keyframes=60),
    "5x100": Shape(keyframes=100),
    "20x20": Shape(20, 20, reach=FULL_RANGE_M),
    "20x60": Shape(20, 60, reach=FULL_RANGE_M),
    "50x20-dense": Shape(50, 20, reach=FULL_RANGE_M),
    "50x20-clusters": Shape(50, 20, reach=FULL_RANGE_M, clusters=4),
    # Each robot has eight neighbors on average.
    "50x20-sparse": Shape(50, 20, area=100.0, reach=25.0, connected=True),
}
"""The size of the factor graph in each solver benchmark. A name gives the number of robots and of keyframes."""

TEAMS: Mapping[str, Scenario] = {
    "tick-5-rssi": Scenario(steps=STEPS, sensors=("rssi",)),
    "tick-5-range": Scenario(steps=STEPS, sensors=("range",)),
    "tick-20-range": Scenario(robots=20, steps=120, sensors=("range",), comm_range=FULL_RANGE_M),
    "tick-20-sparse": Scenario(robots=20, steps=120, sensors=("range",), comm_range=25.0),
}
