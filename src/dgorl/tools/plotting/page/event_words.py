"""Puts the estimator's events into plain sentences. A code that the tables lack is spelled out.

The manual's tables of events are generated from these words.

An event has the time of a checkpoint, of a known pose, or of the whole second after a fix. Only a ``verdict`` has that
of an update. An ``admission`` into the world frame also lists ``world``. One with the cause ``map`` names only the
robot that was found, and others name the whole component. A ``discontinuity`` is followed by a ``removal`` with the
cause ``left``, and after a gap that is longer than the sliding window, only that one appears.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from dgorl.estimator.events import Event, EventKind


@dataclass(frozen=True)
class Wording:
    """The words for one kind of event. The ``sentence`` takes one of the ``causes`` and one of the ``results``."""

    title: str
    sentence: str
    causes: Mapping[str, str]
    results: Mapping[str, str] = field(default_factory=dict)


_EVIDENCE = {
    "admitted": "it was merged with others",
    "known": "it has a known initial pose",
    "passed": "new searches have not contradicted its pose",
    "doubt": "it has stalled, slipped or restarted, or the measurements fit poorly",
    "awaited": "it was switched off, has restarted, or has its pose from a fix",
    "confirmed": "the ranges agree with its pose",
    "fault": "the fault test blames it",
    "fault_lasts": "its fault has lasted for two checkpoints",
    "fits": "no test blames it any more",
    "unfit": "its data do not fit the search after a fault",
    "unfit_lasts": "its data have not fitted the search several times in a row",
    "contradicted": "a new search, its fixes, its gyro or the walls contradict its pose",
    "unsupported": "its pose rests on a wrong one",
    "left": "it has lost its tie to the others, without a fault",
    "ignored": "it has left the estimated neighborhood",
    "has_driven": "it drove while it seemed to be switched off",
    "relocated": "an operator or its fixes give it another pose",
    "undetermined": "absurd measurements have exceeded the tracker's precision",
}

WORDINGS: Mapping[str, Wording] = {
    "veto": Wording(
        "merge postponed",
        "The search did not merge some of these robots, because {cause}.",
        causes={
            "ambiguous": "several poses fit the measurements",
            "may_rotate": "one group may still turn around the other",
            "pose_changed": "the previous checkpoint had found another pose",
            "unfit": "their data do not fit the best hypothesis",
            "other_offsets": "other offsets of their radios explain the ranges better",
            "other_levels": "another take-off level explains the ranges better",
            "unknown_aisle": "the position on the site map is still too uncertain",
            "beacon_may_flip": "a beacon may lie on either side of a straight path",
            "unknown_path_loss": "there is only RSSI, and its model is not estimated yet",
            "held": "a parked robot has the only fixes, or a robot is excluded",
            "undetermined": "the measurements leave a pose undetermined",
        },
    ),
    "admission": Wording(
        "pose proposed",
        "A pose from {cause} {result}.",
        causes={
            "search": "the search",
            "links": "a known start or a pose measurement",
            "fixes": "fixes",
            "operator": "an operator",
            "saved_state": "the saved state",
            "survey": "the surveyed beacons",
            "map": "Monte Carlo localization",
        },
        results={
            "admitted": "was accepted",
            "fused": "agreed with the estimate, and corrected it",
            "replaces": "replaced the estimate",
            "gives_heading": "gave the robot its heading",
            "disputed": "was held back, because it contradicts a validated pose",
            "dismissed": "was dismissed, because the ranges kept contradicting it",
            "strayed": "was refused, because the tracker ended far from it",
            "too_uncertain": "was refused as too uncertain",
            "short_path": "was postponed, because the path is too short to be checked on the site map",
            "unlikely_on_map": "was refused, because Monte Carlo localization finds the robot elsewhere",
            "undetermined": "was refused, because the measurements do not determine it",
        },
    ),
    "challenge": Wording(
        "poses checked",
        "A new search checked the tracked poses, and {cause}.",
        causes={
            "same_poses": "found the same ones",
            "small_gain": "found none that fit clearly better",
            "nothing_fits": "kept them, because no others fit either",
            "better_solution": "found others that fit clearly better",
            "lasting_mismatch": "contradicted them, because they have fitted poorly for long",
        },
    ),
    "transition": Wording(
        "trust in a robot",
        "{each} {result}, because {cause}.",
        causes=_EVIDENCE,
        results={
            "searched": "is searched for",
            "on_trial": "is tracked, and will be checked by new searches",
            "proven": "is tracked and needs no more checks",
            "unconfirmed": "waits for ranges that confirm its pose",
            "suspected": "is suspected of a fault",
            "relocalizing": "is being relocalized",
            "excluded": "is excluded from the team's estimate",
        },
    ),
    "removal": Wording("pose discarded", "{each} lost its pose, because {cause}.", causes=_EVIDENCE),
    "parting": Wording(
        "team divided",
        "These robots were divided into groups, because {cause}.",
        causes={"left": "the poses between the groups have become too uncertain"},
    ),
    "discontinuity": Wording(
        "odometry interrupted",
        "{each} must be relocalized, because {cause}.",
        causes={"gap": "its odometry had a gap", "new_epoch": "its odometry restarted"},
    ),
    "source": Wording(
        "trust in fixes",
        "The fixes are {result}, because {cause}.",
        causes={
            "contested": "they contradict the team, and nothing shows which side is wrong",
            "settled": "they are not rejected any more",
            "world_moved": "the world frame was replaced",
            "confirmed": "the team has confirmed them",
            "outvoted": "the team or an operator has overruled them",
        },
        results={"trusted": "trusted", "disputed": "in dispute", "distrusted": "distrusted"},
    ),
    "world": Wording(
        "world pose discarded",
        "{result}, because {cause}.",
        causes={
            "pose_moves_robot": "it was given a new pose",
            "pose_moves_component": "one of them was given a new pose",
            "drifted": "they have drifted, and other robots have far better fixes",
            "sources_object": "most sources of fixes have objected for too long",
            "docks_misled": "the ranges contradicted the robots as they left their docks",
        },
        results={
            "robot": "The robot gave up its world pose",
            "component": "The robots that ranges tie together gave up their world poses",
            "tracked": "The tracked robots gave up their world poses",
            "everybody": "All robots gave up their world poses",
        },
    ),
    "verdict": Wording(
        "verdict on a world pose",
        "The world pose {cause}. {result}",
        causes={
            "usable": "is usable",
            "no_pose": "is unknown",
            "no_heading": "lacks a heading",
            "unconfirmed": "waits for ranges that confirm it",
            "inconsistent": "is in doubt, because the ranges contradict the odometry",
            "fix_disputed": "is in doubt, because fixes contradict the team",
            "pose_disputed": "is in doubt, because an operator's pose contradicts it",
            "map_disputed": "is in doubt, because it leads through walls",
            "carried": "is void, because the robot is being carried",
            "moved": "is void, because the robot was moved",
        },
        results={
            "fixes": "The fixes object to it.",
            "operator": "An operator objects to it.",
            "anchors": "The anchors object to it.",
            "peers": "The peers object to it.",
            "walls": "The walls object to it.",
        },
    ),
}
"""The words for each kind of event, by the codes of events.csv."""

NUMBERS: Mapping[str, str] = {
    "accepted": "accepted sources: {}",
    "accident": "a stall or a slip",
    "blocked_start": "ranges that look blocked from the known pose",
    "chi_square": "χ² of {}",
    "contacts": "wall crossings: {}",
    "displaced": "robots with another pose: {}",
    "evidence_nats": "log likelihood ratio of {}",
    "excluded_s": "excluded for {} s",
    "gain_nats": "log likelihood higher by {}",
    "gap_s": "gap of {} s",
    "groups": "{} groups",
    "hypotheses": "hypotheses: {}",
    "jumps": "counter of jumps: {}",
    "lasted_s": "for {} s",
    "limit": "limit {}",
    "travel_m": "driven {} m",
    "limit_m": "limit {} m",
    "misfit": "misfit of {}",
    "misled": "misled robots: {}",
    "needed_nats": "{} needed for a change",
    "needed_s": "{} s needed",
    "objecting": "objecting sources: {}",
    "probability": "probability of {}",
    "rejected": "rejected sources: {}",
    "restart": "a restart",
    "shift_m": "{} m away",
    "sigma_m": "σ of {} m",
    "sigma_rad": "σ of {} rad",
    "tested_s": "after {} s of relative motion",
    "unfit_checkpoints": "at {} checkpoints",
}
"""The words for each number of an event. Those without a place for it are flags, and appear only if they are set.

