"""Advice on a range offset names the radio that has it."""

from itertools import combinations

import pytest

from dgorl import Configuration
from dgorl.tools.evaluation.sensors import suggest_settings


@pytest.mark.parametrize(
    ("biases", "advice"),
    [
        ((0.0, 0.6, 0.6), {"devices": {"r3": {"range_offset": -0.6}}}),
        ((0.6, 0.6, 0.6), {"ranging": {"offset": -0.6}}),
        ((0.6, 0.0, 0.0), {}),
    ],
    ids=["one radio", "all radios", "one link"],
)
def test_the_advice_corrects_only_the_biased_radios(biases: tuple[float, ...], advice: dict) -> None:
    rows = [
        {"robot": a, "peer": b, "parameter": "range_bias", "value": bias, "sigma": 0.02, "released": True}
        for (a, b), bias in zip(combinations(("r1", "r2", "r3"), 2), biases, strict=True)
    ]
    assert suggest_settings(rows, Configuration()) == advice
