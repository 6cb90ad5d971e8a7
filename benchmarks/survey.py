"""What a survey of anchors costs, and how accurate and honest it is in a simulated hall."""

import time
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from multiprocessing import get_context

import numpy as np
from tests.support.survey_hall import Hall

from benchmarks.options import Options
from benchmarks.tables import describe_seeds, number, table
from dgorl.runtime.resources import peak_rss_mb
from dgorl.tools.smoothing.survey.result import SurveyError
from dgorl.tools.smoothing.survey.surveyor import survey_log

CHI_SQUARE_95 = 5.991
SHORT_S = 600.0
CASES = {
    "One robot with fixes": Hall(),
    "The same, blocked for 20 % of the time": Hall(blocked=0.2),
    "One robot without fixes": Hall(has_fixes=False),
    "The same, blocked for 20 % of the time ": Hall(has_fixes=False, blocked=0.2),
    "Three robots without fixes": Hall(robots=3, has_fixes=False),
    "A tag": Hall(has_odometry=False),
}


def measure(options: Options) -> str:
    """Return the tables of the errors, and of the CPU time and the memory."""
    seeds = options.reserved_seeds(20)
    rows = [[name.strip(), *_score([replace(hall, seed=seed) for seed in seeds])] for name, hall in CASES.items()]
    errors = table(("Log of 60 s", "Refused", "Horizontal RMSE (m)", "Coverage (%)"), rows)
    short = min(SHORT_S, 2.0 * options.seconds)
    long = Hall(anchors=16, rate_hz=5.0, seed=seeds[0])
    rows = [
        [
            f"{seconds / 60:g}",
            "yes" if has_fixes else "no",
            *_in_new_process(replace(long, seconds=seconds, has_fixes=has_fixes)),
        ]
        for has_fixes in (True, False)
        for seconds in (short, 10.0 * short)
    ]
    costs = table(("Minutes among 16 anchors at 5 Hz", "Fixes", "CPU time (s)", "Peak memory (MB)"), rows)
    return f"{errors}\n\n{costs}\n\n{describe_seeds(seeds)}"


def _score(halls: list[Hall]) -> tuple[str, str, str]:
    """Return the refusals, the error and the coverage. A survey without fixes is first aligned, and has no coverage."""
    refused, errors, inside = 0, [], []
    for hall in halls:
        log, has_world = hall.record(), hall.has_fixes and hall.has_odometry
        try:
            anchors = survey_log(log, log.settings()).anchors
        except SurveyError:
            refused += 1
            continue
        errors += hall.find_errors(
            {name: each.position for name, each in anchors.items()}, aligns=not has_world
        ).tolist()
        for name, each in anchors.items() if has_world else ():
            error = (each.position - hall.places[name])[:2]
            inside.append(error @ np.linalg.solve(each.covariance[:2, :2], error) < CHI_SQUARE_95)
    rmse = number(float(np.sqrt(np.mean(np.square(errors)))), 2) if errors else "–"
    return f"{refused} of {len(halls)}", rmse, number(100.0 * float(np.mean(inside)), 0) if inside else "–"


def _in_new_process(hall: Hall) -> tuple[str, str]:
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        return pool.submit(_measure_costs, hall).result()


def _measure_costs(hall: Hall) -> tuple[str, str]:
    log = hall.record()
    began = time.process_time()
    survey_log(log, log.settings())
    return number(time.process_time() - began, 0), number(peak_rss_mb(), 0)
