"""Applies the setting ``corrections`` to a whole log, but not a second time to what a live agent has corrected."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from dgorl.configuration import Configuration, merge
from dgorl.logs.journal import RunStart, run_configuration
from dgorl.logs.log import LiveStep, Log, find_unreplayed, in_order
from dgorl.measurements import RelativePose, Scalar
from dgorl.sensing.corrections import Corrector, split_corrections, with_corrections, without_applied


def apply_corrections(log: Log, configuration: Configuration) -> tuple[Log, Configuration]:
    """Return the log after the setting ``corrections``, and the settings with which to use that log."""
    if not configuration.corrections and not any(run.settings.get("corrections") for run in _runs(log)):
        return log, configuration
    if log.live is None:
        live, measurements = None, Corrector(configuration).apply_all(log.measurements)
    else:
        live = replace(log.live, steps=tuple(_correct_steps(log, configuration)))
        admitted = (m for step in live.steps for part in step.admitted for m in part.measurements)
        measurements = dict.fromkeys(m for m in admitted if not (isinstance(m, RelativePose) and m.prior))
        # Only measurements between robots are thinned, and agents record those without corrections.
        unreplayed = [m for m in find_unreplayed(log) if isinstance(m, Scalar)]
        measurements |= dict.fromkeys(Corrector(configuration).apply_all(unreplayed))
    corrected = replace(log, measurements=in_order(measurements), live=live, configuration=_stripped(log.configuration))
    return corrected, with_corrections(configuration, ())


def with_agent_corrections(log: Log, configuration: Configuration) -> Configuration:
    """Return the settings of a journal including the corrections that its last agent applied before it recorded."""
    if not (runs := _runs(log)):
        return configuration
    agent = _agent_settings(log, runs[-1])
    applied = split_corrections(agent)[0].corrections
    return with_corrections(configuration, (*applied, *without_applied(configuration, agent).corrections))


def _correct_steps(log: Log, configuration: Configuration) -> Iterator[LiveStep]:
    assert log.live is not None
    corrector, runs = Corrector(configuration), _runs(log)
    for step in log.live.steps:
        changes: dict[str, Any] = {}
        if isinstance(step, RunStart):
            is_current = step.settings == runs[-1].settings
            wanted = configuration if is_current else run_configuration(log, step, configuration)
            corrector = Corrector(without_applied(wanted, _agent_settings(log, step)))
            changes["settings"] = _stripped(step.settings)
        parts = (replace(part, measurements=tuple(corrector.apply_all(part.measurements))) for part in step.admitted)
        yield replace(step, admitted=tuple(parts), **changes)


def _runs(log: Log) -> list[RunStart]:
    return [step for step in (log.live.steps if log.live else ()) if isinstance(step, RunStart)]


def _agent_settings(log: Log, run: RunStart) -> Configuration:
    return merge(Configuration(), run.settings, str(log.path))


def _stripped(settings: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in settings.items() if name != "corrections"}
