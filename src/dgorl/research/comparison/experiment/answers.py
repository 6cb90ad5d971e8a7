"""Evaluates the paper's claims, and this project's own targets, on the tables of trials.

RMSE is pooled over robots, peers and simulation steps from step 10 on. With unknown initial poses, it covers only peers
whose position has been determined. Intervals are 95 % bootstrap intervals over trials.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from dgorl.research.comparison.experiment.claims import Claim, TrialRows, compare, figure, relative_to_paper
from dgorl.research.comparison.experiment.experiments import RANGE_SIGMAS_M, name_with_ranges
from dgorl.research.comparison.experiment.one_robot import Cost
from dgorl.research.comparison.experiment.statistics import ratio, root_ratio
from dgorl.research.comparison.experiment.trials import Columns
from dgorl.se2 import Array
from dgorl.tools.evaluation.metrics import nees_band

BOUND_FACTOR = 1.05
"""With known initial poses, the target is an RMSE of at most this many times the Cramér–Rao bound."""


def accuracy(errors: Columns) -> list[Claim]:
    """Evaluate the paper's claims about RMSE, the Cramér–Rao bound and the variation between trials."""
    known, unknown = TrialRows(errors, "known"), TrialRows(errors, "unknown")
    claims = []
    if len(known):
        estimate = figure(known.sums(known["compared_square"], known["compared_bound"]), root_ratio)
        limit = compare(estimate, f"≤ {BOUND_FACTOR}", lambda x: x <= BOUND_FACTOR)
        claims.append(
            Claim(
                "relative position RMSE ÷ expected Cramér–Rao bound, known initial poses",
                "–",
                unit="",
                **estimate,
                **limit,
            )
        )
        rmse = figure(known.sums(known["posed_square"], known["posed"]), root_ratio)
        claims.append(Claim("relative position RMSE, known initial poses", "–", unit="m", **rmse))
        each = known.sums(known["posed_square"], known["posed"])
        trials = np.sqrt(each[:, 0] / each[:, 1])
        claims.append(
            Claim("repeatability: RMSE of a single trial, known initial poses", "consistent",
                  float(np.median(trials)), "m", float(trials.min()), float(trials.max()), "best to worst trial",
                  len(trials), note=f"standard deviation {trials.std():.2f} m")
        )  # fmt: skip
    if len(unknown):
        every = np.ones(len(unknown), dtype=bool)
        sums = unknown.sums(unknown["located_compared_square"], unknown["located_compared_bound"], where=every)
        estimate = figure(sums, root_ratio)
        limit = compare(estimate, "≤ 1.15", lambda x: x <= 1.15)
        claims.append(
            Claim(
                "relative position RMSE of located peers ÷ bound, unknown initial poses",
                "–",
                unit="",
                **estimate,
                **limit,
            )
        )
        peers = unknown["robots"] - 1
        share = figure(unknown.sums(unknown["located"], peers, where=every), ratio, 100)
        claims.append(Claim("located peers, unknown initial poses, all steps", "–", unit="%", **share))
        wrong = figure(unknown.sums(unknown["wrong"], unknown["located"], where=every), ratio, 100)
        limit = compare(wrong, "≤ 1 %", lambda x: x <= 1)
        claims.append(
            Claim("located peers off by more than 5σ and 2 m, unknown initial poses", "–", unit="%", **wrong, **limit)
        )
    return claims


PAPERS_IMPROVEMENT = 23.0
IMPROVEMENTS = {
    "split-ci": ("split covariance intersection, same inputs", "23 % (its CI/TRN baseline)"),
    "trn": ("TRN with split CI, which also uses a terrain map", "23 %"),
    "ci": ("plain covariance intersection, same inputs", "–"),
    "naive": ("naive fusion, same inputs", "–"),
    "dead-reckoning": ("dead reckoning", "–"),
}
"""For each baseline, its description and the improvement that the paper reports."""

OPTIMIZERS = {
    "gtsam-fixed-lag": "GTSAM's fixed-lag smoother, same window",
    "dgorl-graph": "the paper's mode, which optimizes the graph at every update",
}
"""The estimators that optimize a factor graph at every update. The tracker should be as accurate."""


