"""How long a control loop is held up while another thread updates the estimate."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from itertools import groupby, product
from math import ceil

import numpy as np

from benchmarks.options import Options
from benchmarks.tables import number, table
from dgorl import Localizer, Scenario, simulate
from dgorl.measurements import known_at
from dgorl.runtime.resources import gc_frozen

CYCLE_S, PERIOD_S = 0.01, 0.5


def measure(options: Options) -> str:
    """Return the table of delays, with and without freezing the objects that exist at the start."""
    rows = []
    for robots, is_frozen in product((5, 12), (False, True)):
        team = Scenario(robots=robots, area=24.0, sensors=("range",), route="warehouse", period=0.2, steps=300)
        delays = 1e3 * np.percentile(_find_delays(options.scenario(team, options.first_seed), is_frozen), [50, 99, 100])
        rows.append([str(robots), "yes" if is_frozen else "no", *(number(each, 1) for each in delays)])
    return table(("Robots", "`gc.freeze()`", "Median (ms)", "99th percentile (ms)", "Longest (ms)"), rows)


def _find_delays(scenario: Scenario, is_frozen: bool) -> list[float]:
    """Return the seconds from the time at which each cycle is due to the end of its prediction."""
    measurements, localizer = sorted(simulate(scenario).measurements, key=known_at), Localizer("r1")
    delays = []
    with ThreadPoolExecutor(1) as updater, gc_frozen() if is_frozen else nullcontext():
        for count, batch in groupby(measurements, lambda m: ceil(known_at(m) / PERIOD_S)):
            for measurement in batch:
                localizer.add(measurement)
            due, update = time.perf_counter() + CYCLE_S, updater.submit(localizer.update, count * PERIOD_S)
            while True:
                time.sleep(max(due - time.perf_counter(), 0.0))
                localizer.predict(count * PERIOD_S + CYCLE_S)
                delays.append(time.perf_counter() - due)
                due = time.perf_counter() + CYCLE_S
                if update.done():
                    break
            update.result()
    return delays
