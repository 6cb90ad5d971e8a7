"""Tries the repairs on a log, and turns the result into findings. Only a proved repair has settings to write."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any

import numpy as np

from dgorl.configuration import Configuration, Correction, merge
from dgorl.findings import Finding, Level, note, ok, problem, warning
from dgorl.io.dates import date_suffix
from dgorl.io.yaml_files import yaml_line
from dgorl.logs.corrections import apply_corrections, with_agent_corrections
from dgorl.logs.log import Log
from dgorl.measurements import YawRate
from dgorl.runtime.blas import one_blas_thread
from dgorl.sensing.corrections import Corrector
from dgorl.tools.diagnostics.conventions import Axis
from dgorl.tools.diagnostics.repairs import clues
from dgorl.tools.diagnostics.repairs.candidates import Repair, When, list_repairs
from dgorl.tools.diagnostics.repairs.excerpts import Window, choose_windows
from dgorl.tools.diagnostics.repairs.geometry import find_wrong_starts
from dgorl.tools.diagnostics.repairs.judge import SOUND, Grade, least_clear_share, overall_grade
from dgorl.tools.diagnostics.repairs.proof import Proof, prove_by_replay
from dgorl.tools.diagnostics.repairs.search import Search, Trial
from dgorl.tools.diagnostics.repairs.streams import Change, Streams, as_entry, settings_for
from dgorl.tools.diagnostics.repairs.team_clock import on_one_clock
from dgorl.tools.diagnostics.repairs.tuning import TUNING
from dgorl.tools.evaluation.clear_links import ClearLinks

AREA = "fit"
_DRIVE = "record curves at changing speeds"


@dataclass(frozen=True)
class FitReport:
    """The result of trying the repairs.

    Attributes:
        mistakes: The findings that explain a misfit.
        remarks: The other findings on the data.
        untested: The notes on mistakes that the motion could not reveal.
        settings: The settings of all proved repairs, for the log after its own corrections.
        is_sound: Whether the ranges fit the odometry without any repair.
    """

    mistakes: tuple[Finding, ...] = ()
    remarks: tuple[Finding, ...] = ()
    untested: tuple[Finding, ...] = ()
    settings: Mapping[str, Any] = field(default_factory=dict)
    is_sound: bool = False


@one_blas_thread
def try_repairs(
    log: Log,
    configuration: Configuration,
    inverted: Mapping[Axis, Collection[str]] = MappingProxyType({}),
    links: ClearLinks | None = None,
) -> FitReport:
    """Judge how well the ranges of a log fit its odometry, and try the repairs.

    ``inverted`` names the robots whose axes point against their ground truth, which proposes a repair. Neither the
    judge nor the replay sees the ground truth itself. If the site map blocks some ranges, an offset is tried only if
    the clear ``links`` show one.
    """
    streams = _streams_of(log, configuration)
    broken = dict(_find_broken_streams(streams))
    faults = tuple(broken)
    events = [start for robot in streams.wheels for start, _ in clues.longest_gaps(streams, robot)]
    if not (windows := choose_windows(streams, events, {name for names in broken.values() for name in names})):
        unjudged = note(AREA, "the log has too little motion or too few ranges to test the installation", _DRIVE)
        return FitReport(faults, tuple(_note_reversing(streams, Change())), (unjudged,) * bool(streams.ranges))
    repairs = _choose_repairs(streams, windows, inverted, links)
    search = Search(windows, repairs)
    search.run()
    proof = _prove(search)
    is_proved = proof is not Proof.REFUTED
    # The proof holds only for all repairs together, so one that cannot be written holds back the others.
    is_written = is_proved and _has_settings(search) and not any(mistake.rivals for mistake in search.mistakes)
    mistakes, remarks, written = list[Finding](), list[Finding](), search.change if is_written else Change()
    given = with_agent_corrections(log, configuration)  # The advice replaces that line of the team file.
    for mistake in search.mistakes if is_proved else ():
        mistakes.append(_describe_mistake(mistake, given, streams, is_written=is_written))
        given = merge(given, mistakes[-1].settings, "the repair")
    if proof is Proof.OPEN:
        what = "the repair is not proved: it fits the ranges, but a replay with it locates no robot"
        remarks.append(warning(AREA, what, f"check it on the robots, or {_DRIVE}"))
    named = {(m.repair.kind, m.repair.robots) for m in search.mistakes if is_proved}
    facts = [r.describe() for r in repairs if r.is_plain and (r.kind, r.robots) not in named]
    remarks += dict.fromkeys(warning(AREA, fact.what, fact.remedy) for fact in facts if fact)
    remarks += (verdicts := list(_describe_fit(search, is_proved=is_proved)))
    does_fit = [finding.level for finding in verdicts] == [Level.OK]
    if does_fit and (is_proved or not search.mistakes) and (offset := search.find_suspected_offset()):
        error = f"{abs(offset):g} m too {'long' if offset > 0 else 'short'}"
        what = f"it is possible that all ranges are about {error}, which would misplace every peer"
        change = search.change + Change(range_offsets=((None, -offset),))
        value = settings_for(change, streams.configuration, tuple(streams.wheels))["ranging"]["offset"]
        setting = f"set `ranging.offset`, which is added to every range, to about {value:+g} m"
        advice = f"compare one range with a tape measure; then calibrate the antenna delay, or {setting}"
        remarks.append(warning(AREA, what, advice))
    starts = log.starts if does_fit and log.live is None and configuration.clock != "estimated" else {}
    if wrong := find_wrong_starts(streams, search.change if is_proved else Change(), starts):
        what = f"the first minute of ranges contradicts the initial pose{'s' * (len(wrong) > 1)} of {', '.join(wrong)}"
        remarks.append(warning(AREA, what, "check the headings under `start` in team.yaml, or use `--initial unknown`"))
    remarks += _note_reversing(streams, written)
    untested = tuple(
        note(AREA, f"the motion of {', '.join(robots)} could not reveal {what}", _DRIVE)
        for what, robots in (search.untested() if does_fit else {}).items()
    )
    settings = settings_for(written, streams.configuration, tuple(streams.wheels))
    return FitReport((*faults, *mistakes), tuple(remarks), untested, settings, does_fit and not mistakes)


@one_blas_thread
def find_quick_mistakes(
    log: Log, configuration: Configuration, inverted: Mapping[Axis, Collection[str]], links: ClearLinks | None = None
) -> list[Finding]:
    """Report broken sensors, or else a simple mistake, such as a wrong sign or two swapped radios.

    The work is bounded, and no replay proves the repair, so the findings have no settings. ``inverted`` and ``links``
    are as for :func:`try_repairs`.
    """
    streams = _streams_of(log, configuration)
    if broken := [finding for finding, _ in _find_broken_streams(streams)]:
        return broken
    windows = list[Window]()
    for window in choose_windows(streams):
        if window.members.difference(*(other.members for other in windows)):
            windows.append(window)
    if not windows:
        return []
    repairs = _choose_repairs(streams, windows, inverted, links)
    if facts := [fact for repair in repairs if repair.is_plain and (fact := repair.describe())]:
        return list(dict.fromkeys(problem(AREA, fact.what, fact.remedy) for fact in facts))
    search = Search(windows, repairs)
    search.run_quickly()
    given, mistakes = with_agent_corrections(log, configuration), search.mistakes if _is_sound(search) else []
    return [_describe_mistake(mistake, given, streams, is_written=False) for mistake in mistakes]


def _choose_repairs(
    streams: Streams, windows: Sequence[Window], inverted: Mapping[Axis, Collection[str]], links: ClearLinks | None
) -> list[Repair]:
    repairs = list_repairs(streams, max(window.ranges[-1].stamp for window in windows), inverted)
    tries_offsets = links is None or links.shows_offset
    return [each for each in repairs if tries_offsets or each.kind != "offset"]


def _streams_of(log: Log, configuration: Configuration) -> Streams:
    corrected, remaining = apply_corrections(log, configuration)
    rejected = [m for m in Corrector(configuration).apply_all(log.rejected_gyro) if isinstance(m, YawRate)]
    measurements = corrected.measurements if remaining.clock != "estimated" else on_one_clock(corrected)
    return Streams(measurements, remaining, rejected)


def _find_broken_streams(streams: Streams) -> Iterator[tuple[Finding, Collection[str]]]:
    """Yield the faults that no setting repairs, each with the names that the judge must leave out."""
    advice = "check the sensor's cable and its driver, which may publish its last value again"
    for robot, wheels in streams.wheels.items():
        for name, values in (("speed", np.abs(wheels.move)), ("turn rate", wheels.turn)):
            if span := clues.frozen_span(wheels.end, wheels.rates(values)):
                what = f"the {name} of {robot} is frozen at one value from t = {span[0]:.1f} to {span[1]:.1f} s"
                what += date_suffix(*span)
                yield problem(AREA, what, advice), [robot]
    if frozen := {link.ends: set(link.ends) for link in streams.links if clues.is_frozen(streams, link)}:
        what = f"the ranges of {'; '.join(map(' and '.join, frozen))} are frozen at one value while the robots move"
        yield warning(AREA, what, advice), set.intersection(*frozen.values()) or set.union(*frozen.values())
    for pair in clues.copies({robot: wheels.rates(np.abs(wheels.move)) for robot, wheels in streams.wheels.items()}):
        yield problem(AREA, f"{' and '.join(pair)} report the same odometry", "give each its own topic or file"), pair
    if twins := clues.shared_address(streams):
        what = "the radios of {0} and {1} share an address: some of the ranges of {0} belong to {1}".format(*twins)
        yield problem(AREA, what, "give each radio its own address"), twins


def _has_settings(search: Search) -> bool:
    """Return whether settings can make all accepted repairs."""
    return not search.change.edits and not any(mistake.verdict.is_approximate for mistake in search.mistakes)


def _is_sound(search: Search) -> bool:
    """Return whether the repaired windows fit as a sound team's do."""
    return overall_grade(search.fits) in SOUND and least_clear_share(search.fits) >= TUNING.least_clear_share


