"""Chooses among the repairs. The search's evidence screens them and finds their sizes, and the tracker accepts one."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from operator import attrgetter
from typing import NamedTuple

import numpy as np

from dgorl.estimator.sensors.models import Parameter
from dgorl.se2 import Array
from dgorl.tools.diagnostics.repairs.candidates import Repair, Verdict, When
from dgorl.tools.diagnostics.repairs.excerpts import Window
from dgorl.tools.diagnostics.repairs.geometry import find_shadow
from dgorl.tools.diagnostics.repairs.judge import SOUND, Fit, Paths, Score, fit_window, overall_grade, search_window
from dgorl.tools.diagnostics.repairs.missing_heights import find_missing_heights
from dgorl.tools.diagnostics.repairs.streams import Change
from dgorl.tools.diagnostics.repairs.tuning import TUNING

Values = tuple[float, ...]
_GAIN = attrgetter("gain")


class Guess(NamedTuple):
    """A repair with its best values so far, and the gain and the poses that the search found in one window."""

    gain: float
    repair: Repair
    values: Values
    window: int
    paths: Paths


class Trial(NamedTuple):
    """A repair with its final change, the tracker's fit of each window after it, and its gain in the search."""

    repair: Repair
    verdict: Verdict
    change: Change
    fits: Sequence[Fit]
    values: Values
    evidence: float
    rivals: tuple[Verdict, ...] = ()
    """Once it is accepted: the repairs of other robots that fit as well, so that the culprit is unknown."""
    gain_per_range: float = 0.0


