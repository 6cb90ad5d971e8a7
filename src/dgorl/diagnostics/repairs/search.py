"""Scores the repairs by fitting the team after each, and accepts the simplest one that fits decisively better."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

import numpy as np

from dgorl.diagnostics.repairs.candidates import Repair, Verdict, When, list_repairs
from dgorl.diagnostics.repairs.clues import relative_motion_share
from dgorl.diagnostics.repairs.fit import SIZE, Fit, ParameterStep, guess_states, refine
from dgorl.diagnostics.repairs.streams import Change, Indices, Streams
from dgorl.diagnostics.repairs.tuning import TUNING
from dgorl.diagnostics.repairs.windows import Window, choose_samples, cut_window
from dgorl.runtime.blas import one_blas_thread
from dgorl.se2 import Array

_SLACKS, _ROUGH_SLACKS = (0.6, 0.4, 0.25, 0.15, 0.08, 0.04, 0.0, 0.0), (0.6, 0.4, 0.25, 0.15, 0.15)
"""The meters added to σ in successive iterations. A rough fit tolerates parameters that are not yet optimized."""
_SCREENED_WINDOWS, _SHORTLIST, _FINALISTS = 2, 6, 4
"""All repairs are compared on the worst windows, a shortlist is optimized there, and the best on all windows."""


@dataclass(frozen=True)
class Mistake:
    """An accepted repair. ``rivals`` are those of other robots that fit as well, so that the culprit is unknown.

    ``misfits`` are those before the repair. It ``stands_alone`` if it is certain even if the data never come to fit.
    """

    verdict: Verdict | None
    """It is None for an error that is small enough for online calibration."""
    rivals: tuple[Verdict, ...]
    misfits: dict[str, Misfit]
    stands_alone: bool


class Misfit(NamedTuple):
    """The mean unexplained cost of a robot's ranges, and the shares that are over 3σ too long and too short."""

    cost: float
    too_long: float
    too_short: float


@dataclass(frozen=True)
class Diagnosis:
    """The mistakes in a log, and how well the ranges of each name fit after their repair.

    ``misfits`` is empty if the log has too little motion or too few usable ranges to be tested.
    """

    mistakes: tuple[Mistake, ...]
    misfits: dict[str, Misfit]


@dataclass(frozen=True)
class _Trial:
    """The fits of some windows after a repair with certain values, or after none."""

    fits: Sequence[Fit]
    repair: Repair | None = None
    values: tuple[float, ...] = ()

    @cached_property
    def costs(self) -> Array:
        """The cost of each range, including its share of the costs of its robots' sensor errors."""
        return np.concatenate([_with_priors(fit) for fit in self.fits])

    @property
    def excess_costs(self) -> Array:
        """The part of each cost that white noise does not explain."""
        return np.asarray(self.costs - np.concatenate([fit.noise_costs for fit in self.fits]))

    @property
    def has_clue(self) -> bool:
        return self.repair is not None and self.repair.when is When.CLUE

    @property
    def errors(self) -> Array:
        return np.concatenate([fit.errors for fit in self.fits])

    @property
    def unexplained_costs(self) -> Array:
        """The excess costs, of which little is left where a blocked link is a likely cause."""
        return self.excess_costs * np.where(self.errors > TUNING.outlier_sigmas, TUNING.blocked_weight, 1.0)

    @cached_property
    def ends(self) -> Indices:
        return np.hstack([fit.ends for fit in self.fits])

    def gain_over(self, other: _Trial) -> float:
        """Return how much lower the cost is than that of another trial, over the ranges that both could use."""
        return float(np.nansum(other.costs - self.costs))


def _with_priors(fit: Fit) -> Array:
    ends, is_used = np.searchsorted(fit.window.members, fit.ends), np.isfinite(fit.costs)
    counts = np.bincount(ends[:, is_used].ravel(), minlength=len(fit.prior_costs))
    return np.asarray(fit.costs + (fit.prior_costs / np.maximum(counts, 1))[ends].sum(axis=0))