``objecting`` counts the rejected sources that no operator has overruled.
"""

_POSE_CHANGES = frozenset({EventKind.REMOVAL, EventKind.SPLIT, EventKind.DISCONTINUITY, EventKind.WORLD})
_ACCEPTANCES = frozenset({"admitted", "fused", "replaces", "gives_heading"})


def changes_pose(event: Event) -> bool:
    """Return whether an event gives, moves or takes a pose."""
    _, _, result = event.words
    return event.kind in _POSE_CHANGES or (event.kind is EventKind.INITIATION and result in _ACCEPTANCES)


def name_kind(event: Event) -> str:
    """Return a short title for the kind of an event."""
    kind, _, _ = event.words
    return WORDINGS[kind].title if kind in WORDINGS else _spell(kind)


def describe_event(event: Event) -> str:
    """Return what was decided about the event's robots, and why."""
    kind, cause, result = event.words
    wording = WORDINGS.get(kind)
    if wording is None or cause not in wording.causes or (result and result not in wording.results):
        outcome = f", with the result “{_spell(result)}”" if result else ""
        return f"{name_kind(event).capitalize()}: the cause is “{_spell(cause)}”{outcome}."
    each = "The robot" if len(event.robots) == 1 else "Each of them"
    return wording.sentence.format(
        each=each, cause=wording.causes[cause], result=wording.results.get(result, "")
    ).strip()


def describe_numbers(event: Event) -> str:
    """Return the values that decided an event, with their meanings and units."""
    parts = []
    for name, value in event.numbers:
        words = NUMBERS.get(name, f"{_spell(name)} {{}}")
        if value or "{}" in words:
            parts.append(words.format(f"{value:.3g}" if abs(value) < 100 else f"{value:.0f}"))
    return "; ".join(parts)


def _spell(code: str) -> str:
    return code.replace("_", " ")