def comparison(errors: Columns) -> list[Claim]:
    """Evaluate the paper's claims that DGORL has a lower RMSE than each baseline, where both have an estimate."""
    claims = []
    for initial in ("known", "unknown"):
        ours = TrialRows(errors, initial)
        for estimator, (what, paper) in IMPROVEMENTS.items():
            theirs = TrialRows(errors, initial, estimator)
            if not len(theirs) or not len(ours):
                continue
            estimate = figure(_paired_sums(ours, theirs), lambda s: 1 - root_ratio(s), 100)
            limit: dict[str, Any] = {}
            if estimator == "split-ci" and initial == "known":
                limit = _compare_with_bound(estimate, _paired_sums(ours, theirs, "compared_bound"))
            name = f"relative RMSE lower than that of {what}, {initial} initial poses"
            wins = estimate["value"] is not None and estimate["value"] < 0
            limit |= {"note": "the baseline is better" + _baseline_advantage(estimator)} if wins else {}
            under = None if estimate["value"] is None else 1 - estimate["value"] / 100
            paper = paper if initial == "known" else "–"
            if paper != "–" and estimate["value"] is not None:
                limit["reproduced"] = estimate["value"] >= PAPERS_IMPROVEMENT
            claims.append(Claim(name, paper, unit="%", ratio=under, against=estimator, **estimate, **limit))
        for estimator, what in OPTIMIZERS.items():
            theirs = TrialRows(errors, initial, estimator)
            if len(theirs) and len(ours):
                estimate = figure(_paired_sums(ours, theirs), root_ratio)
                limit = compare(estimate, "≤ 1.02", lambda x: x <= 1.02) if initial == "known" else {}
                name = f"relative RMSE ÷ that of {what}, {initial} initial poses"
                claims.append(
                    Claim(name, "–", unit="", ratio=estimate["value"], against=estimator, **estimate, **limit)
                )
    return claims


def comparison_with_ranges(errors: Columns) -> list[Claim]:
    """Evaluate the paper's improvement over TRN with range sensors, for the relative and the absolute RMSE."""
    claims = []
    for sigma_m in RANGE_SIGMAS_M:
        ours = TrialRows(errors, "known", "dgorl", name_with_ranges(sigma_m))
        theirs = TrialRows(errors, "known", "trn", name_with_ranges(sigma_m))
        sums = {
            "relative": _paired_sums(ours, theirs),
            "absolute": ours.sums(ours["absolute_square"], theirs["absolute_square"]),
        }
        for error, each in sums.items():
            estimate = figure(each, lambda s: 1 - root_ratio(s), 100)
            name = f"{error} RMSE lower than that of TRN, with ranges of σ {sigma_m:g} m, known initial poses"
            reproduced = None if estimate["value"] is None else estimate["value"] >= PAPERS_IMPROVEMENT
            claims.append(Claim(name, "23 %", unit="%", reproduced=reproduced, **estimate))
    return claims


def _compare_with_bound(reduction: dict[str, Any], sums: Array) -> dict[str, Any]:
    """Judge a reduction of RMSE, in percent, against the largest one that the Cramér–Rao bound allows.

    ``sums`` (trials, 2) holds the squared errors at the bound and those of the baseline.
    """
    at_bound = figure(sums, root_ratio)["value"]
    if at_bound is None:
        return {}
    target = 100 * (1 - BOUND_FACTOR * at_bound)
    limit = compare(reduction, f"≥ {target:.0f} %, from {BOUND_FACTOR} times the bound", lambda x: x >= target)
    words = f"an estimator at the bound would be {100 * (1 - at_bound):.0f} % lower"
    return limit | {"note": "; ".join(filter(None, [limit["note"], words]))}


def _baseline_advantage(estimator: str) -> str:
    return ": it also uses an altimeter and a terrain map" if estimator == "trn" else ""


def _paired_sums(ours: TrialRows, theirs: TrialRows, what: str = "posed_square") -> Array:
    """Return, for each trial, the sums of DGORL's column ``what`` and of a baseline's squared position errors.

    Only updates in which both have a pose for every peer count. With unknown initial poses, DGORL must also have
    located every peer.
    """
    peers = ours["robots"] - 1
    where = ours.late & (ours["posed"] == peers) & (theirs["posed"] == peers)
    if ours["initial"][0] == "unknown":
        where &= ours["located"] == peers
    return ours.sums(ours[what], theirs["posed_square"], where=where)


