"""Compares the estimator with the expected Cramér–Rao bound on one simulated log with known initial poses."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import numpy as np

from dgorl import Configuration
from dgorl.configuration import merge
from dgorl.replay import known_starts, replay
from dgorl.research.comparison.experiment.bounds import bound
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.metrics import CHI2_95_2DOF, heading_error, nees, position_error, position_nees
from dgorl.tools.evaluation.records import collect

FIRST = 10
"""The index of the first simulation step whose error is scored."""

WINDOWS: tuple[Any, ...] = ("all", 20.0)


def trial(seed: int, scenario: Scenario) -> Mapping[str, Mapping[str, float]]:
    """Return error statistics by window length, and those of the bound under the key "bound".

    "square" and "heading" are the mean squared position [m²] and heading [rad²] errors. "inside" is the coverage of the
    95 % ellipse, and "nees" is the mean normalized estimation error squared. The bound assumes known sensors, so
    the estimator does not calibrate them.
    """
    log = simulate(replace(scenario, seed=seed))
    base = merge(Configuration(), log.configuration, "the simulated log")
    base = replace(base, calibration=False)
    result: dict[str, Mapping[str, float]] = {}
    for window in WINDOWS:
        pairs = collect(replay(log, replace(base, window=window)), log.truth).between_robots()
        masks = [record.t >= FIRST * scenario.period for record in pairs]
        squares = [(position_error(r)[k] ** 2).sum(axis=1) for r, k in zip(pairs, masks, strict=True)]
        heading_squares = [heading_error(r)[k] ** 2 for r, k in zip(pairs, masks, strict=True)]
        inside = [position_nees(r)[k] < CHI2_95_2DOF for r, k in zip(pairs, masks, strict=True)]
        pose_nees = [nees(r)[k] for r, k in zip(pairs, masks, strict=True)]
        result[str(window)] = {
            "square": float(np.mean(squares)),
            "heading": float(np.mean(heading_squares)),
            "inside": float(np.mean(inside)),
            "nees": float(np.mean(pose_nees)),
        }
    stamps = np.arange(FIRST, scenario.steps + 1) * scenario.period
    lower_bound = np.array(list(bound(log, base, list(known_starts(log)), stamps).values()))
    result["bound"] = {
        "square": float(np.mean(lower_bound[..., 0, 0] + lower_bound[..., 1, 1])),
        "heading": float(np.mean(lower_bound[..., 2, 2])),
    }
    return result