@one_blas_thread
def diagnose(streams: Streams) -> Diagnosis:
    """Return the mistakes that the ranges of a log reveal. The result depends only on the measurements."""
    samples = choose_samples(streams)
    if not samples:
        return Diagnosis((), {})
    search, mistakes = _Search(streams, samples), list[Mistake]()
    while len(mistakes) < TUNING.most_repairs and (mistake := search.accept_best_repair()):
        mistakes.append(mistake)
    # The settings leave out the ranges of a shared address, so their fit says nothing.
    misfits = {} if search.has_twins else search.measure_misfits()
    if any(misfit.cost > TUNING.misfit_cost for misfit in misfits.values()):
        for count, mistake in enumerate(mistakes):
            if not mistake.stands_alone:  # Some repair improves nearly any wrong data a little.
                return Diagnosis(tuple(mistakes[:count]), mistake.misfits)
    return Diagnosis(tuple(mistakes), misfits)


class _Search:
    """The windows of a log, and their fit ``current`` after the repairs that were accepted so far."""

    def __init__(self, streams: Streams, samples: Sequence[Indices]) -> None:
        self._streams, self._samples, self._accepted = streams, samples, Change()
        self._random, self._all = np.random.default_rng(0), range(len(samples))
        self._repairs = list(list_repairs(streams, float(streams.ranges.stamp[samples[-1][-1]])))
        self._is_formation = relative_motion_share(streams) < TUNING.formation_share
        self.current = self._improve(self._improve(_Trial(())))

    @property
    def has_twins(self) -> bool:
        return bool(self._accepted.twins)

    def measure_misfits(self) -> dict[str, Misfit]:
        """Return the misfit of each name that has enough sampled ranges to be judged."""
        costs, errors, limit = self.current.unexplained_costs, self.current.errors, TUNING.outlier_sigmas
        misfits = {}
        for k, name in enumerate(self._streams.names):
            rows = (self.current.ends == k).any(axis=0) & np.isfinite(costs)
            if rows.sum() >= 2 * TUNING.least_ranges:
                misfits[name] = Misfit(*(float(each[rows].mean()) for each in (costs, errors > limit, errors < -limit)))
        return misfits

    def accept_best_repair(self) -> Mistake | None:
        """Try the repairs, and make the best one part of the current fit if it is decisive."""
        if self._suspects(TUNING.suspect_cost / 2):  # Perhaps the poses are just not found yet.
            self.current = self._improve(self._improve(self.current))
        repairs, decisive = self._worth_trying(), list[_Trial]()
        for tier in range(4 if self._accepted == Change() else 3):  # The last tier takes longest.
            finalists = [self._finish(trial) for trial in self._screen([r for r in repairs if _tier_of(r) == tier])]
            for trial in finalists:  # A repair must not win merely because its search was luckier.
                self.current = self._improve(self.current, trial)
            finalists = [self._improve(trial, max(finalists, key=self._score)) for trial in finalists]
            decisive = list(filter(self._is_decisive, decisive + finalists))
            if any(map(self._ends_search, decisive)):
                break
        if not decisive:
            return None
        return self._accept_simplest(decisive)

    def _accept_simplest(self, decisive: Sequence[_Trial]) -> Mistake:
        """Accept the simplest of the repairs that fit about as well as the best."""
        top = max(map(self._score, decisive))
        # A single link cannot show which of its ends has the shared address, so such scores differ by chance.
        is_twin = all(trial.repair and trial.repair.kind == "twin" for trial in decisive)
        margin = max(TUNING.parameter_cost / 2, (0.2 if is_twin else 0.03) * top)
        close = [trial for trial in decisive if self._score(trial) >= top - margin]
        listed = [trial for repair in self._repairs for trial in close if trial.repair is repair]
        best, *others = sorted(listed, key=lambda trial: len(trial.values))
        repair, verdict = best.repair, _verdict_of(best)
        assert repair is not None
        rivals = [t for t in others if repair.robots and t.repair and t.repair.kind == repair.kind and t.repair.robots]
        share = self._explained_share(best, best.unexplained_costs, repair.robots)
        stands_alone, rival_verdicts = (
            verdict is None or best.has_clue or share >= TUNING.fully_explained,
            map(_verdict_of, rivals),
        )
        mistake = Mistake(verdict, tuple(filter(None, rival_verdicts)), self.measure_misfits(), stands_alone)
        self._accepted += repair.change(*best.values)
        # The ranges of a shared address are left out, so no further repair can be judged by them.
        self._repairs = [] if self.has_twins else [r for r in self._repairs if _is_independent(r, repair)]
        self.current = _Trial(best.fits)
        return mistake

    def _suspects(self, least_cost: float) -> set[str]:
        """Return the names whose ranges fit worst, or none if all are below a mean unexplained cost."""
        misfits = self.measure_misfits()
        worst = sorted(misfits, key=misfits.__getitem__, reverse=True)[: TUNING.most_suspects]
        return set(worst) if worst and misfits[worst[0]].cost > least_cost else set()

    def _worth_trying(self) -> list[Repair]:
        slight, clear = (self._suspects(cost) for cost in (TUNING.suspect_cost / 2, TUNING.suspect_cost))
        fits = self.current.fits
        slope = ParameterStep([fit.window for fit in fits], [fit.state for fit in fits], 0.0)

        def is_promising(repair: Repair) -> bool:
            suspects = clear if repair.steps else slight  # A repair without parameters is quick to try.
            if repair.when in (When.ALWAYS, When.CLUE) or (
                suspects and (not repair.robots or suspects & set(repair.robots))
            ):
                return True
            # The ranges of a formation hardly see what all robots share, so such a repair would only fit their noise.
            if repair.when is not When.SLOPE or (self._is_formation and not repair.robots):
                return False
            steps = np.array(repair.steps)
            values, _, gain = slope.solve(lambda at: self._cut(repair, at, self._all), 0 * steps, steps)
            return gain > TUNING.least_backed_gain / 2 and repair.describe(*2 * values) is not None

        return list(filter(is_promising, self._repairs))

    def _screen(self, repairs: Sequence[Repair]) -> list[_Trial]:
        """Return the most promising repairs with rough values, judged by the windows that fit worst."""
        if not repairs:
            return []
        misfits = [np.nansum(_Trial([fit]).unexplained_costs) for fit in self.current.fits]
        worst = np.argsort(misfits)[::-1][:_SCREENED_WINDOWS].tolist()
        known = [self.current.fits[k] for k in worst]
        rough = _Trial([refine(fit.window, fit.state[None], _ROUGH_SLACKS[-2:]) for fit in known])

        def try_roughly(repair: Repair, values: tuple[float, ...]) -> _Trial:
            fits = []
            for window, old in zip(self._cut(repair, values, worst), known, strict=True):
                start = _state_for(window, old)
                states = start[None] if repair.is_local else guess_states(window, start, self._random, 12, 1)
                fits.append(refine(window, states, _ROUGH_SLACKS))
            return _Trial(fits, repair, values)

        trials = [max((try_roughly(r, v) for v in r.starts), key=lambda t: t.gain_over(rough)) for r in repairs]
        trials.sort(key=lambda trial: -trial.gain_over(rough))
        shortlist = [trial for k, trial in enumerate(trials) if k < _SHORTLIST or trial.has_clue]
        tuned = [self._tune(self._improve(trial, chosen=worst), worst) for trial in shortlist]
        least = max(1.0, TUNING.least_explained / 3 * float(np.nansum(_Trial(known).unexplained_costs)))
        tuned = [trial for trial in tuned if trial.gain_over(_Trial(known)) > least or trial.has_clue]
        tuned.sort(key=lambda trial: TUNING.parameter_cost * len(trial.values) - trial.gain_over(_Trial(known)))
        best = max((trial.gain_over(_Trial(known)) for trial in tuned), default=0.0)
        return [t for t in tuned[:_FINALISTS] if t.gain_over(_Trial(known)) > best / 3 or t.has_clue]

    def _finish(self, trial: _Trial) -> _Trial:
        """Fit all windows after a repair, and optimize its parameters on them."""
        trial = self._improve(_Trial(self.current.fits, trial.repair, trial.values))
        for _ in range(2 if trial.values else 1):
            trial = self._improve(self._tune(trial, self._all))
        return trial

    def _cut(self, repair: Repair | None, values: Sequence[float] | Array, chosen: Sequence[int]) -> list[Window]:
        change = self._accepted if repair is None else self._accepted + repair.change(*map(float, values))
        return [cut_window(self._streams, self._samples[k], change) for k in chosen]

    def _improve(self, trial: _Trial, other: _Trial | None = None, chosen: Sequence[int] | None = None) -> _Trial:
        """Search for better poses around those of a trial, or of another one. No window gets worse."""
        fits = []
        for k, window in enumerate(self._cut(trial.repair, trial.values, chosen or self._all)):
            if not trial.fits:
                fits.append(refine(window, guess_states(window, None, self._random, 24, 3), _SLACKS))
                continue
            old = refine(window, _state_for(window, trial.fits[k])[None], (0.0,))
            start = _state_for(window, other.fits[k]) if other else old.state
            new = refine(window, start[None] if other else guess_states(window, start, self._random, 24, 2), _SLACKS)
            fits.append(min(old, new, key=lambda fit: np.nansum(fit.costs) + fit.prior_costs.sum()))
        return _Trial(fits, trial.repair, trial.values)

    def _tune(self, trial: _Trial, chosen: Sequence[int]) -> _Trial:
        repair, values, states = trial.repair, np.array(trial.values), [fit.state for fit in trial.fits]
        if repair is None or not repair.steps:
            return trial
        windows = [fit.window for fit in trial.fits]
        for slack in (0.15, 0.1, 0.05, 0.0, 0.0):
            step = ParameterStep(windows, states, slack)
            values, states, _ = step.solve(lambda at: self._cut(repair, at, chosen), values, np.array(repair.steps))
            windows = self._cut(repair, values, chosen)
        fits = [refine(window, state[None], _SLACKS[-3:]) for window, state in zip(windows, states, strict=True)]
        return _Trial(fits, repair, tuple(values.tolist()))

    def _score(self, trial: _Trial) -> float:
        return trial.gain_over(self.current) - TUNING.parameter_cost * len(trial.values)

    def _explained_share(self, trial: _Trial, remaining: Array, robots: Sequence[str]) -> float:
        """Return a repair's gain relative to its sum with the remaining costs of some robots' ranges, or of all."""
        rows = np.isin(trial.ends, [self._streams.names.index(name) for name in robots]).any(axis=0) | (not robots)
        gain = max(trial.gain_over(self.current), 1e-9)
        return gain / (gain + max(float(np.nansum(remaining[rows])), 0.0))

    def _ends_search(self, trial: _Trial) -> bool:
        """Return whether a repair explains so much that no later tier can do better."""
        enough = 2 * TUNING.least_explained if trial.has_clue else TUNING.fully_explained
        return self._explained_share(trial, trial.unexplained_costs, ()) >= enough

    def _is_decisive(self, trial: _Trial) -> bool:
        repair, pairs = trial.repair, zip(self.current.fits, trial.fits, strict=True)
        assert repair is not None
        gains = np.array([np.nansum(_with_priors(old) - _with_priors(new)) for old, new in pairs])
        is_complete = self._explained_share(trial, trial.excess_costs, repair.robots) >= TUNING.fully_explained
        is_complete &= not self._is_formation  # There, even a large change of the data can fit by chance.
        # The further a size is from being no mistake at all, the less evidence it needs.
        is_large, is_clear = (repair.describe(*(f * v for v in trial.values)) is not None for f in (0.5, 0.7))
        least = 2 * TUNING.least_backed_gain if is_complete and is_clear else TUNING.least_gain
        if trial.has_clue or (is_complete and is_large):
            least = TUNING.least_backed_gain
        if least == TUNING.least_gain and len(gains) > 1 and gains.max() > 0.9 * gains.sum():
            least *= 3  # The poses of a single window may just not have been found.
        is_plain = trial.has_clue and not repair.robots  # All ranges show it, whatever one window's poses do.
        return bool(
            gains.sum() >= least
            and (is_plain or -gains[gains < 0].sum() <= TUNING.most_lost * gains.sum())
            and self._explained_share(trial, trial.unexplained_costs, repair.robots) >= TUNING.least_explained
        )


def _tier_of(repair: Repair) -> int:
    """Return the round in which a repair is tried. The cheap and the common ones come first, and may end the search."""
    if repair.when is When.CLUE or not repair.steps:
        return 0
    return 1 if not repair.robots else 2 if repair.when is When.SLOPE else 3


def _verdict_of(trial: _Trial) -> Verdict | None:
    """Return what to say of a repair, with the change that the settings make, or None if it shows no mistake."""
    if trial.repair is None or (verdict := trial.repair.describe(*trial.values)) is None:
        return None
    return verdict if verdict.change is not None else verdict._replace(change=trial.repair.change(*trial.values))


def _is_independent(repair: Repair, accepted: Repair) -> bool:
    if repair.kind != accepted.kind:
        return True
    is_covered = repair.kind == "noise" and not accepted.robots  # The settings have one σ for the whole team.
    return repair.robots not in ((), accepted.robots) and not is_covered


def _state_for(window: Window, fit: Fit) -> Array:
    """Return the state of a fit for a window that may have other members. New members begin at the origin."""
    state = np.zeros((len(window.members), SIZE))
    state[np.isin(window.members, fit.window.members)] = fit.state[np.isin(fit.window.members, window.members)]
    return state