class Search:
    """The windows of a log, and their ``fits`` after the ``mistakes`` that were repaired so far."""

    def __init__(self, windows: Sequence[Window], repairs: Iterable[Repair]) -> None:
        self.windows, self._repairs, self.mistakes, self._work = windows, list(repairs), list[Trial](), 0
        self._most_work = TUNING.most_work
        self.fits = [self._fit(k, Change(), {}) for k in range(len(windows))]
        self.unrepaired = list(self.fits)
        self._scores: dict[tuple[Change, int], Score] = {}

    @property
    def change(self) -> Change:
        """The sum of the accepted repairs."""
        return sum((mistake.change for mistake in self.mistakes), Change())

    def run(self) -> None:
        """Accept one repair after another, and drop those that the later ones make unnecessary."""
        while len(self.mistakes) < TUNING.most_repairs and (trials := self._try_round()):
            self._accept(trials)
            if self.mistakes[-1].verdict.is_approximate:  # Another repair would only make up for its error.
                break
        for mistake in self.mistakes[:-1]:
            others = sum((each.change for each in self.mistakes if each is not mistake), Change())
            fits = [self._fit(k, others, fit.paths) for k, fit in enumerate(self.fits)]
            if mistake.repair.when is not When.FACT and _gains(self.fits, fits).sum() < TUNING.backed_gain:
                self.mistakes, self.fits = [each for each in self.mistakes if each is not mistake], fits
                self._scores.clear()

    def run_quickly(self) -> None:
        """Accept at most one repair. Finding a size takes long, so repairs with one are tried only as rivals."""
        self._most_work = self._work + TUNING.quick_work
        fixed = [repair for repair in self._repairs if not repair.steps]
        trials = self._try([repair for repair in fixed if repair.when <= When.ALWAYS], 0.0)
        if any(fit.grade for fit in self.fits) and not any(map(_is_good, trials)):
            trials += self._try([repair for repair in fixed if repair.when is When.STRAIN], 0.0)
        if not (best := max(trials, key=self._merit, default=None)):
            return
        if best.repair.when > When.CLUE and overall_grade(best.fits) in SOUND and not _is_good(best):
            # On a slalom, a wrong clock looks much like a mirror image.
            self._most_work = self._work + TUNING.quick_work
            rivals = [r for r in self._repairs if r.probe and r.steps and r.robots == best.repair.robots]
            trials += self._try(rivals, best.evidence)
        self._accept(trials)

    def untested(self) -> dict[str, list[str]]:
        """Return the common mistakes that would not make the ranges fit worse, each with its robots."""
        found = defaultdict[str, list[str]](list)
        for repair in self._repairs:
            if repair.probe and abs(self._screen_everywhere(repair, TUNING.backed_gain)) < TUNING.backed_gain:
                found[repair.probe] += repair.robots
        return found

    def find_suspected_offset(self) -> float | None:
        """Return by how many meters all ranges seem too long, on less evidence than a repair needs, or None.

        A larger team fits such ranges almost as well, so the evidence is weak although every pose is wrong.
        """
        repair = next((each for each in self._repairs if (each.kind, each.robots) == ("offset", ())), None)
        if repair is None or not all(fit.is_clean for fit in self.fits):  # Obstacles lengthen ranges too.
            return None
        (opposite_gain, _), (gain, meters) = sorted(self._follow_offset(repair, sign) for sign in (1.0, -1.0))
        if opposite_gain > 0:  # If both signs gain, the score without an offset is low by chance.
            return None
        return meters if gain >= TUNING.suspected_offset_gain else None

    def _follow_offset(self, repair: Repair, sign: float) -> tuple[float, float]:
        """Return the gain and the size of the best excess of one sign. It grows for as long as every window gains."""
        best = 0.0, 0.0
        for size in TUNING.suspected_offsets_m:
            change = self.change + repair.change(-sign * size)
            gains = _gains([self._fit(k, change, fit.paths) for k, fit in enumerate(self.fits)], self.fits)
            if gains.min() <= 0 or gains.sum() <= best[0]:
                break
            best = float(gains.sum()), sign * size
        return best

    def find_culprit(self, fits: Sequence[Fit], change: Change) -> str | None:
        """Return the name without which the worst window fits, if no other name comes close."""
        k = _worst_first(fits)[0]
        suspects = sorted(fits[k].by_name, key=fits[k].by_name.__getitem__)
        if len(suspects) < 3:
            return None
        without = {name: fit_window(self.windows[k].without([name]), change, {}) for name in suspects[:3]}
        first, second, *_ = sorted(without, key=lambda name: -without[name].density)
        is_clear = without[first].density - without[second].density > TUNING.culprit_gain_per_range
        return first if is_clear and without[first].grade in SOUND else None

    def _try_round(self) -> list[Trial]:
        """Return the decisive repairs. None ends the round early, because a rarer mistake may explain more."""
        calibration = _median_calibration(self.fits)
        waiting, trials = [self._probe(repair.with_hint(calibration)) for repair in self._repairs], list[Trial]()
        if not self.mistakes:
            waiting += find_shadow(self.windows, self.fits)
        if all(mistake.repair.kind != "height" for mistake in self.mistakes):
            waiting += find_missing_heights([self.windows[k] for k in _worst_first(self.fits)], self.change)

        def attempt(is_due: Callable[[Repair], object]) -> None:
            due, waiting[:] = list(filter(is_due, waiting)), [repair for repair in waiting if not is_due(repair)]
            trials.extend(self._try(due, max((trial.evidence for trial in trials), default=0.0)))

        self._most_work = TUNING.most_work
        attempt(lambda repair: repair.when <= When.ALWAYS)
        if not trials and not any(fit.grade for fit in self.fits):
            return trials
        attempt(lambda repair: not repair.steps)
        by_name = self.fits[_worst_first(self.fits)[0]].by_name
        suspects = {*sorted(by_name, key=by_name.__getitem__)[: TUNING.most_suspects]}
        if best := max(trials, key=self._merit, default=None):
            suspects = {*best.repair.robots} if _is_good(best) else suspects.union(best.repair.robots)
            if not _is_good(best):  # A second mistake needs its share of the work.
                self._most_work = (self._work + TUNING.most_work) // 2
        attempt(lambda repair: repair.when is When.STRAIN and suspects.issuperset(repair.robots))
        if (best := max(trials, key=self._merit, default=None)) and _is_good(best):
            # Another cause, or the same cause on another robot, may fit as well.
            alike, robots = (best.repair.kind, When.STRAIN), {*best.repair.robots}
            attempt(lambda repair: robots.issuperset(repair.robots) or (repair.kind, repair.when) == alike)
        elif best or overall_grade(self.fits) not in SOUND:
            attempt(lambda _: True)
        return trials

    def _probe(self, repair: Repair) -> Repair:
        """Return a common repair as due if a step in either direction helps, because wrong poses can hide it."""
        is_open = repair.probe and repair.when is When.STRAIN and self._work < TUNING.most_work
        steps = (self._screen(repair, k, values) for k in self._windows_of(repair)[:1] for values in repair.starts[:2])
        is_due = is_open and any(step.gain > TUNING.least_evidence for step in steps)
        return replace(repair, when=When.ALWAYS) if is_due else repair

    def _try(self, repairs: Sequence[Repair], top: float) -> list[Trial]:
        """Return the decisive repairs among some. ``top`` is the evidence of the best one so far."""
        plain, guesses = list[Guess](), list[Guess]()
        for repair in repairs:
            if not (windows := self._windows_of(repair)):
                continue
            k, first = windows[0], repair.starts[0]
            if repair.when <= When.CLUE and not repair.steps:
                plain.append(self._screen(repair, k, ()))
            elif self._work > self._most_work and repair.when > When.CLUE:
                continue
            elif repair.when is When.ALWAYS and not repair.steps:
                gain = self._screen_everywhere(repair, 2 * TUNING.least_gain)
                guesses.append(self._screen(repair, k, first)._replace(gain=gain))
            else:
                guesses.append(max((self._screen(repair, k, values) for values in repair.starts), key=_GAIN))
        trials = list(filter(None, map(self._judge, plain)))
        refined, top = list[Guess](), max([top, *(trial.evidence for trial in trials)])
        for guess in sorted(guesses, key=_GAIN, reverse=True)[: 2 * TUNING.finalists]:
            if guess.gain > max([top / 3, TUNING.least_evidence / 2, *(each.gain / 3 for each in refined)]):
                better = self._refine(guess)
                refined += [better] * bool(better.repair.describe(*better.values))
        least = max([TUNING.least_evidence, top / 2, *(guess.gain / 2 for guess in refined)])
        finalists = sorted((guess for guess in refined if guess.gain >= least), key=_GAIN, reverse=True)
        return [*trials, *filter(None, map(self._judge, finalists[: TUNING.finalists]))]

    def _windows_of(self, repair: Repair) -> list[int]:
        """Return the windows that a repair affects, the worst first."""
        return [k for k in _worst_first(self.fits) if not repair.robots or self.windows[k].members & {*repair.robots}]

    def _fit(self, k: int, change: Change, guess: Paths) -> Fit:
        fit = fit_window(self.windows[k], change, guess)
        self._work += TUNING.tracker_work * (fit.count + TUNING.setup_work)
        return fit

    def _search(self, k: int, change: Change, guess: Paths, *, from_scratch: bool = True) -> Score:
        if (change, k) not in self._scores:
            whole = self.change + change
            self._scores[change, k] = search_window(self.windows[k], whole, guess, from_scratch=from_scratch)
            self._work += self.fits[k].count + TUNING.setup_work
        return self._scores[change, k]

    def _screen(self, repair: Repair, k: int, values: Values, near: Paths | None = None) -> Guess:
        """Score a repair by the search's evidence. With poses that are ``near``, it starts only from those."""
        score = self._search(k, repair.change(*values), near or self.fits[k].paths, from_scratch=not near)
        return Guess(score.gain_over(self._search(k, Change(), self.fits[k].paths)), repair, values, k, score.paths)

    def _screen_everywhere(self, repair: Repair, enough: float) -> float:
        """Return the gain of a repair's first start, summed over as many windows as it takes to be clear."""
        total = 0.0
        for k in self._windows_of(repair):
            if abs(total := total + self._screen(repair, k, repair.starts[0]).gain) >= enough:
                break
        return total

    def _refine(self, guess: Guess) -> Guess:
        """Optimize the parameters one by one, with a parabola through three points and ever smaller steps."""
        repair, windows = guess.repair, self._windows_of(guess.repair)
        # A drift shows between windows, so the farthest one counts too.
        far = [max(windows, key=lambda k: abs(k - guess.window))] * (len(repair.steps) > 1 and len(windows) > 1)

        def move(start: Guess, axis: int, step: float, *, is_near: bool = True) -> Guess:
            values = tuple(value + step * (n == axis) for n, value in enumerate(start.values))
            moved = self._screen(repair, start.window, values, start.paths if is_near else None)
            return moved._replace(gain=moved.gain + sum(self._screen(repair, k, values).gain for k in far))

        guess = move(guess, 0, 0.0)
        for share in (1.0, 0.4, 0.15)[: 1 + len(repair.steps)]:
            for axis, size in enumerate(repair.steps):
                near = partial(move, is_near=share < 1)
                low, high = near(guess, axis, -share * size), near(guess, axis, share * size)
                for _ in range(3):
                    if high.gain > max(low.gain, guess.gain):
                        low, guess, high = guess, high, near(high, axis, share * size)
                    elif low.gain > guess.gain:
                        low, guess, high = near(low, axis, -share * size), low, guess
                if guess.gain >= max(low.gain, high.gain) and (bend := 2 * guess.gain - low.gain - high.gain) > 0:
                    top = move(guess, axis, share * size * (high.gain - low.gain) / (2 * bend))
                    guess = max(guess, top, key=_GAIN)
            if repair.describe(*(1.2 * value for value in guess.values)) is None:
                break
        return guess._replace(gain=self._screen(repair, guess.window, guess.values).gain) if far else guess

    def _judge(self, guess: Guess) -> Trial | None:
        """Let the tracker follow the repaired windows, and return the trial if it is decisive."""
        repair, verdict, fits = guess.repair, guess.repair.describe(*guess.values), list(self.fits)
        assert verdict is not None
        change = verdict.change or repair.change(*guess.values)
        for k in self._windows_of(repair):
            fits[k] = self._fit(k, self.change + change, guess.paths if k == guess.window else fits[k].paths)
            if _gains(fits, self.fits).sum() < -TUNING.least_gain:
                return None
        evidence = self._screen(repair, guess.window, guess.values).gain
        trial = Trial(repair, verdict, change, fits, guess.values, evidence)
        if not self._is_decisive(trial):
            return None
        for k in self._windows_of(repair):  # A repair must not win merely because its search was luckier.
            if fits[k].gain_over(self.fits[k]) > 0:
                again = search_window(self.windows[k], self.change, fits[k].paths, from_scratch=False)
                if again.gain_over(self._search(k, Change(), self.fits[k].paths)) > 1.0:
                    self._scores[Change(), k] = again
                    self.fits[k] = max(self.fits[k], self._fit(k, self.change, again.paths), key=lambda f: f.density)
        return trial if self._is_decisive(trial) else None

    def _is_decisive(self, trial: Trial) -> bool:
        repair, windows = trial.repair, self._windows_of(trial.repair)
        gains, counts = _gains(trial.fits, self.fits)[windows], np.array([self.fits[k].count for k in windows])
        if repair.when is When.FACT:
            return bool(gains.sum() > -TUNING.backed_gain)
        least = max(TUNING.least_gain, TUNING.least_gain_per_range * counts.sum())
        is_large = repair.describe(*(value / 2 for value in trial.values))
        if repair.when is When.CLUE and not trial.values:
            least = TUNING.backed_gain
        elif repair.hints and is_large and gains.min() > 0 and all(fit.is_clean for fit in trial.fits):
            # Online calibration absorbs a part of such an error, which caps the gain.
            least = max(TUNING.backed_gain, TUNING.least_gain_per_range * counts.sum() / 2)
        elif (not is_large and not repair.robots) or (trial.verdict.is_approximate and not trial.values):
            least = max(least, TUNING.common_gain_per_range * counts.sum())
        # A swap is wrong at all times. In one window, it may only exchange a blocked robot for another.
        if repair.kind.startswith("swap") and np.mean(gains > TUNING.least_gain_per_range * counts) <= 0.5:
            return False
        # A lasting error shows in more than one window. In a sound log, one alone may have had bad luck.
        is_sound = all(self.fits[k].grade in (None, *SOUND) for k in windows)
        if is_sound and trial.values and len(gains) > 1 and gains.sum() <= gains.max():
            return False
        return bool(gains.sum() >= least and -gains[gains < 0].sum() <= TUNING.most_loss * gains.sum())

    def _merit(self, trial: Trial) -> float:
        return float(_gains(trial.fits, self.fits).sum()) - TUNING.parameter_cost * len(trial.repair.steps)

    def _accept(self, trials: Sequence[Trial]) -> None:
        """Accept the simplest of the repairs that fit about as well as the best."""
        top = max(map(self._merit, trials))
        close = [t for t in trials if self._merit(t) >= top - max(TUNING.parameter_cost, TUNING.tie_share * top)]

        def complexity(trial: Trial) -> tuple[int, int, bool]:
            repair = trial.repair
            return len(repair.steps), When.ALWAYS if repair.steps else repair.when, bool(repair.robots)

        simplest = [trial for trial in close if complexity(trial) == min(map(complexity, close))]
        most = max(map(self._merit, simplest))
        # Two kinds can give the same data, as both swaps do if one robot measures all. Rounding must not choose.
        best = min(simplest, key=lambda trial: (self._merit(trial) < most - 0.1, trial.repair.kind))
        kind, robots = best.repair.kind, {*best.repair.robots}
        rivals = tuple(t.verdict for t in simplest if t.repair.kind == kind and {*t.repair.robots} != robots)
        gain = float(_gains(best.fits, self.fits).sum()) / max(sum(fit.count for fit in self.fits), 1)
        self.mistakes.append(best._replace(rivals=rivals * (best.repair.when is not When.FACT), gain_per_range=gain))
        self._repairs = [r for r in self._repairs if r.kind != kind or (r.robots and robots.isdisjoint(r.robots))]
        self.fits = list(best.fits)
        self._scores.clear()


def _gains(new: Sequence[Fit], old: Sequence[Fit]) -> Array:
    return np.array([a.gain_over(b) for a, b in zip(new, old, strict=True)])


def _is_good(trial: Trial) -> bool:
    return not any(fit.grade for fit in trial.fits)


def _worst_first(fits: Sequence[Fit]) -> list[int]:
    return sorted(range(len(fits)), key=lambda k: (fits[k].grade is None, -(fits[k].grade or 0), fits[k].density))


def _median_calibration(fits: Sequence[Fit]) -> dict[Parameter, float]:
    parameters = {parameter: None for fit in fits for parameter in fit.calibration}
    return {p: float(np.median([fit.calibration[p] for fit in fits if p in fit.calibration])) for p in parameters}
