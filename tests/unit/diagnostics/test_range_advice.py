"""The advice on ranges that fit the odometry, but are too long or too short."""

from dataclasses import replace

import pytest

from dgorl.configuration import Configuration
from dgorl.measurements import Range
from dgorl.replay import replay
from dgorl.tools.diagnostics.log import check_log
from dgorl.tools.diagnostics.repairs.advice import try_repairs
from dgorl.tools.diagnostics.repairs.search import Search
from dgorl.tools.evaluation.blocked_ranges import count_blocked
from dgorl.tools.evaluation.records import collect
from tests.support.wired_team import wired_team


@pytest.mark.parametrize(("excess", "given", "value"), [(1.0, 0.0, "-1"), (-1.0, 0.05, "+1.05")])
def test_a_suspected_offset_comes_with_the_value_to_set(monkeypatch, excess, given, value):
    monkeypatch.setattr(Search, "find_suspected_offset", lambda _: excess)
    report = try_repairs(wired_team(), Configuration(ranging={"offset": given}))
    assert any(finding.advice.endswith(f"to about {value} m") for finding in report.remarks)


@pytest.mark.long
@pytest.mark.parametrize(("seconds", "levels"), [(0.0, []), (1.5, ["note"]), (4.5, ["warning"])])
def test_the_doctor_reports_the_same_share_of_blocked_ranges_as_a_run(seconds, levels):
    def is_blocked(m):
        return isinstance(m, Range) and (m.stamp + 3.3 * (int(m.robot[1]) + int(m.peer[1]))) % 10 < seconds

    log = wired_team()
    measurements = tuple(replace(m, range=m.range + 1.5) if is_blocked(m) else m for m in log.measurements)
    log = replace(log, measurements=measurements)
    found = [finding for finding in check_log(log) if "look blocked" in finding.what]
    assert [finding.level for finding in found] == levels
    records = collect(replay(log, Configuration(), initial="unknown"), {})
    of_run = count_blocked(records.readings, records.left_out).share
    assert [float(finding.what.split()[0]) for finding in found] == pytest.approx([100 * of_run] * len(levels), abs=1)
