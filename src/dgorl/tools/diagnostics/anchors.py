"""Tests the ranges of tags against the surveyed positions of the anchors, and against the tags' top speeds.

A repair is written only if no other one fits as well, and if the estimator locates the tags with it.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from enum import Enum, auto
from itertools import combinations
from math import ceil, dist
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from dgorl.body_settings import find_fastest_speed
from dgorl.configuration import Configuration, merge, site_map_of
from dgorl.errors import ConfigurationError
from dgorl.estimate import ReasonCode, Status
from dgorl.estimator.sensors.odometry import top_speed
from dgorl.estimator.store.heights import Heights, heights_of
from dgorl.findings import Finding, Level, note, ok, problem, warning
from dgorl.io.dates import date_suffix
from dgorl.io.text import brief
from dgorl.io.yaml_files import yaml_line
from dgorl.logs.log import Log
from dgorl.measurements import WORLD, Height, Range
from dgorl.replay import replay
from dgorl.runtime.blas import one_blas_thread
from dgorl.se2 import Array
from dgorl.sensing.kinds import robots_of
from dgorl.sensing.radio import antennas_of
from dgorl.tools.diagnostics.multilateration import Fit, Mask, Rounds, collect_rounds
from dgorl.tools.diagnostics.repairs.streams import Link, height_gap, split_into_links
from dgorl.tools.diagnostics.tag_ranges import check_tag_ranges
from dgorl.tools.smoothing.survey.result import SurveyError
from dgorl.tools.smoothing.survey.surveyor import survey_log

AREA = "beacons"
_UNITS = {0.3048: "feet", 0.0254: "inches", 0.01: "centimeters", 0.001: "millimeters"}
"""The units that positions or ranges may have by mistake, by their length in meters."""
_HIGHEST_M = 10.0
"""Among positions in centimeters or millimeters, a smaller height is taken to be in meters."""
_LEAST_ROUNDS = 8
"""Fewer rounds say nothing about an anchor."""
_MOST_SUSPECTS = 6
"""Only this many anchors, whose rounds fit worst, are swapped and moved."""
_LEAST_GAIN = 1.0
"""A repair must gain this many nats in each round that it changes. A body that blocks anchors in turn gains less."""
_RIVAL_COST, _RIVAL_SHARE = 0.1, 0.25
"""A rival of the best repair costs at most this many more nats in each round, plus this share of the best's cost."""
_CLEAN_COST = 0.4
"""A new place is written only if most rounds then cost less. One anchor can partly make up for two wrong ones."""
_LEAST_SHIFT_M, _LOCATED_ANCHOR_M = 0.5, 2.0
"""A smaller shift of an anchor is no mistake. Its new place is known if one round's σ is below the second length."""
_USUAL_EXCESS_M = 1.2
"""A body or a wall lengthens a range by up to this much."""
_FIT_SIGMAS, _MOST_MISFITS = 3.0, 0.4
"""A range fits within this many σ. The survey is doubted if a larger share of the rounds has no three that fit."""
_MOST_OUTLIERS = 0.3
"""More ranges that do not fit are reported. A body that always blocks one of four anchors spoils fewer."""
_LEAST_PERIOD_S, _SOUND_SHARE = 10.0, 0.1
"""A misfit of this length is examined by itself. The best rounds, of this share, show how well the rest fits."""
_PROOF_S, _PROOF_TAGS, _SETTLING_S, _LEAST_LOCATED = 60.0, 4, 7.0, 0.7
"""The proof replays this time of this many tags. After the first seconds, this share must be located."""
_SPEED_STEP_S, _SPEED_STEPS = 0.35, 3
"""As in the estimator, a tag is too fast if a range exceeds its top speed beyond the noise in these steps in a row."""
_FAST_SPAN_S, _FAST_SHARE = 3.0, 0.05
"""That costs its status for this time. It is reported if it happens in several such spans, and in this share of all."""


class _Mistake(Enum):
    POSITION_UNIT = auto()
    RANGE_UNIT = auto()
    SWAP = auto()
    OFFSET = auto()
    EXCESS = auto()
    PLACE = auto()


class _Repair(NamedTuple):
    """A possible mistake of some ``anchors``, or of all if there are none, and the fit after its correction."""

    mistake: _Mistake
    anchors: tuple[str, ...]
    what: str
    settings: Mapping[str, Any]
    fit: Fit


class _Claim(NamedTuple):
    """A finding whose settings, if it has any, should locate some ``tags`` from ``since`` seconds on."""

    finding: Finding
    tags: Sequence[str]
    since: float


