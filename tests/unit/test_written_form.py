"""Every field of an estimate survives its written form. The examples are drawn from the fields' annotations."""

import json
from collections.abc import Mapping
from dataclasses import fields, is_dataclass, replace
from math import inf
from types import NoneType
from typing import Any, Union, get_args, get_origin, get_type_hints

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import DgorlError, Estimate, PeerEstimate, PeerHypothesis, TeamCalibration, read_estimate
from dgorl.estimate import build_estimate
from dgorl.live.telemetry.report import OF_UPDATES, Prediction, Report, read_output
from dgorl.se2 import Array
from tests.support.outputs import report_of

NUMBERS = st.floats(-1e6, 1e6)
SPECIAL = {
    (PeerHypothesis, "probability"): st.floats(0.0, 1.0),
    (PeerEstimate, "age"): NUMBERS | st.just(inf),
    (TeamCalibration, "covariance"): st.none(),  # It is too large for a line.
}


def covariance_from(values: list[float]) -> Array:
    root = np.reshape(values, (3, 3))
    product = root @ root.T
    return np.triu(product) + np.triu(product, 1).T


def instances(hint: Any, name: str = "") -> st.SearchStrategy:
    origin, arguments = get_origin(hint), get_args(hint)
    if hint == Array:
        is_matrix = name.endswith("covariance")
        size = 9 if is_matrix else 3
        return st.lists(NUMBERS, min_size=size, max_size=size).map(covariance_from if is_matrix else np.array)
    if is_dataclass(hint) or hasattr(hint, "_fields"):
        return st.builds(hint, **values_of(hint))
    if origin is Union:
        return st.one_of(st.none() if each is NoneType else instances(each, name) for each in arguments)
    if origin is Mapping:
        return st.dictionaries(instances(arguments[0]), instances(arguments[1]), max_size=2)
    if origin is tuple and arguments[-1] is ...:
        return st.lists(instances(arguments[0], name), max_size=2).map(tuple)
    if origin is tuple:
        return st.tuples(*map(instances, arguments))
    return {float: NUMBERS, str: st.text(max_size=3)}.get(hint) if hint in (float, str) else st.from_type(hint)


def values_of(kind: Any, without: tuple[str, ...] = ()) -> dict[str, st.SearchStrategy]:
    hints = get_type_hints(kind)
    names = [each.name for each in fields(kind)] if is_dataclass(kind) else kind._fields
    return {n: SPECIAL[kind, n] if (kind, n) in SPECIAL else instances(hints[n], n) for n in names if n not in without}


def estimates(kind: type, *without: str) -> st.SearchStrategy:
    values = values_of(kind, ("_graph", "_frame_loss", "age", *without))
    status = st.sampled_from(["no_reference", "uncertain", "map_disputed"]).map(get_type_hints(kind)["_frame_loss"])
    return st.builds(build_estimate, st.just(kind), status, **values)


def assert_same(read: Estimate, written: Estimate) -> None:
    assert read == written
    assert (read.fresh, read.team_frame_status) == (written.fresh, written.team_frame_status)


@settings(max_examples=40)
@given(estimates(Estimate))
def test_every_field_survives_a_dictionary(estimate: Estimate) -> None:
    assert_same(read_estimate(json.loads(json.dumps(estimate.to_dict(), allow_nan=False))), estimate)


@settings(max_examples=40)
@given(estimates(Report, "formation"))
def test_every_field_survives_an_agents_line(report: Report) -> None:
    assert_same(read_output(Report, report.line()), report)
    assert_same(read_estimate(report.line()), report.as_estimate())
    line, dictionary = json.loads(report.line()), replace(report.as_estimate(), robot=report.robot).to_dict()
    assert {key: line.get(key) for key in dictionary} == dictionary


@settings(max_examples=20)
@given(estimates(Prediction, "formation", "world_position", "world_verdict", *OF_UPDATES))
def test_every_field_survives_a_prediction_line(prediction: Prediction) -> None:
    assert_same(read_output(Prediction, prediction.line()), prediction)


def test_the_keys_of_a_line_keep_their_order() -> None:
    keys = """type robot stamp peers data present clocks traffic rejected tick_s final calibration losses maneuvers
    faults team_pose twist delay team_frame_status dead_reckoning stalled overloaded lateness world_position
    world_verdict permit fresh""".split()  # noqa: SIM905
    assert list(json.loads(report_of("r1", 0.0, {}).line()))[: len(keys)] == keys


@pytest.mark.parametrize("line", [b"\xff", "[]", {"robot": "r1"}, {"robot": object()}, '{"type":"error"}'])
def test_other_input_is_refused(line: Any) -> None:
    with pytest.raises(DgorlError, match="this is no estimate"):
        read_estimate(line)
