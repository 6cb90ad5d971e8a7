"""Refuses a survey that has failed, and says what remains doubtful about one that has not."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from math import hypot

import numpy as np

from dgorl.findings import Finding, note, warning
from dgorl.io.text import counted
from dgorl.se2 import Array
from dgorl.tools.smoothing.survey.frame import (
    Contradictions,
    are_collinear,
    are_mirrored,
    find_triangle,
    has_handedness,
    is_left,
)
from dgorl.tools.smoothing.survey.model import Prediction, State
from dgorl.tools.smoothing.survey.placement import Optimum, find_ends
from dgorl.tools.smoothing.survey.recording import Recording, has_guessed_height
from dgorl.tools.smoothing.survey.result import Anchor, SurveyError
from dgorl.tools.smoothing.survey.tuning import SURVEY

AREA = "beacons"
_MOST_NAMES = 8


def find_misfit_share(seen: Prediction, anchor: int | None = None) -> float:
    """Return the share of all ranges, or of those of one anchor, that miss a survey grossly."""
    misfits = seen.misfit if anchor is None else seen.misfit[find_ends(seen, anchor)[0]]
    return float(np.mean(np.abs(misfits) > SURVEY.misfit_m))


def check_coverage(recording: Recording, state: State, seen: Prediction) -> None:
    """Raise SurveyError if the ranges are too few to test the survey, or leave out an anchor that they measure."""
    if not len(seen.rows):
        raise SurveyError(
            "no path can be located among the anchors; record the odometry of a robot, or let at least four anchors "
            "measure a tag, each about once a second"
        )
    is_mover = np.isin(seen.ranges.pose, np.flatnonzero(recording.is_tag))
    unknowns = 2 * len(np.unique(seen.ranges.pose[is_mover])) + 2 * np.isnan(recording.stated_positions).sum() - 3
    if len(seen.rows) <= unknowns:
        raise SurveyError(
            f"{counted(len(seen.rows), 'range')} would fit almost any layout; record the odometry of a robot, or let "
            "at least four anchors measure a tag, each about once a second"
        )


def check_fit(recording: Recording, seen: Prediction) -> None:
    """Raise SurveyError if too many ranges miss the survey.

    Ranges through walls bend a path. One that fixes hold cannot bend, so its anchors still serve a later drive, and
    only the ranges that are too short count against it.
    """
    is_held = np.isin(recording.track_of[seen.ranges.pose], recording.track_of[recording.held_poses]).any(axis=1)
    misfits = np.where(is_held, -seen.misfit, np.abs(seen.misfit)) > SURVEY.misfit_m
    unexplained = np.abs(seen.error) > SURVEY.misfit_m
    if misfits.mean() <= SURVEY.max_misfit_share and unexplained.mean() <= SURVEY.max_unexplained_share:
        return
    placed = np.unique(seen.ranges.radio[seen.ranges.radio < recording.anchors]).tolist()
    worst = sorted(placed, key=lambda anchor: -find_misfit_share(seen, anchor))[:3]
    remedy = "check the fixes and `ranging.scale`" if is_held.any() else "record fixes from a lidar on a map"
    raise SurveyError(
        f"{100 * find_misfit_share(seen):.0f} % of the ranges miss the best fit by more than {SURVEY.misfit_m:g} m, as "
        f"behind walls; drive around {_list(recording.names[anchor] for anchor in worst)} within their sight, "
        f"{remedy}, or measure the anchors with a tape"
    )


def check_entries(recording: Recording, state: State) -> None:
    """Raise SurveyError if the entries that should define the frame have another shape than the survey."""
    is_stated = np.isfinite(recording.stated_positions) & state.is_placed
    stated, found = recording.stated_positions[is_stated], state.positions[is_stated]
    miss = float(np.median(np.abs(stated - found)))
    limit = max(SURVEY.max_entry_miss_share * float(np.std(found)), SURVEY.misfit_m)
    if has_handedness(recording, state) and are_mirrored(found, stated, limit):
        raise SurveyError(
            "the positions under `beacons` fit its mirror image, so they define no frame; check their axes, which need "
            "y to the left of x, their names, and the sign of the odometry's turns, or set the doubtful ones to `null`"
        )
    if miss > limit:
        raise SurveyError(
            f"the positions under `beacons` miss it by about {miss:.1f} m, so they define no frame; check that they "
            "are in meters with y to the left of x, or set the doubtful ones to `null`"
        )


def check_sides(recording: Recording, optima: Mapping[int, Sequence[Optimum]], covariances: Array) -> list[Finding]:
    """Return a warning for each anchor that another position may fit. Raises SurveyError if that is likely."""
    likely, findings = {}, []
    for anchor, (found, *others) in optima.items():
        ellipse = SURVEY.rival_sigmas * np.sqrt(np.linalg.eigvalsh(covariances[anchor, :2, :2])[-1])
        reach = max(SURVEY.rival_distance_m, ellipse)
        rivals = [each for each in others if hypot(*(each.position - found.position)[:2]) > reach]
        rival, name = min(rivals, key=lambda each: each.cost, default=None), recording.names[anchor]
        if rival is None or rival.cost > found.cost + SURVEY.rival_cost:
            continue
        what = f"{name} fits at {_format(*found.position[:2])}, but also at {_format(*rival.position[:2])}"
        if rival.cost < found.cost + SURVEY.likely_rival_cost:
            likely[name] = what
        findings.append(
            warning(AREA, f"the anchor {what}", "if the second is right, give it under `beacons` and repeat")
        )
    if likely:
        raise SurveyError(
            f"the log does not show on which side of the path {_list(likely)} {'is' if len(likely) == 1 else 'are'}: "
            f"{next(iter(likely.values()))}; drive a loop or a corner within sight of each, or give each a rough "
            "position under `beacons`"
        )
    return findings


def check_precision(recording: Recording, seen: Prediction, anchors: Mapping[str, Anchor]) -> None:
    """Raise SurveyError if the ranges leave an anchor anywhere on an arc."""
    vague = [
        name
        for name, each in anchors.items()
        if each.horizontal_sigma
        > SURVEY.max_sigma_share * np.median(seen.distance[find_ends(seen, recording.names.index(name))[0]])
    ]
    if vague:
        raise SurveyError(
            f"the ranges do not show the direction to {_list(vague)}; drive a wide loop that passes close to each, "
            "or measure their positions and give them under `beacons`"
        )


def list_doubts(
    recording: Recording, state: State, anchors: Mapping[str, Anchor], contradictions: Contradictions
) -> Iterator[Finding]:
    """Yield what the user should check about a survey that has not failed."""
    yield from _report_entries(recording, state, contradictions)
    yield from _report_distances(recording, state, contradictions)
    yield from _report_mirror_image(recording, state, contradictions)
    if missing := [name for name in recording.configuration.beacons if name not in anchors]:
        what = f"the log has too few usable ranges to survey {_list(missing)}"
        yield warning(AREA, what, "these entries are unchanged; check the names, and drive past these anchors")
    if blocked := [name for name, each in anchors.items() if each.misfit_share > SURVEY.max_anchor_misfit_share]:
        what = f"many ranges of {_list(blocked)} do not fit, as if walls blocked them or an anchor moved meanwhile"
        yield warning(AREA, what, "drive around these anchors within their sight, or measure them")
    if rough := [name for name, each in anchors.items() if each.horizontal_sigma > SURVEY.doubtful_position_m]:
        what = f"the σ of {_list(rough)} exceeds {SURVEY.doubtful_position_m:g} m"
        yield warning(AREA, what, "drive longer, and pass close to these anchors")
    if level := [name for name, each in anchors.items() if each.height_sigma > SURVEY.doubtful_height_m]:
        what = f"the log hardly shows the height of {_list(level)}"
        example = f"`antennas: {{{level[0]}: [0, 0, HEIGHT]}}`"
        if any(has_guessed_height(recording.configuration, name) for name in level):
            example = "each as the third number under `beacons`, remove its `height_offset_sigma`"
        if recording.tracks:
            yield note(AREA, what, f"if a radio will move at another height, measure these, give {example}, and repeat")
        else:
            yield warning(AREA, what, f"ranges between anchors need their heights; give {example}, and repeat")
    unused = {recording.names[each.radio] for each in recording.tracks if not state.is_located[each.poses[0]]}
    if unused:
        yield note(AREA, f"some paths of {_list(sorted(unused))} have too few ranges to anchors, and were left out")


def _report_entries(recording: Recording, state: State, contradictions: Contradictions) -> Iterator[Finding]:
    stated, found, names = recording.stated_positions, state.positions, recording.names
    moved = np.flatnonzero(contradictions.positions).tolist()
    nearest = {anchor: int(np.nanargmin(np.abs(stated - found[anchor]))) for anchor in moved}
    for anchor, other in nearest.items():
        if other == anchor or nearest.get(other) != anchor:
            distance, place = abs(found[anchor] - stated[anchor]), _format(found[anchor].real, found[anchor].imag)
            what = f"the anchor {names[anchor]} is at {place}, which is {distance:.1f} m from its entry"
            yield warning(AREA, what, "it may have been moved; the survey replaces its entry")
        elif anchor < other:
            what = f"the anchors {names[anchor]} and {names[other]} are swapped"
            yield warning(AREA, what, "the survey replaces their entries")
    if 2 * len(moved) > np.isfinite(stated[state.is_placed]).sum():
        what = "most entries contradict the survey, so they are rough, or in another frame"
        yield warning(AREA, what, "check that the survey's frame is the one that you need")
    for anchor in np.flatnonzero(contradictions.heights).tolist():
        entry = recording.stated_heights[anchor]
        what = f"the anchor {names[anchor]} has a height of {state.heights[anchor]:.1f} m, and not {entry:g} m"
        yield warning(AREA, what, "the survey replaces it; check the heights of the moving radios under `antennas`")


def _report_distances(recording: Recording, state: State, contradictions: Contradictions) -> Iterator[Finding]:
    """Yield a warning if two entries that define the frame miss their distance, although neither is contradicted."""
    kept = np.flatnonzero(state.is_placed & np.isfinite(recording.stated_positions) & ~contradictions.positions)
    if recording.fixes or len(kept) < 2:
        return
    found, stated = (np.abs(each[kept, None] - each[kept]) for each in (state.positions, recording.stated_positions))
    pair = np.unravel_index(np.abs(found - stated).argmax(), found.shape)
    if abs(found[pair] - stated[pair]) > SURVEY.least_contradiction_m:
        names = _list(recording.names[kept[k]] for k in pair)
        what = f"the anchors {names} are {found[pair]:.1f} m apart, but their entries are {stated[pair]:.1f} m apart"
        yield warning(AREA, what, "the entries define the frame, so a wrong one shifts it; measure both again")


def _report_mirror_image(recording: Recording, state: State, contradictions: Contradictions) -> Iterator[Finding]:
    stated = recording.stated_positions[state.is_placed & ~contradictions.positions]
    triangle = find_triangle(recording, state)
    if triangle and not has_handedness(recording, state) and are_collinear(stated[np.isfinite(stated)]):
        first, second, third = (recording.names[anchor] for anchor in triangle)
        side, other = ("left", "right") if is_left(state.positions[triangle]) else ("right", "left")
        what = f"the mirror image of this survey fits equally well; it assumes that {third} is on your {side} when you "
        advice = f"if it is on your {other}, repeat the survey {'with' if side == 'left' else 'without'} --mirror"
        yield warning(AREA, f"{what}stand at {first} and look at {second}", advice)


def _format(x: float, y: float) -> str:
    return f"[{x:.1f}, {y:.1f}]"


def _list(names: Iterable[str]) -> str:
    *first, last = names
    if len(first) >= _MOST_NAMES:
        return f"{', '.join(first[: _MOST_NAMES - 1])} and {len(first) + 2 - _MOST_NAMES} more"
    return f"{', '.join(first)} and {last}" if first else last