@one_blas_thread
def check_anchors(log: Log, configuration: Configuration, *, proves: bool = True) -> list[Finding]:
    """Report anchors whose positions contradict the ranges of tags, poor ranges, and tags that are too fast.

    The log's corrections must have been applied. Without ``proves``, nothing is replayed and no finding has settings.
    """
    tags = configuration.tags
    ranges = (m for m in log.measurements if isinstance(m, Range) and (m.robot in tags) != (m.peer in tags))
    if not tags or not (links := split_into_links(ranges, configuration)):
        return []
    heights = heights_of(log.measurements)
    rounds, claims, is_in_meters = collect_rounds(links, heights, configuration), [], True
    if rounds is not None and (site_map := site_map_of(configuration)) is not None:
        rounds = rounds.without_blocked(site_map)
    if rounds is not None and len(rounds.stamps) >= _LEAST_ROUNDS:
        finding, repair = _judge_survey(rounds, configuration)
        if repair is None or _spoils_rounds(repair, rounds):
            finding = _judge_worst_period(rounds, configuration) or finding
        moved = repair.anchors[0] if repair is not None and repair.mistake is _Mistake.PLACE else None
        if proves and moved and finding.settings and _survey_disagrees(moved, log, configuration):
            finding = _doubt_all_anchors(moved)
        changed = _rounds_of(rounds, repair.anchors if repair else ())
        since = float(rounds.stamps[changed].min())
        used = [rounds.tags[k] for k in np.flatnonzero(changed & (rounds.stamps < since + _PROOF_S))]
        claims.append(_Claim(finding, used, since))
        is_in_meters = repair is None or repair.mistake is not _Mistake.RANGE_UNIT
    if is_in_meters:
        claims += (_Claim(finding, (), 0.0) for finding in check_tag_ranges(links, configuration))
        claims += _find_fast_tags(links, heights, configuration)
    if not proves:
        return [replace(claim.finding, settings={}) for claim in claims]
    for claim in claims:  # One mistake that remains would spoil the proof of another.
        configuration = merge(configuration, claim.finding.settings, "the repair")
    return [_with_proof(claim, log, configuration) if claim.finding.settings else claim.finding for claim in claims]


def _judge_survey(rounds: Rounds, configuration: Configuration) -> tuple[Finding, _Repair | None]:
    """Return the verdict on the anchors' positions, and the repair that it names, if any."""
    given = rounds.fit()
    counts = {name: int(rounds.of(name).sum()) for name in rounds.names}
    costs = {name: given.costs[_rounds_of(rounds, [name])].mean() for name in counts if counts[name] >= _LEAST_ROUNDS}
    suspects = sorted((name for name in costs if costs[name] > _LEAST_GAIN), key=lambda name: -costs[name])
    helpful = []
    if suspects or given.costs.mean() > _LEAST_GAIN:
        for repair in _propose(rounds, configuration, sorted(suspects[:_MOST_SUSPECTS])):
            changed = _rounds_of(rounds, repair.anchors)
            gain = float((given.costs - repair.fit.costs)[changed].mean())
            if gain > _LEAST_GAIN and _misfits(rounds, repair.fit)[changed].mean() <= _MOST_MISFITS:
                helpful.append(repair)
    if helpful:
        best = min(helpful, key=lambda repair: repair.fit.costs.sum())
        limit = (
            best.fit.costs.sum() + (_RIVAL_COST + _RIVAL_SHARE * best.fit.costs[_rounds_of(rounds, best.anchors)]).sum()
        )
        rivals = sorted(
            (each for each in helpful if each.fit.costs.sum() <= limit), key=lambda each: each.mistake.value
        )
        # A mistake without a free value fits by more than chance, and an obstacle is likelier than a wrong place.
        rivals = [each for each in rivals if each.mistake is rivals[0].mistake]
        return _describe(rivals, rounds), rivals[0]
    misfits = _misfits(rounds, given)
    if doubted := [name for name in sorted(costs) if misfits[_rounds_of(rounds, [name])].mean() > _MOST_MISFITS]:
        what = f"the ranges of the tags do not fit the positions of the anchors {brief(', '.join(doubted))}"
        advice = "no single mistake explains that; check their names, positions and heights, and look for obstacles"
        return warning(AREA, what, advice), None
    if (share := np.mean(np.abs(given.residuals[rounds.is_measured]) > _FIT_SIGMAS)) > _MOST_OUTLIERS:
        what = f"{100 * share:.0f} % of the tags' ranges do not fit the others, as if obstacles or noise spoiled them"
        advice = (
            "tags may be lost, or lie outside their ellipses; give the anchors line of sight, or raise `ranging.sigma`"
        )
        return warning(AREA, what, advice), None
    return ok(AREA, "the ranges of the tags fit the positions of the anchors"), None