def _prove(search: Search) -> Proof:
    """Return whether the repaired data fit as a sound team's do, in the windows and in a replay."""
    grade = overall_grade(search.fits)
    if not search.mistakes or not _is_sound(search):
        return Proof.REFUTED
    if not _has_settings(search):  # There is nothing to replay.
        return Proof.CONFIRMED
    gains = [new.gain_over(old) for new, old in zip(search.fits, search.unrepaired, strict=True)]
    is_fact = all(mistake.repair.when is When.FACT for mistake in search.mistakes)
    # A repair under which sound ranges look blocked suits only a part of the log, such as that after a kidnapping.
    blocks_ranges = least_clear_share(search.fits) < TUNING.clear_shares[0]
    if blocks_ranges and overall_grade(search.unrepaired) is Grade.GOOD and not is_fact:
        return Proof.REFUTED
    # Any odometry fits better than none, so a speed above the limit is real only if it lets the estimator locate.
    must_improve = (grade is Grade.STRAINED and not is_fact) or bool(search.change.maximum_speeds)
    return prove_by_replay(search.windows[int(np.argmax(gains))], search.change, must_improve=must_improve)


def _describe_mistake(mistake: Trial, configuration: Configuration, streams: Streams, *, is_written: bool) -> Finding:
    what, remedy = mistake.verdict.what, mistake.verdict.remedy
    settings = settings_for(mistake.change, configuration, tuple(streams.wheels))
    lines = " and ".join(f"`{yaml_line({key: value})}`" for key, value in settings.items())
    if mistake.rivals:
        what = "; or ".join([what, *(rival.what for rival in mistake.rivals)])
        advice = f"the ranges fit each alike, so test the robots. In the first case, {remedy}, or set {lines}"
        return problem(AREA, what, advice)
    if not is_written or not settings:
        return problem(AREA, what, remedy)
    return Finding(AREA, Level.PROBLEM, what, f"{remedy}; to correct it in team.yaml, set {lines}", settings)


