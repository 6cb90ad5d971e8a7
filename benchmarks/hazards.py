"""Robots that steer by their estimates through random accidents, and how often they drive wrongly or into a peer."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.support.hazards.run import Outcome, run_script
from tests.support.hazards.script import Event, Script, draw_script

from benchmarks.options import Options
from benchmarks.tables import describe_seeds, number, table

SEEDS = 300
CALM_EVERY = 10
"""One of so many teams also drives without events."""
CALM_S = 120.0
COLUMNS = (
    "Runs",
    "Driven (km)",
    "Violations",
    "Of these into a peer",
    "Hidden violations",
    "Rescues",
    "Failed rescues",
    "No permit (%)",
)


def measure(options: Options) -> str:
    """Return the table of the sequences with and without events, and the events that led to each hazard."""
    seeds = options.reserved_seeds(SEEDS)
    scripts = [draw_script(seed) for seed in seeds]
    eventful = [run(shorten(script, options.seconds)) for script in scripts]
    calm = [run(replace(each, events=(), aftermath_s=min(CALM_S, options.seconds))) for each in scripts[::CALM_EVERY]]
    rows = [["With events", *summarize(eventful)], ["Without events", *summarize(calm)]]
    notes = describe_violations(scripts, eventful), describe_causes(eventful), describe_seeds(seeds)
    return f"{table(('Sequences', *COLUMNS), rows)}\n\n{' '.join(notes)}"


def shorten(script: Script, seconds: float) -> Script:
    events = tuple(each for each in script.events if each.time_s < seconds)
    return replace(script, events=events, aftermath_s=min(script.aftermath_s, seconds))


def run(script: Script) -> Outcome:
    with TemporaryDirectory() as folder:
        return run_script(script, Path(folder))


def summarize(outcomes: Sequence[Outcome]) -> list[str]:
    violations = Counter(each.is_visible for outcome in outcomes for each in outcome.violations)
    collisions = sum(len(each.collisions) for each in outcomes)
    working_s = sum(each.working_s for each in outcomes)
    return [
        str(len(outcomes)),
        number(sum(each.driven_m for each in outcomes) / 1000, 1),
        str(violations[True] + collisions),
        str(collisions),
        str(violations[False]),
        str(sum(len(each.rescues) for each in outcomes)),
        str(sum(len(each.failed_rescues) for each in outcomes)),
        number(100 * sum(each.stopped_s for each in outcomes) / working_s if working_s else None, 1),
    ]


def describe_violations(scripts: Sequence[Script], outcomes: Sequence[Outcome]) -> str:
    """Return sentences on the violations among anchors, and on the longest of all. Hidden ones count too."""
    among_anchors = [outcome for script, outcome in zip(scripts, outcomes, strict=True) if script.anchors]
    violations = sum(len(each.violations) + len(each.collisions) for each in among_anchors)
    longest_m = max((each.driven_m for outcome in outcomes for each in outcome.violations), default=0.0)
    return (
        f"The {len(among_anchors)} sequences with events among anchors had {violations} of these violations. "
        f"The longest of all was {longest_m:.1f} m."
    )


def describe_causes(outcomes: Sequence[Outcome]) -> str:
    """Return a sentence for each kind of hazard, which counts the last events before it."""
    violations = [each for outcome in outcomes for each in outcome.violations]
    hazards = {
        "violations with a wrong pose": [each.cause for each in violations if each.is_visible],
        "drives into a peer": [each.cause for outcome in outcomes for each in outcome.collisions],
        "hidden violations": [each.cause for each in violations if not each.is_visible],
        "failed rescues": [each.cause for outcome in outcomes for each in outcome.failed_rescues],
    }
    sentences = (f"The {name} followed these events: {count(causes)}." for name, causes in hazards.items() if causes)
    return " ".join(sentences) or "No sequence had a hazard."


def count(events: Sequence[Event | None]) -> str:
    names = Counter("none" if each is None else each.kind.name.lower().replace("_", " ") for each in events)
    return ", ".join(f"{name} ({times})" for name, times in names.most_common())