def _survey_disagrees(name: str, log: Log, configuration: Configuration) -> bool:
    """Return whether a survey blames no anchor or others too. The repair of one anchor trusts all other entries."""
    try:
        anchors = survey_log(log, configuration).anchors
    except SurveyError:
        return False
    return [other for other, each in anchors.items() if each.is_contradicted] != [name]


def _doubt_all_anchors(worst: str) -> Finding:
    what = f"the ranges do not fit the positions of the anchors, and least that of {worst}"
    return problem(
        AREA, what, "no single mistake explains all of that, so measure every anchor again, or run `dgorl survey`"
    )


def _spoils_rounds(repair: _Repair, rounds: Rounds) -> bool:
    """Return whether the repair of some anchors makes many rounds worse, so that it may hold only for a period."""
    return bool(repair.anchors and np.mean(repair.fit.costs - rounds.fit().costs > _LEAST_GAIN) > _SOUND_SHARE)


def _judge_worst_period(rounds: Rounds, configuration: Configuration) -> Finding | None:
    """Return the finding on an anchor that fits only a part of the log, as when it was moved. No setting fixes that."""
    order = np.argsort(rounds.stamps, kind="stable")
    costs = rounds.fit().costs[order]
    # The worst period is the largest rise of this sum.
    sums = np.append(0.0, np.cumsum(costs - np.quantile(costs, _SOUND_SHARE) - _LEAST_GAIN))
    end = int(np.argmax(sums - np.minimum.accumulate(sums)))
    start = int(np.argmin(sums[: end + 1]))
    if not _LEAST_ROUNDS <= end - start <= len(order) - _LEAST_ROUNDS:
        return None
    period = rounds.take(order[start:end])
    if np.ptp(period.stamps) < _LEAST_PERIOD_S or np.median(np.delete(costs, slice(start, end))) > _LEAST_GAIN:
        return None
    finding, repair = _judge_survey(period, configuration)
    if finding.level in (Level.OK, Level.NOTE):
        return None
    is_passing = end <= len(order) - _LEAST_ROUNDS
    if is_passing and (repair is None or (repair.mistake is _Mistake.EXCESS and repair.fit.excess > 0.0)):
        return None  # Obstacles come and go.
    what = f"from t = {period.stamps[0]:.0f} to {period.stamps[-1]:.0f} s"
    what += f"{date_suffix(period.stamps[0], period.stamps[-1])}, {finding.what}"
    return warning(
        AREA, what, "see whether an anchor was moved or blocked; if it was moved, measure it and split the log"
    )


def _rounds_of(rounds: Rounds, anchors: Collection[str]) -> Mask:
    """Return which rounds have a range of any of some anchors. Without anchors, these are all rounds."""
    return np.asarray(np.any([rounds.of(name) for name in anchors] or [rounds.is_measured], axis=(0, 2)))


def _misfits(rounds: Rounds, fit: Fit) -> Mask:
    """Return which rounds are unexplained: a range is too short, or several are too long and no three fit."""
    count, fitting = (
        rounds.is_measured.sum(axis=1),
        (rounds.is_measured & (np.abs(fit.residuals) <= _FIT_SIGMAS)).sum(axis=1),
    )
    is_short = fit.residuals < -_FIT_SIGMAS
    has_too_few = fitting < np.minimum(count - 1, 3)
    return np.asarray(is_short.any(axis=1) | has_too_few)