def absolute(errors: Columns) -> list[Claim]:
    """Evaluate the paper's claims about the position error in the world frame.

    The paper reports 8 % without saying of what, so the error is divided both by the side of the area and by the mean
    distance between robots.
    """
    rows = TrialRows(errors, "known")
    if not len(rows):
        return []
    every, one = np.ones(len(rows), dtype=bool), np.ones(len(rows))
    off, turned = np.sqrt(rows["absolute_square"]), np.sqrt(rows["aligned_square"])
    mean = figure(rows.sums(off, one, where=every), ratio)
    limit = compare(mean, "≤ 2.1 m", lambda x: x <= 2.1)
    side = float(rows["area"][0])
    percent = figure(rows.sums(off, side * one, where=every), ratio, 100)
    of_distance = figure(rows.sums(off, rows["distance"], where=every), ratio, 100)
    aligned = figure(rows.sums(turned, one, where=every), ratio)
    last = figure(rows.sums(off, one, where=rows["step"] == rows["step"].max()), ratio)
    words = f"over the side of {side:g} m"
    return [
        Claim("absolute error, mean, known initial poses, no alignment", "4.2 m", unit="m",
              **relative_to_paper(mean, 4.2), **mean, **limit),
        Claim(f"localization error {words}", "8 %", unit="%", **relative_to_paper(percent, 8), **percent),
        Claim("localization error over the mean distance between robots", "8 %", unit="%",
              **relative_to_paper(of_distance, 8), **of_distance),
        Claim("absolute error, mean, each run SE(2)-aligned once", "–", unit="m", **aligned),
        Claim("absolute error, mean, at the last step", "–", unit="m", **last),
        *_absolute_of_dead_reckoning(errors),
    ]  # fmt: skip


def _absolute_of_dead_reckoning(errors: Columns) -> list[Claim]:
    """Return the error that odometry alone gives, which shows how much of the gain is due to the scenario."""
    rows = TrialRows(errors, "known", "dead-reckoning")
    if not len(rows):
        return []
    every = np.ones(len(rows), dtype=bool)
    mean = figure(rows.sums(np.sqrt(rows["absolute_square"]), np.ones(len(rows)), where=every), ratio)
    return [Claim("absolute error of dead reckoning, mean, known initial poses", "–", unit="m", **mean)]


def consistency(errors: Columns) -> list[Claim]:
    """Evaluate whether the covariances match the actual errors, by NEES and by the coverage of the 95 % ellipse."""
    rows = TrialRows(errors, "known")
    if not len(rows):
        return []
    trials = len(rows.seeds)
    shares = share_in_band(rows)
    note = "the mean pose NEES over N trials is compared with χ²(3N)/N for each pair and update"
    estimate: dict[str, Any] = {"value": 100 * float(shares.mean()), "low": 100 * float(shares.min())}
    estimate |= {"high": 100 * float(shares.max()), "trials": trials, "spread": "worst to best pair"}
    name = "updates at which the mean NEES lies in its 95 % band, known initial poses"
    nees = Claim(name, "–", unit="%", **estimate,
                 asked="≥ 90 %", met=estimate["value"] >= 90, note=note)  # fmt: skip
    claims = [nees]
    for initial, what in (("known", "posed"), ("unknown", "located")):
        rows = TrialRows(errors, initial)
        if len(rows):
            every = np.ones(len(rows), dtype=bool)
            inside = figure(rows.sums(rows[f"{what}_inside_95"], rows[what], where=every), ratio, 100)
            limit = compare(inside, "92 to 98 %", lambda x: 92 <= x <= 98) if initial == "known" else {}
            claims.append(Claim(f"inside the 95 % ellipse, {initial} initial poses", "–", unit="%", **inside, **limit))
    for estimator in ("naive", "split-ci", "trn", *OPTIMIZERS):
        rows = TrialRows(errors, "known", estimator)
        if len(rows):
            every = np.ones(len(rows), dtype=bool)
            inside = figure(rows.sums(rows["posed_inside_95"], rows["posed"], where=every), ratio, 100)
            claims.append(Claim(f"inside the 95 % ellipse, {estimator}, known initial poses", "–", unit="%", **inside))
    return claims


