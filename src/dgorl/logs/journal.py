"""Reads the journal that a live agent recorded as a log, so that a replay shows what the robot knew at each update.

If the user removes all of the last run's ``devices``, ``antennas``, ``odometry`` or ``beacons``, that section is empty
in all runs. Version 1 stored complete configurations, so a value that equals that release's default counts as not
supplied.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from dgorl.configuration import Configuration, find_removals, merge, supplied_settings, tags_in
from dgorl.errors import LogError
from dgorl.estimator.pipeline.saved.state import SavedState
from dgorl.io.text import as_dict, counted
from dgorl.logs.log import Live, LiveStep, Log, Part, in_order
from dgorl.measurements import WORLD, Start
from dgorl.protocol.bundles.bundle import Bundle, Name
from dgorl.protocol.journal.read import COPY_ADVICE, DAMAGE_ADVICE, Contents, RecordedRun, contents
from dgorl.protocol.releases import Settings, difference
from dgorl.sensing.corrections import split_corrections


@dataclass(frozen=True)
class RunStart(LiveStep):
    """The first update after a live robot's agent was started or restarted, with the settings that it was given."""

    settings: Settings = field(default_factory=dict, kw_only=True)
    state: SavedState | None = field(default=None, kw_only=True)


def read_journal(path: Path) -> Log:
    """Read an agent's journal as one log, even if the agent was restarted.

    The log's own settings and initial poses are those of the agent's last run, without the corrections of odometry and
    gyros, which the agent has applied.

    Raises LogError if the journal cannot be read or holds no update.
    """
    return journal_as_log(path, contents(path))


def journal_as_log(path: Path, journal: Contents) -> Log:
    """Return the contents of the journal at ``path`` as a log, as :func:`read_journal` does."""
    runs = [story for story in journal.runs if story.ticks]
    if not runs:
        if doubt := _doubt_completeness(journal):
            raise LogError(path, None, f"no update can be read; {doubt}")
        raise LogError(path, None, "an empty journal: the agent stopped before its first update")
    last = runs[-1].run
    bundles = {bundle.name: bundle for run in runs for update in run.ticks for bundle in update.bundles}
    whole = [journal.bundles[name] for name in bundles]
    tags = tags_in(last.settings)
    return Log(
        path=path,
        robots=tuple(sorted(({bundle.robot for bundle in bundles.values()} | {journal.robot}) - {WORLD, *tags})),
        measurements=in_order(m for bundle in whole for m in bundle.measurements),
        starts={s.robot: Start(s.stamp, (s.x, s.y, s.theta)) for s in last.starts if s.reference == WORLD},
        configuration=_remaining_settings(last.settings, path),
        skipped={"entries dropped by rotation": journal.dropped} if journal.dropped else {},
        live=Live(
            WORLD if journal.robot in tags else journal.robot,
            tuple(step for run in runs for step in _steps(journal.robot, run)),
        ),
        notes=tuple(f"{path.name}: {remark}." for remark in _describe_omissions(journal, bundles)),
        faults=journal.faults,
    )


def _doubt_completeness(journal: Contents) -> str:
    """Return why the journal lacks its end or may lack it, with the remedy. The text is empty for a whole one."""
    if journal.damage:
        return f"the journal is damaged, so entries may be missing or wrong: {journal.damage}; {DAMAGE_ADVICE}"
    if journal.missing_end:
        return f"{journal.missing_end}; {COPY_ADVICE}"
    if not journal.has_mark:
        return f"without a readable -mark file, it is unknown whether the journal is complete; {COPY_ADVICE}"
    return ""


def _describe_omissions(journal: Contents, used: Mapping[Name, Bundle]) -> Iterator[str]:
    """Yield what the log or its replay lacks. ``used`` holds the bundles as the estimator received them."""
    if doubt := _doubt_completeness(journal):
        yield doubt
    if not any(update.is_thinned for run in journal.runs for update in run.ticks):
        return
    if thinned := sum(len(journal.bundles[name].readings) - len(each.readings) for name, each in used.items()):
        what = f"the agent was overloaded and left out {counted(thinned, 'measurement')}, and so does a replay"
        yield f"{what}; `dgorl convert` writes them all"
    if unused := sum(len(each.measurements) for name, each in journal.bundles.items() if name not in used):
        yield f"the log lacks {counted(unused, 'measurement')} that no update of the overloaded agent reached"


def _remaining_settings(settings: Settings, path: Path) -> Settings:
    if not settings.get("corrections"):
        return settings
    agent = merge(Configuration(), {"corrections": settings["corrections"]}, str(path))
    return {**settings, "corrections": as_dict(split_corrections(agent)[1].corrections)}


def run_configuration(log: Log, step: LiveStep, configuration: Configuration) -> Configuration:
    """Return the settings for replaying a live robot's recording from ``step`` on, where its agent was (re)started.

    These are the settings that the agent had then, plus the user's overrides. The overrides are the values in which
    ``configuration`` differs from the log's own settings, and the entries that it has removed from them.

    Raises ConfigurationError for invalid stored settings.
    """
    if not isinstance(step, RunStart) or step.settings == log.configuration:
        return configuration
    wanted, last = supplied_settings(configuration), supplied_settings(log.settings())
    own, removals = merge(Configuration(), step.settings, str(log.path)), find_removals(last, wanted)
    kept = merge(Configuration(), _remove_entries(supplied_settings(own), removals), str(log.path))
    if removals.get("antennas") and configuration.antennas.keys() <= configuration.beacons.keys():
        kept = merge(kept, {"antennas": {}}, "settings")  # That setting leaves only the heights of beacons.
    return merge(kept, difference(wanted, _remove_entries(last, removals)), "settings")


def _remove_entries(settings: Settings, removals: Settings) -> Settings:
    """Return nested settings without the result of :func:`find_removals`, which may name entries that they lack."""
    kept = dict(settings)
    for name in removals.keys() & settings.keys():
        if removals[name] and isinstance(kept[name], Mapping):
            kept[name] = _remove_entries(kept[name], removals[name])
        if not removals[name] or not kept[name]:
            del kept[name]
    return kept


def _steps(robot: str, story: RecordedRun) -> list[LiveStep]:
    """Return the updates that an agent recorded from one start until it stopped.

    The first update also carries the agent's settings and the known initial poses.
    """
    run = story.run
    has_own_clocks = run.settings.get("clock") == "estimated"
    first, *rest = (LiveStep(t.now, tuple(_part(bundle, has_own_clocks) for bundle in t.bundles)) for t in story.ticks)
    parts = (Part(run.given), *first.admitted)
    return [RunStart(first.now, parts, (robot, run.epoch), settings=run.settings, state=run.state), *rest]


def _part(bundle: Bundle, has_own_clocks: bool) -> Part:
    if has_own_clocks:
        return Part(bundle.measurements, (bundle.robot, bundle.epoch), bundle.clocks, bundle.frame_pose)
    stop = None if bundle.moved_at is None else (bundle.robot, bundle.moved_at)
    return Part(bundle.measurements, frame_pose=bundle.frame_pose, stop=stop)