def _propose(rounds: Rounds, configuration: Configuration, suspects: Sequence[str]) -> Iterator[_Repair]:
    """Yield the repairs of the units and the offset, and those that swap, lengthen or move the suspected anchors."""
    stated = {name: (*at, antennas_of(configuration, name)[""][2]) for name, at in configuration.beacons.items() if at}
    size = 3 if any(place[2] for place in stated.values()) else 2

    def placing(places: Mapping[str, Sequence[float]]) -> dict[str, Any]:
        return {"beacons": {name: [round(value, 6) for value in at[:size]] for name, at in places.items()}}

    def trying(mistake: _Mistake, anchors: tuple[str, ...], what: str, settings: dict[str, Any]) -> Iterator[_Repair]:
        try:
            repaired = merge(configuration, settings, "the repair")
        except ConfigurationError:
            return
        yield _Repair(mistake, anchors, what, settings, rounds.surveyed_as(repaired).fit())

    for factor, unit in _UNITS.items():
        is_small, highest = factor * _HIGHEST_M < 1.0 / 3.0, max(abs(place[2]) for place in stated.values())
        up = 1.0 if is_small and highest < _HIGHEST_M else factor
        settings = placing({name: (factor * x, factor * y, up * z) for name, (x, y, z) in stated.items()})
        carried = {tag: antennas_of(configuration, tag) for tag in sorted(set(rounds.tags))}
        if high := {tag: own[""] for tag, own in carried.items() if len(own) == 1 and own[""][2] > _HIGHEST_M}:
            settings["antennas"] = {tag: [round(factor * value, 6) for value in at] for tag, at in high.items()}
        yield from trying(_Mistake.POSITION_UNIT, (), f"the positions of the anchors are in {unit}", settings)
        ranging = configuration.ranging
        scaled = replace(rounds, meters=factor * (rounds.meters - ranging.offset) + ranging.offset)
        what = f"the ranges are in {unit}, whereas the positions of the anchors are in meters"
        yield _Repair(_Mistake.RANGE_UNIT, (), what, {"ranging": {"scale": factor * ranging.scale}}, scaled.fit())
    if abs((fit := rounds.fit_offset()).excess) >= _LEAST_SHIFT_M:
        what = f"all ranges are about {abs(fit.excess):.1f} m too {'long' if fit.excess > 0 else 'short'}"
        settings = {"ranging": {"offset": round(configuration.ranging.offset - fit.excess, 2)}}
        yield _Repair(_Mistake.OFFSET, (), f"{what}, as with a wrong antenna delay", settings, fit)
    for a, b in combinations(suspects, 2):
        what = f"the positions of the anchors {a} and {b} are swapped"
        yield from trying(_Mistake.SWAP, (a, b), what, placing({a: stated[b], b: stated[a]}))
    for name in suspects:
        if abs((fit := rounds.fit_excess(name)).excess) >= _LEAST_SHIFT_M:
            what = f"all ranges of {name} are about {abs(fit.excess):.1f} m too {'long' if fit.excess > 0 else 'short'}"
            yield _Repair(_Mistake.EXCESS, (name,), what, {}, fit)
        x, y = (fit := rounds.fit_place(name)).place.round(2).tolist()
        if dist((x, y), stated[name][:2]) >= _LEAST_SHIFT_M:
            what = f"the anchor {name} is not at its configured position"
            yield _Repair(_Mistake.PLACE, (name,), what, placing({name: (x + 0.0, y + 0.0, stated[name][2])}), fit)


def _describe(rivals: Sequence[_Repair], rounds: Rounds) -> Finding:
    """Return the finding for the repairs that fit best. It has settings only if the ranges determine them."""
    best, what = rivals[0], "; or ".join(each.what for each in rivals)
    if best.mistake is _Mistake.EXCESS:
        report = note if all(0.0 < each.fit.excess <= _USUAL_EXCESS_M for each in rivals) else warning
        obstacle = ", and look for an obstacle" if best.fit.excess > 0.0 else ""
        return report(AREA, what, f"check that anchor's position and antenna delay{obstacle}")
    if len(rivals) > 1:
        advice = "the ranges fit each alike, so see which anchor is where"
        if best.mistake is _Mistake.SWAP:
            advice += ", and set " + " or ".join(f"`{yaml_line(dict(each.settings))}`" for each in rivals)
        return problem(AREA, what, advice)
    if best.mistake is _Mistake.PLACE:
        if best.fit.place_sigma > _LOCATED_ANCHOR_M:
            return problem(AREA, what, "measure its position again, or record a tag that moves around the whole site")
        if np.median(best.fit.costs[_rounds_of(rounds, best.anchors)]) > _CLEAN_COST:
            return _doubt_all_anchors(best.anchors[0])
        x, y = (round(value, 1) + 0.0 for value in best.fit.place.tolist())  # Adding zero turns -0.0 into 0.0.
        advice = f"measure its position again; the ranges put it at [{x:.1f}, {y:.1f}]"
        if len(rounds.names) < 4:
            return problem(AREA, what, f"{advice}, or at its mirror image beyond the other two")
        return Finding(AREA, Level.PROBLEM, what, advice, best.settings)
    is_unit = best.mistake is _Mistake.POSITION_UNIT
    advice = "give them in meters under `beacons`" if is_unit else f"set `{yaml_line(dict(best.settings))}`"
    return Finding(AREA, Level.PROBLEM, what, advice, best.settings)