def share_in_band(rows: TrialRows) -> Array:
    """Return, for each robot pair, the fraction of updates at which the covariance is consistent with the errors.

    Consistent means that the normalized estimation error squared (NEES), averaged over the trials, lies in its 95 %
    chi-square interval.
    """
    robots = np.unique(rows["robot"])
    steps = np.unique(rows["step"])
    values = rows["nees_by_peer"].reshape(len(rows.seeds), len(robots), len(steps), -1)
    mean = values.mean(axis=0)
    low, high = nees_band(len(rows.seeds))
    within: Array = ((mean >= low) & (mean <= high)).mean(axis=1)
    return within.ravel()


def effort(timings: Columns, robots: Sequence[Cost], solver: Sequence[Mapping[str, Any]]) -> list[Claim]:
    """Evaluate the paper's claims about the CPU time of the solver, of one robot's process, and of an update."""
    claims = list(_solver(solver))
    if robots:
        percent = np.array([cost.percent for cost in robots])
        sums = np.column_stack([percent, np.ones(len(percent))])
        estimate = figure(sums, ratio)
        limit = compare(estimate, "≤ 5 %", lambda x: x <= 5)
        tracking = 100 * float(np.mean([cost.tracking for cost in robots]))
        limit["note"] = f"± {percent.std():.2f} % of one core, {tracking:.0f} % of updates tracked all peers"
        claims.append(
            Claim("CPU of one robot's process at 2 Hz, known initial poses", "143 ± 49 %",
                  unit="%", **relative_to_paper(estimate, 143), **estimate,
                  **limit)
        )  # fmt: skip
    for estimator, paper, asked in (("gtsam-fixed-lag", "–", 0.2), ("trn", "close", None), ("split-ci", "close", None)):
        ours, theirs = TrialRows(timings, "known"), TrialRows(timings, "known", estimator)
        if len(ours) and len(theirs):
            every = np.ones(len(ours), dtype=bool)
            both = np.column_stack([r.sums(r["cpu_ms"], where=every) for r in (ours, theirs)])
            estimate = figure(both, ratio)
            limit = {} if asked is None else compare(estimate, "≤ 0.2", lambda x: x <= 0.2)
            limit.setdefault("note", "")
            ms = [1.0 * float(np.mean(r["cpu_ms"])) for r in (ours, theirs)]
            limit["note"] = "; ".join(filter(None, [f"{ms[0]:.2f} ms and {ms[1]:.2f} ms", limit["note"]]))
            name = f"CPU time of an update ÷ that of {estimator}, known initial poses"
            claims.append(Claim(name, paper, unit="", ratio=estimate["value"], against=estimator, **estimate, **limit))
    return claims


SOLVERS = {"native": "DGORL", "g2o": "g2o, C++", "gtsam": "GTSAM from Python"}


def _solver(rows: Sequence[Mapping[str, Any]]) -> list[Claim]:
    """Return the solver time per graph of DGORL, g2o and GTSAM as rows of the paper's claims table."""
    claims = []
    for row in (row for row in rows if row["solver"] in SOLVERS):
        ours = row["solver"] == "native"
        name = f"solver time per graph, 5 robots, 60 keyframes, from {row['start']}: {SOLVERS[row['solver']]}"
        marginals = (
            "" if row["marginals_ms"] is None else f" and marginals of the newest poses {row['marginals_ms']:.2f}"
        )
        claims.append(
            Claim(name, "10.2 ± 2.7 ms" if ours else "–", row["optimise_ms"], "ms", row["low_ms"], row["high_ms"],
                  "quartiles of the graphs", row["graphs"], row["optimise_ms"] / 10.2 if ours else row["ratio"],
                  "the paper's figure" if ours else "DGORL",
                  note=f"mean {row['mean_ms']:.2f} ± {row['std_ms']:.2f} ms; building the graph {row['build_ms']:.2f}"
                       f"{marginals} ms in addition",
                  reproduced=bool(row["optimise_ms"] <= 10.2) if ours else None)
        )  # fmt: skip
    return claims


def not_measured(what: Mapping[str, str]) -> list[Claim]:
    """Return a row of the claims table for each measurement that could not be made, with the reason as its note."""
    return [Claim(name, "–", None, "", note=f"not measured: {why}") for name, why in sorted(what.items())]
