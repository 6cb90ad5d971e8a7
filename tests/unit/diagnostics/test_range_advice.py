"""The advice on ranges that fit the odometry, but are too long or too short."""

import pytest

from dgorl.configuration import Configuration
from dgorl.diagnostics.repairs.advice import try_repairs
from dgorl.diagnostics.repairs.search import Search
from tests.support.wired_team import wired_team


@pytest.mark.parametrize(("excess", "given", "value"), [(1.0, 0.0, "-1"), (-1.0, 0.05, "+1.05")])
def test_a_suspected_offset_comes_with_the_value_to_set(monkeypatch, excess, given, value):
    monkeypatch.setattr(Search, "find_suspected_offset", lambda _: excess)
    report = try_repairs(wired_team(), Configuration(ranging={"offset": given}))
    assert any(finding.advice.endswith(f"to about {value} m") for finding in report.remarks)
