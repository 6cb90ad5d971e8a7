"""Tries the repairs on a log, and turns the result into findings with the settings that correct each mistake."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from typing import Any

from dgorl.configuration import Configuration, Correction, merge
from dgorl.diagnostics.findings import Finding, Level, note, ok, problem
from dgorl.diagnostics.repairs import clues
from dgorl.diagnostics.repairs.candidates import Verdict
from dgorl.diagnostics.repairs.search import Misfit, diagnose
from dgorl.diagnostics.repairs.streams import Change, Streams
from dgorl.diagnostics.repairs.team_clock import on_one_clock
from dgorl.diagnostics.repairs.tuning import TUNING
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.io.text import as_dict
from dgorl.io.yaml_files import yaml_line
from dgorl.logs.corrections import apply_corrections, with_agent_corrections
from dgorl.logs.log import Log
from dgorl.measurements import YawRate

AREA = "fit"


@dataclass(frozen=True)
class FitReport:
    """The findings on the mistakes that a repair explains, the other findings, and the sum of all repairs."""

    mistakes: tuple[Finding, ...] = ()
    remarks: tuple[Finding, ...] = ()
    change: Change = field(default_factory=Change)


def try_repairs(log: Log, configuration: Configuration) -> FitReport:
    """Fit the ranges of a log to its odometry, and try the repairs if they disagree. Ground truth is not used."""
    streams = _streams_of(log, configuration)
    configuration = with_agent_corrections(log, configuration)  # The advice replaces that line of the team file.
    diagnosis = diagnose(streams)
    mistakes, change = [], Change()
    for mistake in diagnosis.mistakes:
        if mistake.verdict is not None:
            mistakes.append(_describe_mistake(mistake.verdict, mistake.rivals, configuration, streams))
            configuration = merge(configuration, mistakes[-1].settings, "the repair")
            change += mistake.verdict.change or Change()
    remarks = list(_describe_fit(diagnosis.misfits, is_repaired=bool(mistakes)))
    if not any(rule.invert == ("forward",) for rule in change.corrections):
        remarks += _note_reversing(streams)
    return FitReport(tuple(mistakes), tuple(remarks), change)


def _streams_of(log: Log, configuration: Configuration) -> Streams:
    """Return the corrected streams, including each gyro that the reader rejected only because of its timestamps."""

    def restore(samples: Iterable[YawRate]) -> Streams:
        corrected = apply_corrections(replace(log, measurements=(*log.measurements, *samples)), configuration)[0]
        is_shared = configuration.clock == "shared"
        return Streams(corrected.measurements if is_shared else on_one_clock(corrected), configuration)

    streams, rejected = restore(log.rejected_gyro), {m.robot for m in log.rejected_gyro}
    delayed = {robot for robot in rejected & streams.gyros.keys() if clues.gyro_delay(streams, robot, must_match=True)}
    return streams if delayed == rejected else restore(m for m in log.rejected_gyro if m.robot in delayed)


def _describe_mistake(
    verdict: Verdict, rivals: Sequence[Verdict], configuration: Configuration, streams: Streams
) -> Finding:
    what, remedy, change = verdict
    settings = settings_for(change or Change(), configuration, tuple(streams.wheels))
    lines = " and ".join(f"`{yaml_line({key: value})}`" for key, value in settings.items())
    advice = f"{remedy}; to correct it in team.yaml, set {lines}" if settings else remedy
    if rivals:
        others = "; or ".join(rival.what for rival in rivals)
        return problem(
            AREA, f"{what}; or {others}", f"the ranges fit each alike, so test the robots. First case: {advice}"
        )
    return Finding(AREA, Level.PROBLEM, what, advice, settings)


def settings_for(change: Change, configuration: Configuration, robots: tuple[str, ...]) -> dict[str, Any]:
    """Return the settings that make a change on top of a configuration. ``robots`` are those with odometry."""
    devices: dict[str, dict[str, float]] = as_dict(configuration.devices)
    motion, ranging = dict[str, float](), dict[str, float]()
    for key, scales in (("linear_scale", change.speed_scales), ("angular_scale", change.turn_scales)):
        for name, factor in scales:
            own = {r: getattr(motion_settings(configuration, r), key) for r in robots if name in (None, r)}
            if name is None and len(set(own.values())) == 1 and not any(key in entry for entry in devices.values()):
                motion[key] = _rounded(factor * own[robots[0]])
                continue
            for robot, scale in own.items():
                devices.setdefault(robot, {})[key] = _rounded(factor * scale)
    for name, meters in change.range_offsets:
        if name is None:
            ranging["offset"] = round(configuration.ranging.offset + meters, 2)
        else:
            entry = devices.setdefault(name, {})
            entry["range_offset"] = round(entry.get("range_offset", 0.0) + meters, 2)
    for factor in change.range_scales:
        ranging["scale"] = _rounded(factor * configuration.ranging.scale)
    for _, sigma in change.range_sigmas:
        ranging["sigma"] = round(sigma, 2)
    settings = {
        "motion": motion,
        "ranging": ranging,
        "devices": devices if devices != as_dict(configuration.devices) else {},
    }
    corrections = [*as_dict(configuration.corrections), *map(_as_entry, change.corrections)]
    return {key: value for key, value in settings.items() if value} | (
        {"corrections": corrections} if change.corrections else {}
    )


def _rounded(value: float) -> float:
    return float(f"{value:.4g}")


def _as_entry(rule: Correction) -> dict[str, Any]:
    default, digits = asdict(Correction()), {"since": 3, "time_offset": 2, "time_drift": 6, "yaw_rate_offset": 4}
    chosen = {key: value for key, value in asdict(rule).items() if value != default[key]}
    return {key: round(value, digits[key]) if key in digits else as_dict(value) for key, value in chosen.items()}


def _describe_fit(misfits: Mapping[str, Misfit], *, is_repaired: bool) -> Iterator[Finding]:
    bad = {
        name: misfit
        for name, misfit in misfits.items()
        if misfit.cost > TUNING.misfit_cost or misfit.too_long + misfit.too_short > TUNING.misfit_share
    }
    after = " after the repair" if is_repaired else ""
    if not bad:
        yield from [ok(AREA, f"the ranges fit the odometry{after}")] if misfits else ()
        return
    culprit = max(bad, key=bad.__getitem__)
    worst, others = bad[culprit], [misfit.cost for name, misfit in bad.items() if name != culprit]
    names = culprit if others and worst.cost > TUNING.culprit_factor * max(others) else ", ".join(bad)
    what = (
        f"the ranges of {names} do not fit the odometry{after}, and no repair explains that: "
        f"up to {worst.too_long:.0%} are too long and {worst.too_short:.0%} too short"
    )
    advice = (
        "check the clocks and the radios' names, look for obstacles, slipping wheels and wrong antenna positions, "
        "and let `dgorl calibrate` measure the noise"
    )
    yield Finding(AREA, Level.PROBLEM if worst.cost > 2 * TUNING.misfit_cost else Level.WARNING, what, advice)


def _note_reversing(streams: Streams) -> Iterator[Finding]:
    for robot in streams.wheels:
        if clues.backward_share(streams, robot) > 0.9:
            rule = yaml_line({"corrections": [_as_entry(Correction(("odometry",), robot, invert=("forward",)))]})
            advice = f"ranges cannot show whether that is true; if it drove forward, change the sign or add `{rule}`"
            yield note(AREA, f"{robot} nearly always reports driving backward", advice)
