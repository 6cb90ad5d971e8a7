"""The advice on ranges that fit the odometry, but are too long or too short."""

from dataclasses import replace

import pytest

from dgorl.configuration import Configuration
from dgorl.diagnostics.repairs.advice import try_repairs
from dgorl.diagnostics.repairs.search import Search
from dgorl.evaluation.links import blocked_share, describe_blocked_ranges
from dgorl.measurements import Range
from tests.support.wired_team import wired_team


@pytest.mark.parametrize(("excess", "given", "value"), [(1.0, 0.0, "-1"), (-1.0, 0.05, "+1.05")])
def test_a_suspected_offset_comes_with_the_value_to_set(monkeypatch, excess, given, value):
    monkeypatch.setattr(Search, "find_suspected_offset", lambda _: excess)
    report = try_repairs(wired_team(), Configuration(ranging={"offset": given}))
    assert any(finding.advice.endswith(f"to about {value} m") for finding in report.remarks)


@pytest.mark.parametrize(("seconds", "levels"), [(0.0, []), (1.5, ["note"]), (4.5, ["warning"])])
def test_the_doctor_reports_blocked_ranges_between_robots(seconds, levels):
    def is_blocked(m):
        return isinstance(m, Range) and (m.stamp + 3.3 * (int(m.robot[1]) + int(m.peer[1]))) % 10 < seconds

    log = wired_team()
    measurements = tuple(replace(m, range=m.range + 1.5) if is_blocked(m) else m for m in log.measurements)
    report = try_repairs(replace(log, measurements=measurements), Configuration())
    assert [finding.level for finding in report.remarks if "look blocked" in finding.what] == levels


def test_the_blocked_share_of_a_run_counts_only_ranges():
    rows = [{"kind": "range", "readings": 60, "nlos": 40}, {"kind": "rssi", "readings": 900, "nlos": 0}]
    ((what, _),) = describe_blocked_ranges(blocked_share(rows))
    assert what == "40 % of the ranges look blocked (NLOS)"
