"""Sorts what a run has found out about its sensors into observations and advice, using only summary.json."""

from collections.abc import Iterator, Mapping
from typing import Any

from dgorl.findings import Finding
from dgorl.io.yaml_files import yaml_line
from dgorl.tools.evaluation.blocked_ranges import BlockedRanges
from dgorl.tools.evaluation.links import describe_left_out, describe_outlier_links
from dgorl.tools.evaluation.obstacles import describe_nlos_bias
from dgorl.tools.evaluation.sensors import CALIBRATE, describe_odometry, describe_unexpected_noise
from dgorl.tools.evaluation.summary_findings import find_incidents, read_findings
from dgorl.tools.evaluation.world_scores import has_measured_world

POORLY_LOCATED = 0.6
"""A run is poor if it located less than this share of the peers' updates, or of one robot's pairs."""
LEAST_COVERAGE = 0.8
"""The ellipses are too small if the 95 % ellipse holds less than this share of the true positions."""


def has_gone_well(summary: Mapping[str, Any]) -> bool:
    """Return whether a run has located its robots, and nothing suggests that their poses are wrong."""
    results = [summary["team"], summary["world"]] if has_measured_world(summary) else [summary["team"]]
    scores = [each for each in results if each["tracked_fraction"] is not None]
    if "diagnosis" in summary or any(each["tracked_fraction"] < POORLY_LOCATED for each in scores):
        return False
    if with_truth := [each for each in scores if each["coverage_95"] is not None]:
        return all(each["coverage_95"] >= LEAST_COVERAGE and not each.get("wrong_s") for each in with_truth)
    return not BlockedRanges.from_summary(summary).is_harmful


def is_explained(summary: Mapping[str, Any]) -> bool:
    """Return whether a mistake is known, for which the estimator would blame the wrong sensor or robot."""
    return any(finding["is_explained"] for finding in summary.get("diagnosis", ()))


def list_observations(summary: Mapping[str, Any]) -> Iterator[str]:
    """Yield the sentences on the sensors that ask for no action."""
    yield from describe_left_out(summary.get("links", ()), BlockedRanges.from_summary(summary))
    if is_explained(summary):
        return
    yield from describe_nlos_bias(summary.get("calibration", ()))
    if not _has_wrong_scale(summary):
        yield from describe_odometry(summary.get("odometry", {}))
        if has_gone_well(summary):
            yield from (as_sentences(f"{each.what}, and the estimator has adapted") for each in _find_noise(summary))
    yield from (f"{line}." for line in describe_outlier_links(summary.get("links", ())))


def list_advice(summary: Mapping[str, Any]) -> Iterator[str]:
    """Yield the remedies for a run that has not gone well, and then the warnings of faults, which any run can have."""
    if is_explained(summary):
        return
    configuration = summary.get("configuration", {})
    if not has_gone_well(summary) and not _has_wrong_scale(summary):
        yield from (as_sentences(each.what, each.advice) for each in _find_noise(summary))
        if (blocked := BlockedRanges.from_summary(summary)).is_notable:
            advice = blocked.advise(has_map=bool(configuration.get("site_map")))
            yield as_sentences("obstacles seem to block ranges", advice)
    if wrong := summary.get("wrong_settings"):
        yield f"Warning: {'; '.join(wrong)}; {CALIBRATE}."
    for section, values in summary.get("suggested_settings", {}).items():
        yield f"To use the estimate directly, put `{yaml_line({section: values})}` in a file for --config."
    yield from list_warnings(summary)


def list_warnings(summary: Mapping[str, Any]) -> Iterator[str]:
    """Yield the warnings of faults and incidents."""
    outages = [each for each in read_findings(summary, "faults") if "until" in each.data]
    yield from map(as_warning, (*outages, *find_incidents(summary)))


def as_warning(finding: Finding) -> str:
    """Return the sentences with which a command warns of a finding."""
    return as_sentences(f"warning: {finding.what}", finding.advice)


def as_sentences(*clauses: str) -> str:
    """Join clauses that begin with an ordinary word into sentences, each with a capital letter and end punctuation."""
    return " ".join(f"{clause[0].upper()}{clause[1:]}{'' if clause.endswith('?') else '.'}" for clause in clauses)


def _find_noise(summary: Mapping[str, Any]) -> list[Finding]:
    if "driving" in summary.get("floor", {}) or "simulated_ranges" in summary:  # DGORL has made that noise itself.
        return []
    is_obstructed = BlockedRanges.from_summary(summary).is_notable
    return describe_unexpected_noise(summary.get("calibration", ()), is_obstructed=is_obstructed)


def _has_wrong_scale(summary: Mapping[str, Any]) -> bool:
    """Return whether an odometry scale is wrong, which makes the sensors of the whole team look noisy."""
    devices = summary.get("suggested_settings", {}).get("devices", {})
    return any(own.keys() - {"range_offset"} for own in devices.values())