def _find_fast_tags(
    links: Sequence[Link], heights: Mapping[str, Heights], configuration: Configuration
) -> Iterator[_Claim]:
    """Yield a finding for each tag whose ranges often change faster than its top speed allows."""
    tags, by_tag = configuration.tags, defaultdict[str, list[Array]](list)
    for link in links:
        tag, other = link.ends if link.ends[0] in tags else link.ends[::-1]
        if len(kept := _choose_steps(link.stamp)) > _SPEED_STEPS:
            stamps, steps = link.stamp[kept], np.diff(link.meters[kept])
            times, limit = np.diff(stamps), top_speed(configuration, tag)
            climbs = np.abs(np.diff(height_gap(configuration, heights, link.ends, stamps)))
            own = 0.0 if other in configuration.beacons else find_fastest_speed(configuration)
            rates = (np.abs(steps) - climbs) / times - own
            speeds, excesses, signs = (
                sliding_window_view(each, _SPEED_STEPS) for each in (rates, (rates - limit) * times, np.sign(steps))
            )
            is_fast = (excesses > 0.0).all(axis=1) & (np.ptp(signs, axis=1) == 0.0)
            noise = np.median(link.sigma) if np.isnan(link.scatter) else link.scatter
            is_fast &= excesses.sum(axis=1) - excesses.max(axis=1) > _FIT_SIGMAS * noise
            by_tag[tag].append(np.array([stamps[: len(speeds)], np.where(is_fast, speeds.min(axis=1), 0.0)]))
    for tag, tables in sorted(by_tag.items()):
        stamps, speeds = np.hstack(tables)
        fast, spans = (len(np.unique(each // _FAST_SPAN_S)) for each in (stamps[speeds > 0.0], stamps))
        if fast > max(1.0, _FAST_SHARE * spans):
            speed, limit = float(np.percentile(speeds[speeds > 0.0], 90.0)), top_speed(configuration, tag)
            what = f"the tag {tag} moves at {speed:.1f} m/s or more, but its `maximum_speed` is {limit:g} m/s"
            # A range shows only the part of the velocity along its line.
            settings = {"devices": {tag: {"maximum_speed": float(ceil(1.5 * speed))}}}
            advice = f"it is not located meanwhile; if the ranges are in meters, set `{yaml_line(settings)}`"
            finding = Finding("log", Level.WARNING, what, advice, settings)
            yield _Claim(finding, [tag], float(stamps[speeds > 0.0].min()))


def _choose_steps(stamps: Array) -> list[int]:
    """Return the indices of ordered times of which each is a step of the speed test after the one before."""
    following, kept = np.searchsorted(stamps, stamps + _SPEED_STEP_S).tolist(), [0]
    while kept[-1] < following[kept[-1]] < len(stamps):
        kept.append(following[kept[-1]])
    return kept


def _with_proof(claim: _Claim, log: Log, configuration: Configuration) -> Finding:
    """Return a finding with its settings only if the repaired ``configuration`` locates its tags."""
    finding, tags, since = claim
    chosen = list(dict.fromkeys(tags))[:_PROOF_TAGS]
    names = {*chosen, *configuration.beacons}
    measurements = tuple(
        m
        for m in log.measurements
        if isinstance(m, Range | Height) and since <= m.stamp <= since + _PROOF_S and names.issuperset(robots_of(m))
    )
    located = []
    if any(isinstance(m, Range) for m in measurements):
        roles = {"reference": None, "maneuvers": {"leader": None}, "clock": "shared", "period": 1.0}
        repaired = merge(configuration, roles, "the repair")
        for tick in replay(Log(Path("repairs"), (), measurements), repaired, initial="unknown", egos=[WORLD]):
            peers = (tick.estimates[WORLD][tag] for tag in chosen if tick.stamp >= since + _SETTLING_S)
            located += [
                each.status is Status.POSITION for each in peers if each.reason_code is not ReasonCode.NOT_MEASURED
            ]
    if located and np.mean(located) >= _LEAST_LOCATED:
        return finding
    return replace(
        finding, advice=f"{finding.advice}; a replay has not confirmed that, so it is not written", settings={}
    )