def _describe_fit(search: Search, *, is_proved: bool) -> Iterator[Finding]:
    """Say whether the ranges fit. If they do not, blame one robot if possible, and mention the repairs that help."""
    fits, change = (search.fits, search.change) if is_proved else (search.unrepaired, Change())
    if (grade := overall_grade(fits)) is None:
        return
    least = TUNING.suspicion_gains_per_range[overall_grade(search.fits) not in SOUND]
    suspicions = [m for m in search.mistakes if not is_proved and m.gain_per_range >= least]
    is_misfit = grade >= Grade.DOUBTFUL or bool(suspicions)
    # The model of NLOS explains nearly any error, so a robot does not fit if only its ranges are mostly blocked.
    is_excused = least_clear_share(fits) < TUNING.least_clear_share
    culprit = search.find_culprit(fits, change) if is_misfit or is_excused else None
    for trial in suspicions:
        if culprit is None or culprit in trial.repair.robots:
            advice = "this repair helps, but the data still do not fit as a sound team's do, so it is not written"
            yield warning(AREA, f"it is possible that {trial.verdict.what}", advice)
    if not is_misfit and culprit is None:
        is_named = any(mistake.verdict.is_approximate for mistake in search.mistakes)
        condition = " if that is corrected" if is_named else " after the repair"
        yield ok(AREA, f"the ranges fit the odometry{condition * is_proved}")
        return
    what = f"the ranges{f' of {culprit}' * bool(culprit)} do not fit the odometry, and no repair explains that"
    advice = (
        "check the encoders, the clocks and the radios' names, look for obstacles, slipping wheels and wrong antenna "
        "positions, and let `dgorl calibrate` measure the noise; among racks, with world poses, set `site_map`"
    )
    yield Finding(AREA, Level.PROBLEM if grade is Grade.MISFIT else Level.WARNING, what, advice)


def _note_reversing(streams: Streams, written: Change) -> Iterator[Finding]:
    turned = {rule.robot for rule in written.corrections if "forward" in rule.invert}
    for robot in streams.wheels:
        if robot not in turned and clues.backward_share(streams, robot) > 0.9:
            rule = yaml_line({"corrections": [as_entry(Correction(("odometry",), robot, invert=("forward",)))]})
            advice = f"ranges cannot show whether that is true; if it drove forward, change the sign or add `{rule}`"
            yield note(AREA, f"{robot} nearly always reports driving backward", advice)
